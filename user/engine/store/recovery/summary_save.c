/* SPDX-License-Identifier: BSD-2-Clause */
#include <string.h>

#include "engine/store/table/pages.h"

#define SAVE_NS (30 * NS_S) /* how long it may take */

static void write_more(struct store *st);

/* --- what the pages say --- */

static void seal(const struct store *st, struct summary_page *p, uint32_t kind, uint32_t index)
{
	p->seq = st->summary.name.seq;
	p->kind = kind;
	p->index = index;
	page_seal(st->super, p, SUMMARY_MAGIC);
}

/* Words of the bitmap. False = all of these slots are free, which need not be said. */
static bool fill_slots(const struct store *st, uint32_t index, struct summary_page *p)
{
	uint64_t first = index * (uint64_t)SUMMARY_WORDS;
	bool any = false;

	for (uint32_t i = 0; i < SUMMARY_WORDS && first + i < st->slots.words; i++) {
		p->word[i] = slots_get_used(st, first + i);
		any |= p->word[i] != 0;
	}
	return any;
}

/* The next opening numbers mapped extents in the order of shard pages and blocks. */
static void number_extents(struct store *st)
{
	struct tables *t = st->tables;
	uint32_t mapped = st->super->extents;

	for (uint32_t i = 0; i < st->shards.end; i++) {
		for (uint32_t k = 0; k < FMT_SHARD_EXTS; k++) {
			uint32_t ext = shard_at(st, i)->page.ext[k];

			if (ext)
				t->extents[extent_is_mapped(st, ext - 1) ? mapped++ : ext - 1]
					.saved = ext;
		}
	}
}

static bool fill_highest(const struct store *st, uint32_t index, struct summary_page *p)
{
	const struct tables *t = st->tables;
	uint32_t ext = t->extents[index].saved;

	if (ext)
		memcpy(p->word, &t->region_highest[(ext - 1ull) * FMT_EXT_REGIONS],
		       sizeof(p->word));
	return ext;
}

static bool fill_data(const struct store *st, uint32_t index, struct summary_page *p)
{
	const struct tables *t = st->tables;
	bool any = false;

	for (uint32_t i = 0; i < SUMMARY_EXTENTS; i++) {
		uint32_t no = index * SUMMARY_EXTENTS + i, ext;
		const struct extent *x;

		if (no >= t->count || !t->extents[no].saved)
			continue;
		ext = t->extents[no].saved - 1;
		x = &t->extents[ext];
		any = true;
		for (uint32_t r = 0; r < FMT_EXT_REGIONS; r++)
			p->data[i][r] = t->region_data[(uint64_t)ext * FMT_EXT_REGIONS + r] |
					(bitmap_test(x->bad, r) ? SUMMARY_BAD : 0);
	}
	return any;
}

/* False = there is none left. */
static bool make_next(struct store *st, struct summary_page *p)
{
	static bool (*const fill[])(const struct store *st, uint32_t index,
				    struct summary_page *p) = {
		[SUMMARY_SLOTS] = fill_slots,
		[SUMMARY_HIGHEST] = fill_highest,
		[SUMMARY_DATA] = fill_data,
	};
	struct summary *s = &st->summary;

	for (; s->kind <= SUMMARY_DATA; s->kind++, s->index = 0) {
		while (s->index < summary_count_pages(st, s->kind)) {
			uint32_t index = s->index++;

			memset(p, 0, FMT_PAGE);
			if (!fill[s->kind](st, index, p))
				continue;
			seal(st, p, s->kind, index);
			s->name.sum += p->head.crc;
			return true;
		}
	}
	return false;
}

/* --- where they go --- */

/* Up to `want` free neighbours; 0 = there are no more. Each slot is looked at once, in the order in
 * which writes would take them. */
static uint32_t find_places(struct store *st, uint32_t want, uint64_t *slot)
{
	const struct slots *all = &st->slots;
	struct summary *s = &st->summary;
	uint32_t n = 0;

	for (; s->looked < all->count && n < want; s->looked++) {
		uint64_t at = (s->name.cursor - 1 + s->looked) % all->count + 1;

		if (!slots_is_free(st, all->before + at)) {
			if (n)
				break;
			if (at % 64 == 0 && !slots_get_free(st, at / 64))
				s->looked += 63;
		} else if (!n++) {
			*slot = all->before + at;
		} else if (all->before + at !=
			   *slot + n - 1) { /* the end of the disk lies between them */
			return n - 1;
		}
	}
	return n;
}

static void note_place(struct store *st, uint64_t offset, uint32_t pages)
{
	struct summary_page *p = summary_places(st);
	struct summary_place *last = &p->place[p->index ? p->index - 1 : 0];

	st->summary.name.pages += pages;
	if (p->index && last->offset + last->pages * FMT_PAGE == offset) {
		last->pages += pages;
		return;
	}
	XBD_ASSERT(p->index < SUMMARY_PLACES_MAX);
	p->place[p->index++] = (struct summary_place){offset, pages};
}

/* --- one write after the other --- */

/* All is written. A flush that fails may have lost more than this. */
static void end_save(struct store *st, int err)
{
	struct summary *s = &st->summary;

	XBD_ASSERT(!s->inflight);
	if (!err)
		memcpy((uint8_t *)st->super + SUMMARY_NAME_AT, &s->name, sizeof(s->name));
	s->next(st, err);
}

static void handle_places_written(struct store *st, int res)
{
	memset(summary_places(st), 0, FMT_PAGE);
	st->summary.err = res;
	write_more(st);
}

static void write_places(struct store *st)
{
	struct summary_page *p = summary_places(st);
	struct summary *s = &st->summary;
	uint64_t slot;

	if (!find_places(st, 1, &slot)) {
		s->next(st, 0);
		return;
	}
	p->before = s->name.places;
	s->name.places = slot_offset(st, slot);
	seal(st, p, SUMMARY_PLACES, p->index);
	st_start_step(st, DISK_WRITE, s->name.places, p, FMT_PAGE, handle_places_written);
}

static void handle_written(struct disk_op *io)
{
	struct store *st = summary_end_io(io);
	struct summary *s = &st->summary;

	if (!s->end_ns)
		s->end_ns = io->turn_ns + SAVE_NS;
	if (io->turn_ns > s->end_ns)
		s->err = -ETIMEDOUT;
	write_more(st);
	st_deliver(st);
}

/* Fills the buffer and submits it, if there is more to write. */
static void write_next(struct store *st, uint32_t i)
{
	struct summary_page *buf = summary_buf(st, i);
	struct summary *s = &st->summary;
	uint64_t slot = 0;
	uint32_t max = find_places(st, SUMMARY_RUN, &slot), n = 0;

	if (!max)
		s->err = -ENOSPC;
	while (n < max && !s->all) {
		s->all = !make_next(st, &buf[n]);
		n += !s->all;
	}
	if (!n)
		return;
	note_place(st, slot_offset(st, slot), n);
	summary_submit(st, i, DISK_WRITE, slot_offset(st, slot), n, handle_written);
}

static void write_more(struct store *st)
{
	struct summary *s = &st->summary;

	for (uint32_t i = 0; i < SUMMARY_IOS; i++)
		if (!s->ios[i].busy && !s->err && !s->all &&
		    summary_places(st)->index < SUMMARY_PLACES_MAX)
			write_next(st, i);
	if (s->inflight)
		return;
	if (s->err)
		s->next(st, 0); /* the store is closed without it */
	else if (summary_places(st)->index)
		write_places(st);
	else if (st->disk->volatile_cache)
		st_start_step(st, DISK_FLUSH, 0, NULL, 0, end_save);
	else
		end_save(st, 0);
}

/* Do the tables on the disk say all, in both copies, and does each slot that is not free have an
 * entry? */
static bool is_whole(const struct store *st)
{
	const struct tables *t = st->tables;

	if (reclaim_is_pending(st) || t->dropped || t->deltas.busy || st->slots.held ||
	    t->map.retired.count || st->is_inconsistent)
		return false;
	for (uint32_t i = 0; i < st->tables->end; i++) {
		const struct extent *x = &t->extents[i];

		for (uint32_t k = 0; k < PAGE_BITS && x->shard; k++)
			if (!x->live || x->dirty[k] | x->lost[k] | x->uneven[k])
				return false;
	}
	return true;
}

void summary_save(struct store *st, void (*next)(struct store *st, int err))
{
	struct summary *s = &st->summary;

	XBD_ASSERT(st->phase == PHASE_CLOSING && !st->ios);
	if (st->tables->all_fit || !is_whole(st)) {
		next(st, 0);
		return;
	}
	*s = (struct summary){.kind = SUMMARY_SLOTS, .next = next};
	s->name.seq = st->super->seq + 1; /* of the superblock that is written next */
	s->name.cursor = st->slots.cursor <= st->slots.count ? st->slots.cursor : 1;
	for (uint32_t i = 0; i < st->tables->end; i++)
		s->name.extents += st->tables->extents[i].shard != 0;
	number_extents(st);
	memset(summary_places(st), 0, FMT_PAGE);
	write_more(st);
}
