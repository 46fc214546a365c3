/* SPDX-License-Identifier: BSD-2-Clause */
/* For the planner: the store that gets a replica, found without looking at all stores. */
#ifndef XBD_PLACEMENT_TARGET_H
#define XBD_PLACEMENT_TARGET_H

#include "engine/placement/moves.h"

struct place_targets {
	const struct place_task *task;
	uint32_t *pool, npool;	/* the stores to choose from */
	unsigned limit;		/* percent of a target that may be in use afterwards */
	const uint64_t *share;	/* by store: what it may have in `used`; NULL = no limit */
	const uint64_t *given;	/* by store: blocks of `used` that the plan takes away */
	bool must_gain;		/* the target must end closer to its share, not just as close */
	bool must_reserve;	/* ... and have room for the shard's `reserved` */
	bool must_part;		/* ... and its machine no majority, even if the source's has one */
	uint32_t *holds;	/* by store: volume_no + 1 of a volume that lies on it */
	uint32_t volume, width; /* the volume that `holds` is complete for, + 1; its stores */
};

uint64_t place_count_stalls(const struct place_task *t, const struct place_shard *s,
			    uint32_t store);
/* The other copies of a shard. Returns how many. */
uint32_t place_list_others(const struct place_shard *s, uint32_t copy, uint32_t *others);
/* The copies that respond and lack nothing, a bit each. */
uint8_t place_find_complete(const struct place_store *stores, const struct place_shard *s);
/* The votes beside that of a copy that takes the place of `copy`: only a pair's witness has one. */
uint32_t place_list_voters(const struct place_shard *s, uint32_t copy, uint32_t *others);
/*
 * The store to take the place of `copy`, or of none if that is PLACE_NONE, at least `apart` from
 * the other copies. PLACE_NONE = there is none.
 */
uint32_t place_find_target(struct place_targets *t, const struct place_shard *s, uint32_t copy,
			   enum place_apart apart);

static inline bool place_is_of_class(const struct place_store *store, const struct place_shard *s)
{
	return !s->class || store->class == s->class;
}

#endif
