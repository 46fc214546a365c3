/* SPDX-License-Identifier: BSD-2-Clause */
#include <string.h>

#include "engine/store/table/pages.h"

static void read_places(struct store *st, uint64_t offset);
static void read_more(struct store *st);

bool summary_take_name(struct store *st, uint64_t seq)
{
	struct summary_name *name = &st->summary.name;
	uint8_t *at = (uint8_t *)st->super + SUMMARY_NAME_AT;

	memcpy(name, at, sizeof(*name));
	if (!STORE_RULE(SUMMARY_ONCE))
		return name->pages && !st->tables->all_fit;
	memset(at, 0, sizeof(*name));
	return st->super->clean && name->pages && name->seq == seq && !st->tables->all_fit;
}

/* --- what the pages say --- */

static bool take_slots(struct store *st, const struct summary_page *p)
{
	uint64_t first = p->index * (uint64_t)SUMMARY_WORDS;

	for (uint32_t i = 0; i < SUMMARY_WORDS && first + i < st->slots.words; i++)
		slots_set_used(st, first + i, p->word[i]);
	return true;
}

static bool take_highest(struct store *st, const struct summary_page *p)
{
	memcpy(&st->tables->region_highest[(uint64_t)p->index * FMT_EXT_REGIONS], p->word,
	       sizeof(p->word));
	return st->tables->extents[p->index].shard;
}

static bool take_data(struct store *st, const struct summary_page *p)
{
	for (uint32_t i = 0; i < SUMMARY_EXTENTS; i++) {
		uint32_t ext = p->index * SUMMARY_EXTENTS + i;

		if (ext >= st->tables->count || !st->tables->extents[ext].shard)
			continue;
		for (uint32_t r = 0; r < FMT_EXT_REGIONS; r++) {
			uint8_t data = p->data[i][r] & ~SUMMARY_BAD;

			if (data > XBD_REGION_BLOCKS)
				return false;
			st->tables->region_data[(uint64_t)ext * FMT_EXT_REGIONS + r] = data;
			region_set_bad(st, ext, r, p->data[i][r] & SUMMARY_BAD);
		}
	}
	return true;
}

static bool is_ours(const struct store *st, const struct summary_page *p)
{
	return page_is_valid(st->super, p, SUMMARY_MAGIC) && p->seq == st->summary.name.seq;
}

static bool take_page(struct store *st, const struct summary_page *p)
{
	if (!is_ours(st, p) || p->index >= summary_count_pages(st, p->kind))
		return false;
	st->summary.name.sum -= p->head.crc;
	switch (p->kind) {
	case SUMMARY_SLOTS:
		return take_slots(st, p);
	case SUMMARY_HIGHEST:
		return take_highest(st, p);
	default:
		return take_data(st, p);
	}
}

/* --- the end --- */

/* Pages in which nothing was ever written are not read. */
static void find_empty_pages(struct store *st, uint32_t ext)
{
	const struct tables *t = st->tables;
	struct extent *x = &t->extents[ext];

	for (uint32_t page = 0, n = fmt_entries(st->super); page < FMT_EXT_PAGES; page++) {
		uint32_t r = page * n / XBD_REGION_BLOCKS;
		uint32_t last = (page * n + n - 1) / XBD_REGION_BLOCKS;
		bool any = false;

		for (; r <= last; r++)
			any |= t->region_highest[(uint64_t)ext * FMT_EXT_REGIONS + r] ||
			       t->region_data[(uint64_t)ext * FMT_EXT_REGIONS + r] ||
			       bitmap_test(x->bad, r);
		if (any)
			bitmap_clear(x->empty, page);
	}
}

static void end_load(struct store *st, int err)
{
	struct summary *s = &st->summary;

	XBD_ASSERT(!s->inflight);
	if (!err && (s->loaded != s->name.pages || (s->name.sum && STORE_RULE(V6_SUMMARY))))
		err = -XBD_ECORRUPT;
	for (uint32_t i = 0; i < st->tables->end; i++) {
		if (!err && st->tables->extents[i].shard) {
			if (!extent_is_mapped(st, i))
				find_empty_pages(st, i);
		} else if (err) { /* as if nothing had been */
			region_clear(st, i);
			memset(&st->tables->extents[i], 0, sizeof(struct extent));
		}
	}
	if (!err) {
		slots_count(st);
		if (s->name.cursor && s->name.cursor <= st->slots.count)
			st->slots.cursor = s->name.cursor;
	} else {
		st->slots.nfree = 0; /* nobody has counted what the bitmap says */
		slots_set_all_free(st);
	}
	s->next(st, err);
}

/* --- one read after the other --- */

/* Do these pages lie in slots? */
static bool is_place(const struct store *st, uint64_t offset, uint64_t pages)
{
	uint64_t at = (offset - st->super->data_at) / FMT_PAGE, slots = st->slots.count;

	return offset % FMT_PAGE == 0 && offset >= st->super->data_at && at < slots && pages &&
	       pages <= slots - at;
}

/* The storage below has space for slots that a summary was written to. */
static void note_space(struct store *st, uint64_t offset, uint32_t pages)
{
	uint64_t place = (offset - st->super->data_at) / FMT_PAGE + 1;

	slots_set_provisioned(st, st->slots.before + place, pages, true);
}

static void handle_read(struct disk_op *io)
{
	uint32_t n = (uint32_t)(io->len / FMT_PAGE);
	const struct summary_page *p = io->buf;
	struct store *st = summary_end_io(io);
	struct summary *s = &st->summary;

	for (uint32_t i = 0; i < n && !s->err; i++, s->loaded++)
		if (!take_page(st, &p[i]))
			s->err = -XBD_ECORRUPT;
	read_more(st);
	st_deliver(st);
}

/* Part of the next run of pages. */
static void read_next(struct store *st, uint32_t i)
{
	struct summary *s = &st->summary;
	const struct summary_place *at = &summary_places(st)->place[s->place];
	uint64_t left = at->pages - s->submitted;
	uint32_t n = left < SUMMARY_RUN ? (uint32_t)left : SUMMARY_RUN;

	if (!is_place(st, at->offset, at->pages)) {
		s->err = -XBD_ECORRUPT;
		return;
	}
	note_space(st, at->offset + s->submitted * FMT_PAGE, n);
	summary_submit(st, i, DISK_READ, at->offset + s->submitted * FMT_PAGE, n, handle_read);
	s->submitted += n;
	if (s->submitted < at->pages)
		return;
	s->place++;
	s->submitted = 0;
}

static void read_more(struct store *st)
{
	const struct summary_page *p = summary_places(st);
	struct summary *s = &st->summary;

	for (uint32_t i = 0; i < SUMMARY_IOS; i++)
		if (!s->ios[i].busy && !s->err && s->place < p->index)
			read_next(st, i);
	if (s->inflight)
		return;
	if (s->err || !p->before || s->loaded > s->name.pages)
		end_load(st, s->err);
	else
		read_places(st, p->before);
}

static void handle_places_read(struct store *st, int res)
{
	const struct summary_page *p = summary_places(st);
	struct summary *s = &st->summary;

	s->place = 0;
	s->submitted = 0;
	if (res || !is_ours(st, p) || p->kind != SUMMARY_PLACES || !p->index ||
	    p->index > SUMMARY_PLACES_MAX) {
		end_load(st, res ? res : -XBD_ECORRUPT);
		return;
	}
	note_space(st, st->step.io.offset, 1);
	read_more(st);
}

static void read_places(struct store *st, uint64_t offset)
{
	if (is_place(st, offset, 1))
		st_start_step(st, DISK_READ, offset, summary_places(st), FMT_PAGE,
			      handle_places_read);
	else
		end_load(st, -XBD_ECORRUPT);
}

void summary_load(struct store *st, void (*next)(struct store *st, int err))
{
	struct summary *s = &st->summary;

	*s = (struct summary){.name = s->name, .next = next};
	slots_set_all_free(st);
	if (extents_assign_all(st) == s->name.extents)
		read_places(st, s->name.places);
	else
		end_load(st, -XBD_ECORRUPT);
}
