/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/store/table/survey.h"

#include <string.h>

#include "engine/store/table/pages.h"

#define PAGES (2 * FMT_EXT_PAGES)

static const struct fmt_table *get_copy(const struct survey *s, uint32_t page, uint32_t copy)
{
	return (const struct fmt_table *)s->buf + (size_t)copy * FMT_EXT_PAGES + page;
}

/* The copy that counts; NULL = it is damaged, and there is no other. */
static const struct fmt_table *choose_copy(struct store *st, const struct survey *s, uint32_t page)
{
	struct extent *x = &st->tables->extents[s->ext];
	uint32_t copy = !bitmap_test(x->second_first, page);
	const struct fmt_table *t = get_copy(s, page, copy), *other = get_copy(s, page, !copy);
	bool is_written = st->checkpoint.running && bitmap_test(x->checkpoint, page);

	if (is_written && cache_find(st, s->ext, page) && !cache_find(st, s->ext, page)->reading)
		return NULL;
	if (bitmap_test(x->uneven, page))
		return page_accept(st, s->ext, page, t) ? t : NULL;
	if (!page_accept(st, s->ext, page, t)) {
		if (!page_accept(st, s->ext, page, other))
			return NULL;
		page_note_damage(st, s->ext, page, copy);
		return other;
	}
	if (!page_is_copy(st, s->ext, page, other)) {
		page_note_damage(st, s->ext, page, !copy);
	} else if (!page_copies_agree(t, other) && STORE_RULE(M5_COPIES)) {
		bitmap_set(x->dirty, page);
		bitmap_set(x->uneven, page);
	}
	return t;
}

/* False = an entry names a slot that is free, or that another entry names. */
static bool count_entries(struct store *st, uint32_t ext, uint32_t page, const struct fmt_table *t)
{
	uint8_t *data = &st->tables->region_data[(uint64_t)ext * FMT_EXT_REGIONS];
	uint32_t n = fmt_entries(st->super);

	for (uint32_t i = 0; i < n; i++) {
		uint64_t slot = entry_get(st->super, t, i).slot;
		uint32_t region = (page * n + i) / XBD_REGION_BLOCKS;

		if (slot & SLOT_BAD)
			region_set_bad(st, ext, region, true);
		if (!slot_is_real(slot))
			continue;
		data[region]++;
		if (!slots_name_once(st, slot & ~SLOT_BAD))
			return false;
	}
	return true;
}

static void count_deltas(struct store *st, uint32_t ext, uint32_t page)
{
	uint8_t *data = &st->tables->region_data[(uint64_t)ext * FMT_EXT_REGIONS];
	const struct delta *all = st->tables->deltas.all;

	for (uint32_t no = *cache_deltas(st, ext, page); no; no = all[no - 1].next) {
		const struct delta *d = &all[no - 1];
		uint64_t slot = delta_entry(d).slot;

		if (!slot_is_real(slot) || (!d->count && d->kept != KEPT_PUT))
			continue;
		slots_name(st, slot & ~SLOT_BAD);
		data[(page * fmt_entries(st->super) + d->first) / XBD_REGION_BLOCKS] +=
			d->count && !d->uncounted;
	}
}

/* The journal has lost the record of the cut. A recovery that reads all tables frees the chain. */
static bool has_orphan_chain(const struct store *st, uint32_t ext, const struct fmt_table *t)
{
	return st->unverified && fmt_is_mapped(st->super) && t->history.pages &&
	       !keep_cuts(st, ext);
}

static bool count_extent(struct store *st, const struct survey *s)
{
	struct extent *x = &st->tables->extents[s->ext];

	memset(&st->tables->region_data[(uint64_t)s->ext * FMT_EXT_REGIONS], 0, FMT_EXT_REGIONS);
	for (uint32_t page = 0; page < FMT_EXT_PAGES; page++) {
		const struct frame *f = cache_find(st, s->ext, page);
		bool is_known = page_is_known(x, page);
		const struct fmt_table *t = is_known ? NULL : choose_copy(st, s, page);

		if (f && !f->reading)
			t = cache_page(st, f);
		if (t ? !count_entries(st, s->ext, page, t) || has_orphan_chain(st, s->ext, t)
		      : !is_known) {
			x->estimated = true; /* until the operations in flight have ended */
			st->tables->fail(st, -XBD_ECORRUPT, "block table check");
			return false;
		}
		count_deltas(st, s->ext, page);
	}
	x->unsaved |= x->estimated;
	x->estimated = false;
	return true;
}

/* --- reading --- */

static uint64_t offset_of(const struct store *st, const struct survey *s, uint32_t at)
{
	return page_offset(st, s->ext, at % FMT_EXT_PAGES, at / FMT_EXT_PAGES);
}

static bool is_needed(const struct store *st, const struct survey *s, uint32_t at)
{
	return !page_is_known(&st->tables->extents[s->ext], at % FMT_EXT_PAGES);
}

static void handle_read(struct disk_op *io);

/* Reads the next pages that are neighbors on the disk. False = none is left. */
static bool read_next(struct store *st, struct survey *s)
{
	uint32_t n = 1;

	while (s->at < PAGES && !is_needed(st, s, s->at))
		s->at++;
	if (s->at == PAGES)
		return false;
	s->io = (struct disk_op){
		.kind = DISK_READ,
		.offset = offset_of(st, s, s->at),
		.buf = s->buf + (size_t)s->at * FMT_PAGE,
		.done = handle_read,
		.owner = st,
	};
	for (uint32_t i = 1; i < s->max && s->at + i < PAGES; i++) {
		if (offset_of(st, s, s->at + i) != s->io.offset + (uint64_t)i * FMT_PAGE)
			break;
		n = is_needed(st, s, s->at + i) ? i + 1 : n;
	}
	s->io.len = (uint64_t)n * FMT_PAGE;
	st_submit_io(st, &s->io);
	return true;
}

static void handle_read(struct disk_op *io)
{
	struct survey *s = container_of(io, struct survey, io);
	struct store *st = io->owner;
	const struct extent *x = &st->tables->extents[s->ext];

	st->ios--;
	if (io->res)
		memset(io->buf, 0, io->len);
	if (io->res && io->len > FMT_PAGE)
		s->max = 1; /* to find out which pages the error hits */
	else
		s->at += io->len / FMT_PAGE;
	if (st->failed || st->phase != PHASE_OPEN || !x->shard || x->rewritten)
		s->ended(st, false);
	else if (!read_next(st, s))
		s->ended(st, count_extent(st, s));
	history_run(st);
	st_deliver(st);
}

bool survey_start(struct store *st, struct survey *s, uint32_t ext)
{
	s->ext = ext;
	s->at = 0;
	s->max = PAGES;
	st->tables->extents[ext].rewritten = false;
	if (read_next(st, s))
		return true;
	(void)count_extent(st, s);
	return false;
}
