/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/compare.h"

#include <string.h>

#include "engine/coordinator/history/query.h"
#include "engine/coordinator/resync/resync.h"
#include "engine/coordinator/state/slots.h"

#define CHECKS_MAX 4u		  /* at a time: about one page of a store's block table */
#define ARRIVAL_NS (3000 * NS_MS) /* after an opening, for members that are not synced yet */
#define BUSY_NS	   (20 * NS_MS)	  /* while resync has the region, or all jobs */

/* 0 = the shard cannot be compared now. */
static uint8_t find_slots(const struct co_shard *sh)
{
	uint8_t members = rec_slots(&sh->record);
	uint8_t slots = members & co_slots_synced(sh) & co_slots_usable(sh);

	if (sh->phase != CO_SERVING || count_bits(slots) < 2 ||
	    (slots != members && sh->co->now < sh->recovery.majority_at + ARRIVAL_NS))
		return 0;
	return slots;
}

/* A new epoch forgets the dirty regions, so the stores must keep their request until then. */
static bool awaits_repairs(const struct co_shard *sh, uint8_t slots)
{
	FOR_BITS (i, slots)
		if (sh->replica[i].dirty.has_differed)
			return XBD_RULE(V6_REPAIRED);
	return false;
}

static void begin_batch(struct co_compare *c, uint32_t from)
{
	c->from = from;
	c->end = XBD_REGIONS_END;
	c->awaited = c->slots;
	c->reports = !awaits_repairs(c->sh, c->slots);
	FOR_BITS (i, c->slots)
		c->list[i].query = (struct co_query){0};
}

/* Shards take turns. A request that cannot be served is dropped, as its store repeats it. */
static void begin_next_shard(struct co *co, uint32_t index)
{
	struct co_compare *c = &co->compare;

	XBD_ASSERT(!c->checks);
	c->sh = NULL;
	for (uint32_t i = 0; i < co->cfg.nshards && !c->sh; i++) {
		struct co_shard *sh = &co->shards[(index + i) % co->cfg.nshards];

		c->slots = sh->compare.is_pending ? find_slots(sh) : 0;
		sh->compare.is_pending = false;
		if (!c->slots || awaits_repairs(sh, c->slots))
			continue;
		c->sh = sh;
		c->epoch = sh->epoch;
		c->first = sh->compare.from;
		begin_batch(c, c->first);
	}
}

void co_compare_request(struct co_shard *sh, uint8_t slot, uint32_t from)
{
	struct co_compare_request *r = &sh->compare;

	if (sh->co->compare.sh == sh || !(find_slots(sh) >> slot & 1) || from >= XBD_REGIONS_END)
		return;
	if (!r->is_pending || from < r->from)
		r->from = from;
	r->is_pending = true;
	if (!sh->co->compare.sh)
		begin_next_shard(sh->co, sh->index);
}

bool co_compare_receive_regions(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct co_compare *c = &sh->co->compare;
	struct co_region_list *l;

	if (c->sh != sh || !(c->awaited >> slot & 1) || c->list[slot].query.number != m->h.ver)
		return false;
	if (XBD_STATUS(m->h.stamp) != XBD_S_OK)
		return true;
	l = &c->list[slot];
	c->awaited &= (uint8_t)~bit8(slot);
	l->taken = 0;
	l->count = XBD_RULE(V1_UNION) || slot == first_bit(c->slots) ? m->h.count : 0;
	if (!l->count)
		return true;
	memcpy(l->region, m->body, l->count * sizeof(*l->region));
	if (m->h.flags & XBD_F_MORE)
		c->end = (uint32_t)min_u64(c->end, l->region[l->count - 1] + 1ull);
	return true;
}

static void request_lists(struct co_compare *c)
{
	struct xbd_send s = {.type = XBD_T_REGIONS, .block = c->from};

	if (c->reports)
		s.commit = (uint64_t)c->first << 32 | XBD_REGIONS_COMPARED;
	FOR_BITS (i, c->awaited)
		co_query_send(c->sh, (uint8_t)i, &c->list[i].query, s);
}

/* c->end = none is left. */
static uint32_t find_next_region(const struct co_compare *c)
{
	uint32_t region = c->end;

	FOR_BITS (i, c->slots)
		if (c->list[i].taken < c->list[i].count)
			region = (uint32_t)min_u64(region, c->list[i].region[c->list[i].taken]);
	return region;
}

static void begin_checks(struct co *co)
{
	struct co_compare *c = &co->compare;
	uint32_t region;

	while (c->checks < CHECKS_MAX && (region = find_next_region(c)) < c->end) {
		if (co_region_blocks(c->sh, region) &&
		    !co_resync_begin_check(c->sh, region, c->slots)) {
			c->resume_at = co->now + BUSY_NS;
			return;
		}
		FOR_BITS (i, c->slots) {
			struct co_region_list *l = &c->list[i];

			l->taken += l->taken < l->count && l->region[l->taken] == region;
		}
	}
	if (!c->checks)
		begin_batch(c, c->end);
}

void co_compare_tick(struct co *co)
{
	struct co_compare *c = &co->compare;
	struct co_shard *sh = c->sh;

	if (co->now < co_compare_deadline(co))
		return;
	if (sh->epoch != c->epoch || c->slots & ~find_slots(sh)) {
		begin_next_shard(co, sh->index + 1);
	} else if (c->awaited) {
		request_lists(c);
	} else if (c->from < XBD_REGIONS_END) {
		begin_checks(co);
	} else {
		sh->compare.was_completed |= c->reports;
		begin_next_shard(co, sh->index + 1);
	}
}

uint64_t co_compare_deadline(const struct co *co)
{
	const struct co_compare *c = &co->compare;
	uint64_t at = UINT64_MAX;

	if (!c->sh || c->checks)
		return at;
	FOR_BITS (i, c->awaited)
		at = min_u64(at, c->list[i].query.at);
	return c->awaited ? at : c->resume_at;
}

uint64_t co_count_differing(const struct co *co, uint32_t node)
{
	return co->compare.differing[node];
}
