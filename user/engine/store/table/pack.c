/* SPDX-License-Identifier: BSD-2-Clause */
/* A checkpoint packs or places each changed page of a mapped extent (map.h). */
#include <stdlib.h>
#include <string.h>

#include "engine/store/table/pages.h"

#define MOVES_MAX                                                                                  \
	(SLOTS_READY / 4) /* pages for one checkpoint: thin storage has slots for them             \
			   */
#define TRIES_MAX 4u	  /* extra checkpoints without progress */

/* False = the page cannot be packed. */
static bool find_runs(const struct store *st, const struct fmt_table *t, struct map_run *runs,
		      uint32_t *n)
{
	*n = 0;
	for (uint32_t i = 0; i < fmt_entries(st->super); i++) {
		const struct entry e = entry_get(st->super, t, i);
		struct map_run *last = *n ? &runs[*n - 1] : NULL;
		uint8_t kind = FMT_DIR_ZERO;

		while (kind < FMT_DIR_PLACE && map_run_slot(kind) != e.slot)
			kind++;
		if (kind == FMT_DIR_PLACE || e.crc)
			return false;
		if (!e.slot && !e.ver)
			continue;
		if (last && last->first + last->count == i && last->kind == kind &&
		    last->ver == e.ver)
			last->count++;
		else if (*n == MAP_RUNS_MAX)
			return false;
		else
			runs[(*n)++] = (struct map_run){e.ver, kind, (uint8_t)i, 1};
	}
	return true;
}

/* Versions are kept exactly, those of trimmed blocks too: replicas are compared by them. */
static bool try_pack(struct store *st, uint32_t ext, uint32_t page, const struct fmt_table *t,
		     uint64_t lsn)
{
	struct map_page *p = map_page(st, ext, page);
	struct map_run runs[MAP_RUNS_MAX], *copy = NULL;
	uint32_t n;

	if (!find_runs(st, t, runs, &n))
		return false;
	if (p->placed && n > 1 && pool_fill(st, pool_count_missing(st, 0, n - 1))) {
		if (table_wants_slots(st)) { /* again when thin storage has provisioned them */
			bitmap_set(st->tables->extents[ext].dirty, page);
			st->tables->map.gain += 2;
		}
		return false;
	}
	if (n) {
		copy = malloc(n * sizeof(*copy));
		if (!copy)
			return false;
		memcpy(copy, runs, n * sizeof(*copy));
	}
	map_vacate(st, p);
	p->runs = copy;
	p->nruns = (uint8_t)n;
	p->lsn = lsn;
	st->tables->map.items += n;
	st->tables->map.dirty |= n != 0;
	return true;
}

static void end_reservation(struct table_map *m, struct map_page *p)
{
	m->reserved -= p->reserved;
	m->releasing += p->reserved && !p->placed;
	p->reserved = false;
}

static bool place(struct store *st, uint32_t ext, uint32_t page)
{
	struct map_page *p = map_page(st, ext, page);
	struct table_map *m = &st->tables->map;
	uint64_t slot[2];

	if (!pool_take_pair(st, slot))
		return false;
	map_vacate(st, p);
	memcpy(p->slot, slot, sizeof(slot));
	p->placed = m->dirty = true;
	m->items++;
	end_reservation(m, p);
	bitmap_clear(st->tables->extents[ext].packed, page); /* its frame is busy */
	return true;
}

static bool has_room_to_move(const struct store *st)
{
	return !st->thin.full && st->slots.nfree > FMT_APART + st->super->spare / 2 +
							   history_count_owed(st) +
							   history_count_list(&st->history);
}

/* The page is written to its slots, or to new ones if it has none or they are close. */
static bool keep_placed(struct store *st, uint32_t ext, uint32_t page, const struct frame *f)
{
	const struct map_page *p = map_page(st, ext, page);

	st->tables->map.dirty = true; /* for its stamp */
	if (!p->placed)
		return place(st, ext, page);
	if (pair_is_apart(p->slot) || st->phase != PHASE_OPEN || !f || !list_is_linked(&f->busy) ||
	    !has_room_to_move(st) || pool_fill(st, 2))
		return true;
	st->tables->map.moved = true;
	return place(st, ext, page);
}

/* The directory has all of the page, so the checkpoint does not write it. */
static void set_packed(struct store *st, uint32_t ext, uint32_t page, struct frame *f)
{
	struct extent *x = &st->tables->extents[ext];
	bool any = map_page(st, ext, page)->nruns;

	bitmap_set(any ? x->packed : x->empty, page);
	bitmap_clear(any ? x->empty : x->packed, page);
	bitmap_clear(x->lost, page);
	bitmap_clear(x->uneven, page);
	bitmap_clear(x->checkpoint, page);
	pace_step(st, 2);
	if (!f)
		return;
	f->changed = false;
	f->written = true;
}

/* Only a placed page can name a chain. */
static bool may_have_history(const struct store *st, const struct frame *f)
{
	return f->frozen || f->history || cache_page(st, f)->history.pages ||
	       (f->deltas && keep_cuts(st, f->ext));
}

bool map_settle_page(struct store *st, uint32_t ext, uint32_t page)
{
	struct extent *x = &st->tables->extents[ext];
	struct map_page *p = map_page(st, ext, page);
	struct frame *f = cache_find(st, ext, page);
	bool changing = p->users || bitmap_test(x->dirty, page), packed = true;
	struct fmt_table t;

	if (!x->shard) { /* dropped: its pages stay in memory until they are swept */
		if (!p->placed)
			bitmap_clear(x->checkpoint, page);
		return true;
	}
	if (p->placed && changing && STORE_RULE(MAP_RESERVE))
		return keep_placed(st, ext, page, f);
	if (f && keep_cuts(st, ext) && !list_is_linked(&f->busy))
		f = NULL; /* it has got the frame since it was gathered */
	if (f && may_have_history(st, f))
		return keep_placed(st, ext, page, f);
	if (f) {
		cache_set_busy(st, f);
		delta_fold(st, f, cache_page(st, f));
		packed = try_pack(st, ext, page, cache_page(st, f), st->journal.durable);
	} else if (!p->nruns) {
		page_make(st, x, page, &t);
		packed = try_pack(st, ext, page, &t, st->checkpoint.next_lsn);
	}
	if (!packed)
		return keep_placed(st, ext, page, f);
	set_packed(st, ext, page, f);
	if (!changing || !STORE_RULE(MAP_RESERVE))
		end_reservation(&st->tables->map, p);
	return true;
}

bool table_has_moved_pages(const struct store *st)
{
	return st->tables->map.moved;
}

void table_plan_spread(struct store *st)
{
	struct tables *t = st->tables;
	struct table_map *m = &t->map;
	uint64_t n = 0;

	if (!m->crowded || !has_room_to_move(st))
		return;
	for (uint32_t ext = st->super->extents; ext < t->end; ext++) {
		for (uint32_t page = 0; t->extents[ext].live && page < FMT_EXT_PAGES; page++) {
			const struct map_page *p = map_page(st, ext, page);

			if (p->placed && !pair_is_apart(p->slot) && n++ < MOVES_MAX)
				bitmap_set(t->extents[ext].dirty, page);
		}
	}
	for (uint64_t i = 0; i < m->dir.count; i += 2)
		n += !pair_is_apart(&m->dir.slot[i]);
	m->crowded = n;
	m->dirty |= m->crowded;
	m->tries = !n || n < m->close_pages ? 0 : m->tries + 1;
	if (n && m->tries <= TRIES_MAX)
		map_want_idle_checkpoint(m);
	m->close_pages = n;
}
