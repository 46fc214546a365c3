/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Which stores of a cluster hold the copies of a shard. Copies are kept apart: on different
 * machines always, if there are enough of them, and in different racks and zones as far as
 * possible. Among stores that are equally good in this, each gets its share by weight.
 *
 * The choice depends on what the stores hold already, so it is made once and then stands in the
 * cluster's records. Pure and deterministic.
 */
#ifndef XBD_PLACEMENT_SPREAD_H
#define XBD_PLACEMENT_SPREAD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/wire.h"

#define PLACE_NONE		UINT32_MAX /* no store, or no copy */
#define PLACE_VOLUME_STORES_MAX 48u	   /* an exporting host can use 64: the rest is for moves */

enum place_state {
	PLACE_UP,
	PLACE_ABSENT, /* not usable now, but expected back: its replicas stay */
	PLACE_OUT,    /* its replicas are replaced */
};

struct place_store {
	uint64_t weight;	   /* blocks that it can hold; 0 = it takes no new shard */
	uint64_t used;		   /* blocks of all shards that were placed on it */
	uint32_t host, rack, zone; /* numbers; equal ones are the same machine, rack, zone */
	bool closed;		   /* it takes no new shard, because it is drained */
	bool is_only_machine;	   /* the cluster has no disk on another one */
	enum place_state state;
	uint64_t filled;  /* blocks that hold data, or are reserved for it */
	uint64_t reserve; /* blocks that no move may fill */
	uint32_t disk;	  /* equal ones share a disk, and no shard; 0 = it has its own */
	uint32_t class;	  /* a number up to that of the stores; 0 = none */
};

/* How far two stores are apart. A rack is one only within its zone, a host within its rack. */
enum place_apart { PLACE_SAME_HOST, PLACE_OTHER_HOST, PLACE_OTHER_RACK, PLACE_OTHER_ZONE };

enum place_apart place_apart(const struct place_store *a, const struct place_store *b);

static inline bool place_shares_disk(const struct place_store *a, const struct place_store *b)
{
	return a->disk && a->disk == b->disk;
}

/* What a shard, or the set of stores of a volume, needs. */
struct place_demand {
	const struct xbd_uuid *volume;
	uint32_t index;	     /* of the shard */
	uint64_t blocks;     /* of the shard; 0 = a store for many shards is looked for */
	const bool *allowed; /* by store; NULL = all of them */
	uint32_t copies;     /* of which no machine may get a majority; 0 = no limit */
};

/*
 * Choose a store for one more copy besides those in taken[]: its index, or UINT32_MAX if there is
 * none that takes shards, is allowed and has no copy on its disk yet.
 */
uint32_t place_copy(const struct place_store *stores, uint32_t count, const struct place_demand *d,
		    const uint32_t *taken, uint32_t ntaken);

/*
 * Choose `copies` stores for a shard and add its blocks to what they hold. 0 or -ENOSPC: fewer
 * fit (majority.h); nothing was changed then.
 */
int place_shard_copies(struct place_store *stores, uint32_t count, const struct place_demand *d,
		       uint32_t copies, uint32_t *chosen);

/*
 * Choose the stores among which new shards of a volume are spread: up to `max`, at most
 * PLACE_VOLUME_STORES_MAX, with those that are marked in allowed[] already. Returns how many are
 * marked then.
 */
uint32_t place_volume_stores(const struct place_store *stores, uint32_t count,
			     const struct xbd_uuid *volume, bool *allowed, uint32_t max);

/*
 * The least distance between any two copies that this cluster allows for `copies` of them, and the
 * least distance between those in taken[]. A shard whose copies are closer than possible should be
 * repaired: place_plan_moves().
 */
enum place_apart place_possible_distance(const struct place_store *stores, uint32_t count,
					 uint32_t copies);
enum place_apart place_distance(const struct place_store *stores, const uint32_t *taken,
				uint32_t ntaken);

#endif
