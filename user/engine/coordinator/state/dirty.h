/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Dirty regions: per replica, which ones may differ from what the volume holds. Writes mark them,
 * and resync/ makes them equal.
 */
#ifndef XBD_CO_DIRTY_H
#define XBD_CO_DIRTY_H

#include "engine/coordinator/state/state.h"

void co_dirty_mark(struct co_shard *sh, uint8_t slot, uint32_t block, uint32_t count);
void co_dirty_mark_differing(struct co_shard *sh, uint8_t slot, uint32_t region);
void co_dirty_unmark(struct co_dirty *d, uint32_t region);
void co_dirty_clear(struct co_shard *sh, uint8_t slot);
/* The next dirty region after the last one that was asked for, UINT32_MAX = none. */
uint32_t co_dirty_next(struct co_dirty *d, uint32_t nregions);
/* One more block was repaired. */
void co_dirty_count_repair(struct co_dirty *d);
/* How many blocks were repaired since the last call. */
uint64_t co_dirty_take_repairs(struct co_dirty *d);

/* Look for regions to repair at this time. Replaces the time of an earlier call. */
void co_repairs_look_at(struct co_shard *sh, uint64_t at);
/* A job works on this region until co_repairs_end, which returns whether it was marked since. */
void co_repairs_begin(struct co_shard *sh, struct co_watch *w, uint32_t region);
bool co_repairs_end(struct co_watch *w);
/* The jobs that work on the regions first..last leave them dirty. */
void co_repairs_note_change(struct co_shard *sh, uint32_t first, uint32_t last);

static inline bool co_dirty_has(const struct co_dirty *d, uint32_t region)
{
	return bitmap_test(d->map, region);
}

#endif
