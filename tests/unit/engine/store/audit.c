/* SPDX-License-Identifier: BSD-2-Clause */
#include "audit.h"

#include <stdlib.h>
#include <string.h>

#include "engine/store/table/pages.h"

static enum audit_bad bad_allowed;
static uint64_t used; /* slots that entries name */

static const char *audit_entry(const struct store *st, const struct entry *e, uint8_t *seen)
{
	uint64_t slot = e->slot & ~SLOT_BAD, at = slot - st->slots.before;

	if (e->slot & SLOT_BAD && bad_allowed < (slot ? AUDIT_BAD : AUDIT_BAD_TABLE))
		return "bad block";
	if (!slot_is_real(slot))
		return e->crc ? "zeroes with a checksum" : NULL;
	if (!slots_exists(st, slot))
		return "slot out of range";
	if (!e->ver || !e->crc)
		return "slot without version or checksum";
	if (seen[at / 8] >> (at % 8) & 1)
		return "slot used twice";
	seen[at / 8] |= (uint8_t)(1u << (at % 8));
	used++;
	return NULL;
}

void (*audit_peek)(const struct disk *disk, uint64_t offset, void *buf);
void (*audit_peek_stale)(const struct disk *disk, uint64_t offset, void *buf);

/* The page without its deltas: from memory or, what a reader would get, from the disk. */
static const char *get_page(const struct store *st, uint32_t ext, uint32_t page,
			    struct fmt_table *t)
{
	const struct extent *x = &st->tables->extents[ext];
	const struct frame *f = cache_find(st, ext, page);

	if (f && f->reading)
		return "a table page is still being read";
	if (f) {
		*t = *cache_page(st, f);
		return NULL;
	}
	if (page_is_known(x, page)) {
		page_make(st, x, page, t);
		return NULL;
	}
	XBD_ASSERT(audit_peek);
	audit_peek(st->disk, page_offset(st, ext, page, !bitmap_test(x->second_first, page)), t);
	if (x->estimated && !bitmap_test(x->uneven, page) && !page_is_current(st, ext, page, t))
		audit_peek(st->disk, page_offset(st, ext, page, bitmap_test(x->second_first, page)),
			   t);
	if (audit_peek_stale && !page_is_current(st, ext, page, t))
		audit_peek_stale(st->disk,
				 page_offset(st, ext, page, !bitmap_test(x->second_first, page)),
				 t);
	return page_is_current(st, ext, page, t) ? NULL : "a table page is damaged";
}

/* Every slot that is named, also by what a delta has replaced, is named once. A delta may only say
 * that its block's data is damaged, or is not. */
static const char *audit_deltas(const struct store *st, uint32_t ext, uint32_t page,
				const struct fmt_table *t, uint8_t *seen, uint8_t *data)
{
	const struct delta *all = st->tables->deltas.all;
	uint32_t n = 0;

	for (uint32_t no = *cache_deltas(st, ext, page); no; no = all[no - 1].next) {
		const struct delta *d = &all[no - 1];
		const struct entry e = delta_entry(d), old = entry_get(st->super, t, d->first);
		uint32_t in = page * fmt_entries(st->super) + d->first;
		const char *why = NULL;

		if (slot_is_real(e.slot) && (d->count || d->kept == KEPT_PUT)) {
			data[in / XBD_REGION_BLOCKS] += d->count && !d->uncounted;
			if (!slot_is_same(old.slot, e.slot) && !(d->ordered && d->marked))
				why = audit_entry(st, &e, seen);
		}
		if (why)
			return why;
		if (d->count > 1 && slot_is_real(e.slot))
			return "a delta has data for several blocks";
		if (++n > 10000)
			return "the deltas of a page have no end";
	}
	return NULL;
}

static const char *audit_table_slots(const struct store *st, const uint64_t *slot, uint64_t first,
				     uint64_t end, uint8_t *seen)
{
	const char *why = NULL;

	for (uint64_t i = first; i < end && !why; i++)
		why = audit_entry(st, &(struct entry){slot[i], 1, 1}, seen);
	return why;
}

static const char *audit_kept(const struct store *st, const union fmt_item *at, uint32_t count,
			      uint8_t *seen)
{
	const char *why = NULL;

	for (const union fmt_item *i = at; count-- && !why; i++)
		if (kept_has_data(&i->kept))
			why = audit_entry(
				st, &(struct entry){i->kept.slot, i->kept.crc, i->kept.ver}, seen);
	return why;
}

uint32_t audit_pages_with_history, audit_close_pairs;

/* The chain of a table page, and the list of its frame. */
static const char *audit_history(const struct store *st, const struct frame *f,
				 struct fmt_link link, uint8_t *seen)
{
	static struct fmt_chain page;
	const char *why = NULL;

	audit_pages_with_history += link.pages || (f && f->history && f->history->items.count);
	if (f && f->history)
		why = audit_kept(st, f->history->items.at, f->history->items.count, seen);
	for (; link.pages && !link_is_tombstone(&link) && !why; link = page.older) {
		why = audit_table_slots(st, link.slot, 0, 2, seen);
		audit_close_pairs += !pair_is_apart(link.slot);
		for (unsigned copy = 0; !why; copy++) {
			if (copy == 2)
				return "a page of history is damaged";
			audit_peek(st->disk, slot_offset(st, link.slot[copy]), &page);
			if (page_is_valid(st->super, &page, FMT_CHAIN_MAGIC) &&
			    page.crc == link.crc)
				break;
		}
		if (!why)
			why = audit_kept(st, page.item, page.items, seen);
	}
	return why;
}

static const char *audit_extent(const struct store *st, uint32_t ext, uint8_t *seen)
{
	uint32_t entries = fmt_entries(st->super);
	const uint64_t *highest = &st->tables->region_highest[(uint64_t)ext * FMT_EXT_REGIONS];
	const uint8_t *count = &st->tables->region_data[(uint64_t)ext * FMT_EXT_REGIONS];
	uint64_t max[FMT_EXT_REGIONS] = {0};
	uint8_t data[FMT_EXT_REGIONS] = {0};

	for (uint32_t page = 0; page < FMT_EXT_PAGES; page++) {
		static struct fmt_table t;
		const char *why = get_page(st, ext, page, &t);

		/* what the deltas of an unmerged store replace may name any slot */
		if (st->unmerged)
			delta_show((struct store *)st, cache_deltas(st, ext, page), &t, NULL);
		for (uint32_t i = 0; i < entries && !why; i++) {
			const struct entry e = entry_get(st->super, &t, i);

			data[(page * entries + i) / XBD_REGION_BLOCKS] += slot_is_real(e.slot);
			why = audit_entry(st, &e, seen);
		}
		if (!why && !st->unmerged)
			why = audit_deltas(st, ext, page, &t, seen, data);
		if (!why && !st->unmerged && fmt_is_mapped(st->super)) /* else it has no link */
			why = audit_history(st, cache_find(st, ext, page), t.history, seen);
		if (why)
			return why;
		delta_show((struct store *)st, cache_deltas(st, ext, page), &t, NULL);
		for (uint32_t i = 0; i < entries; i++) {
			uint64_t *m = &max[(page * entries + i) / XBD_REGION_BLOCKS];

			*m = t.entry[i].ver > *m ? t.entry[i].ver : *m;
		}
	}
	for (uint32_t r = 0; r < FMT_EXT_REGIONS; r++) {
		if (st->unmerged || st->tables->extents[ext].estimated
			    ? min_u64(data[r], XBD_REGION_BLOCKS) > count[r]
			    : data[r] != count[r])
			return "slots of a region are counted wrong";
		if (max[r] > highest[r] || (st->tables->all_fit && max[r] != highest[r]))
			return "region maximum is wrong";
	}
	return NULL;
}

/* The slots that mapped extents own, and rule 1 of table/map.h. */
static const char *audit_map(const struct store *st, uint8_t *seen)
{
	const struct table_map *m = &st->tables->map;
	const char *why = audit_table_slots(st, m->pool.slot, m->pool_first, m->pool.count, seen);
	uint64_t items = 0, reserved = 0;

	if (!why)
		why = audit_table_slots(st, m->dir.slot, 0, m->dir.count, seen);
	if (!why)
		why = audit_table_slots(st, m->retired.slot, 0, m->retired.count, seen);
	for (uint32_t ext = st->super->extents; ext < st->tables->count && !why; ext++) {
		for (uint32_t page = 0; page < FMT_EXT_PAGES && !why; page++) {
			const struct map_page *p = map_page(st, ext, page);

			items += p->nruns + p->placed;
			reserved += p->reserved;
			audit_close_pairs += p->placed && !pair_is_apart(p->slot);
			if (p->placed)
				why = audit_table_slots(st, p->slot, 0, 2, seen);
			else if (bitmap_test(st->tables->extents[ext].dirty, page) && !p->reserved)
				why = "a changed page has no space";
			if (p->users)
				why = "a page is still pinned";
		}
	}
	if (!why && (items != m->items || reserved != m->reserved))
		why = "mapped pages are counted wrong";
	if (!why && !st->read_only && !st->checkpoint.running && pool_count_missing(st, 0, 0))
		why = "the pool is short";
	return why;
}

static bool is_aside(const struct slots *s, uint64_t at)
{
	if (!(s->touched[at / 4096 / 64] >> (at / 4096 % 64) & 1))
		return s->rest_aside;
	return s->aside[at / 64] >> (at % 64) & 1;
}

static const char *audit_free(const struct store *st, const uint8_t *seen)
{
	uint64_t nfree = 0, aside = 0;

	for (uint64_t at = 1; at <= st->slots.count; at++) {
		bool is_free = slots_is_free(st, st->slots.before + at);
		bool is_used = seen[at / 8] >> (at % 8) & 1;

		if (is_free && is_used)
			return "used slot is free";
		if (is_aside(&st->slots, at)) {
			if (is_free || is_used || !st->thin.full)
				return "slot set aside is in use";
			aside++;
		}
		nfree += is_free;
	}
	if (nfree != st->slots.nfree)
		return "free count is wrong";
	/* a dropped shard's slots come back bit by bit, a discard's when it is done */
	if (!extents_are_dropped(st) && !reclaim_is_pending(st) &&
	    nfree + aside + used + st->slots.held != st->slots.count)
		return "slots leaked";
	return NULL;
}

const char *audit(const struct store *st, enum audit_bad bad)
{
	uint8_t *seen = calloc(1, st->slots.count / 8 + 1);
	const struct tables *t = st->tables;
	uint32_t extents = 0;
	const char *why = NULL;

	XBD_ASSERT(seen);
	used = audit_pages_with_history = audit_close_pairs = 0;
	for (uint64_t i = 0; i < t->map.dir.count; i += 2)
		audit_close_pairs += !pair_is_apart(&t->map.dir.slot[i]);
	for (uint64_t i = 0; i + 1 < st->history.list.slots.count; i += 2)
		audit_close_pairs += !pair_is_apart(&st->history.list.slots.at[i]);
	bad_allowed = bad;
	for (uint32_t i = 0; i < st->shards.end && !why; i++) {
		const struct shard *sh = shard_at(st, i);

		if (!sh->known)
			continue;
		if (sh->inflight || !list_is_empty(&sh->changes) || !list_is_empty(&sh->repairs) ||
		    sh->drop)
			why = "something is in flight";
		for (uint32_t k = 0; k < FMT_SHARD_EXTS && !why; k++) {
			uint32_t ext = sh->page.ext[k];
			const struct extent *x;

			if (!ext)
				continue;
			extents++;
			x = &t->extents[ext - 1];
			if (x->shard != i + 1 || x->index != k || !x->live)
				why = "extent of another shard";
			else
				why = audit_extent(st, ext - 1, seen);
		}
	}
	if (!why)
		why = audit_map(st, seen);
	if (!why)
		why = audit_table_slots(st, st->history.list.slots.at, 0,
					st->history.list.slots.count, seen);
	if (!why)
		why = audit_free(st, seen);
	for (uint32_t e = t->unprovisioned; e; e = t->extents[e - 1].next)
		extents++;
	extents += st->spacemap.reserved;
	if (!why && !t->dropped && extents + t->nfree + t->map.nfree != t->count)
		why = "extents leaked";
	if (!why && (st->tables->reading || !list_is_empty(&st->tables->starved) ||
		     st->tables->deltas.reserved))
		why = "somebody waits for a table page";
	if (!why && (st->txns.busy || st->txns.runs_busy || st->txns.writers || st->commit.logged ||
		     st->commit.unwritten))
		why = "transactions leaked";
	free(seen);
	return why;
}
