/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Which copies of which shards should move, and why: to empty stores that are drained, to bring
 * copies on different machines, racks and zones, to fill all stores alike. No more is moved than
 * these need. Pure and deterministic; moving is the caller's.
 */
#ifndef XBD_PLACEMENT_MOVES_H
#define XBD_PLACEMENT_MOVES_H

#include "placement/spread.h"

struct place_shard {
	const struct xbd_uuid *volume;
	uint32_t volume_no;		  /* 0, 1, ...: which shards belong together */
	uint32_t index, blocks;		  /* in the volume; of the shard */
	uint32_t copies;		  /* how many there are */
	uint32_t store[XBD_REPLICAS_MAX]; /* where they are */
};

/* X(NAME, word, text) */
#define PLACE_REASONS(X)                                                                           \
	X(DRAIN, "drain", "its store is being drained")                                            \
	X(APART, "apart", "two replicas share a failure domain unnecessarily")                     \
	X(LEVEL, "level", "its store is fuller than others")

enum place_reason {
#define X(name, word, text) PLACE_REASON_##name,
	PLACE_REASONS(X)
#undef X
};

struct place_move {
	uint32_t shard, copy; /* index into shards[], and into its stores */
	uint32_t from, to;    /* stores */
	enum place_reason why;
};

/* What shall be done; drained stores have `closed` set. */
struct place_task {
	struct place_store *stores;
	struct place_shard *shards;
	uint32_t nstores, nshards, nvolumes;
	bool level; /* fill all stores alike, not only drain and keep apart */
};

/*
 * Plan the moves in the order in which they should be made, at most `max`. Stores and shards are
 * changed as if the moves were done. Returns their number, or -ENOMEM. Copies for which there is no
 * better place stay where they are: *stuck counts those on drained stores.
 */
int place_plan_moves(struct place_task *task, struct place_move *moves, uint32_t max,
		     uint32_t *stuck);

#endif
