/* SPDX-License-Identifier: BSD-2-Clause */
/* Finds the blocks that are damaged on all replicas that reply, whoever owns the volume. */
#ifndef XBD_CONTROL_QUERY_DAMAGE_H
#define XBD_CONTROL_QUERY_DAMAGE_H

#include "control/query/copies.h"

#define DAMAGE_REGIONS 4096u /* that a search lists at most, so that status stays quick */

/* For the live volume. Costs nothing unless all replicas of a shard have damage. 0 or -ENOMEM. */
int damage_survey(struct copies *c, struct cluster *cl, const struct nodes *nodes);

struct damage_search {
	struct cluster *cl;
	const struct nodes *nodes;
	const struct copies *copies;
	uint32_t budget; /* regions */
};

/* Starts zeroed; the caller frees `at`. */
struct lost_blocks {
	struct lost_region {
		uint64_t first, blocks; /* its first block in the volume; bits */
	} *at;				/* ascending */
	size_t n;
	struct ranges ranges;
	bool has_inherited;
};

/* One shard of a snapshot or of the live volume. */
struct damage_view {
	uint32_t shard;
	uint64_t cut; /* 0 = live */
	/* The stores report damage in overwritten versions: in any region that was written since.
	 */
	bool in_history;
	const struct lost_blocks *base; /* NULL = it has none */
	uint64_t upto;			/* the highest version that is inherited */
};

/* Adds the blocks that cannot be read, including inherited ones. 0 or -ENOMEM. */
int damage_find(struct damage_search *d, const struct damage_view *view, struct lost_blocks *out);

static inline bool damage_is_repairable(const struct copy *copy)
{
	return copy->damaged && !copy->beyond_repair;
}

#endif
