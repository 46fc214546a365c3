/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/state/dirty.h"

#include <string.h>

#include "engine/coordinator/state/awake.h"

void co_repairs_note_change(struct co_shard *sh, uint32_t first, uint32_t last)
{
	LIST_FOR_EACH (struct co_watch, w, &sh->repairs.watches, link)
		w->marked |= w->region >= first && w->region <= last;
}

void co_dirty_mark(struct co_shard *sh, uint8_t slot, uint32_t block, uint32_t count)
{
	struct co_dirty *d = &sh->replica[slot].dirty;
	uint32_t last = (block + count - 1) / XBD_REGION_BLOCKS;

	XBD_ASSERT(slot < XBD_REPLICAS_MAX && last < sh->nregions);
	d->was_marked = true;
	for (uint32_t r = block / XBD_REGION_BLOCKS; r <= last; r++) {
		if (!co_dirty_has(d, r)) {
			bitmap_set(d->map, r);
			d->count++;
		}
	}
	co_repairs_note_change(sh, block / XBD_REGION_BLOCKS, last);
	co_repairs_look_at(sh, sh->co->now);
}

void co_dirty_mark_differing(struct co_shard *sh, uint8_t slot, uint32_t region)
{
	co_dirty_mark(sh, slot, region * XBD_REGION_BLOCKS, 1);
	sh->replica[slot].dirty.has_differed = true;
}

void co_dirty_unmark(struct co_dirty *d, uint32_t region)
{
	XBD_ASSERT(co_dirty_has(d, region) && d->count > 0);
	bitmap_clear(d->map, region);
	d->count--;
	d->has_differed &= d->count != 0;
}

void co_dirty_clear(struct co_shard *sh, uint8_t slot)
{
	struct co_dirty *d = &sh->replica[slot].dirty;

	if (d->count) /* else there is nothing, and the memory need not exist */
		memset(d->map, 0, BITMAP_BYTES(sh->nregions));
	d->count = d->cursor = d->repaired = 0;
	d->has_differed = false;
}

/* A book makes the map as long as that of the largest shard, so empty words must be cheap. */
static uint32_t skip_empty_words(const uint64_t *map, uint32_t w, uint32_t end)
{
	while (w + 4 <= end && !(map[w] | map[w + 1] | map[w + 2] | map[w + 3]))
		w += 4;
	while (w < end && !map[w])
		w++;
	return w;
}

uint32_t co_dirty_next(struct co_dirty *d, uint32_t nregions)
{
	uint32_t words = BITMAP_WORDS(nregions), first = d->cursor / 64, w = first, region;
	uint64_t bits = d->map[w] & UINT64_MAX << (d->cursor % 64);

	if (!bits) {
		w = skip_empty_words(d->map, first + 1, words);
		if (w == words)
			w = skip_empty_words(d->map, 0, first);
		if (w == first) {
			d->cursor = 0;
			return UINT32_MAX;
		}
		bits = d->map[w];
	}
	region = w * 64 + (uint32_t)__builtin_ctzll(bits);
	d->cursor = region + 1 < nregions ? region + 1 : 0;
	return region;
}

void co_dirty_count_repair(struct co_dirty *d)
{
	d->repaired++;
}

uint64_t co_dirty_take_repairs(struct co_dirty *d)
{
	uint64_t n = d->repaired;

	d->repaired = 0;
	return n;
}

void co_repairs_look_at(struct co_shard *sh, uint64_t at)
{
	sh->repairs.look_at = at;
	co_wake(sh);
}

void co_repairs_begin(struct co_shard *sh, struct co_watch *w, uint32_t region)
{
	XBD_ASSERT(region < sh->nregions);
	*w = (struct co_watch){.region = region};
	list_append(&sh->repairs.watches, &w->link);
}

bool co_repairs_end(struct co_watch *w)
{
	list_remove(&w->link);
	return w->marked;
}
