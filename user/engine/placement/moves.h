/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The planner: from what is wanted and what the stores hold now to the next steps. It remembers
 * nothing, so whoever was interrupted simply plans again. Pure and deterministic; time and memory
 * are linear in the number of stores and shards.
 *
 * No step but DROP takes a replica away before another has its place, and none is planned onto a
 * store that its data would fill, or that gives a machine a majority (majority.h).
 *
 * Planning again and again ends, whichever steps of each plan are taken. An optional step lowers
 * one of these sums, and raises none that is listed before it:
 *  1. CLASS: over shards, the replicas on stores of another class;
 *  2. APART: over shards, the votes by which a machine has a majority; then the distance between
 *     replicas that is possible but missing;
 *  3. FULL: over stores, the data above full_percent;
 *  4. LEVEL: over stores, the square of the difference between `used` and the store's share.
 */
#ifndef XBD_PLACEMENT_MOVES_H
#define XBD_PLACEMENT_MOVES_H

#include "engine/placement/spread.h"

/* Percent of a store in use. Clients may fill the target of a move, too: then it is cancelled. */
#define PLACE_LIMIT_UNASKED 90u
#define PLACE_LIMIT_ASKED   95u
#define PLACE_LIMIT_BEGUN   97u

struct place_shard {
	const struct xbd_uuid *volume;
	uint32_t volume_no;		  /* the shards of a volume follow each other */
	uint32_t index, blocks;		  /* in the volume; of the shard */
	uint32_t copies;		  /* how many there are, without the target of a move */
	uint32_t store[XBD_REPLICAS_MAX]; /* where they are */
	uint32_t wanted;		  /* copies; 0 = as many as there are */
	uint32_t data;			  /* blocks that a new copy needs */
	uint32_t reserved;		  /* ... that it promises beyond these: it is not thin */
	uint32_t has[XBD_REPLICAS_MAX];	  /* ... and that each one holds */
	/* Sets of copies, a bit each: */
	uint8_t lacking; /* incomplete or damaged */
	uint8_t adding;	 /* an ADD has begun */
	uint8_t leaving; /* a move to `target` has begun */
	uint32_t target, target_has;
	bool served; /* an export has it open, and repairs it */
	bool frozen; /* no step is possible now */
	bool has_witness;
	bool witness_lacks; /* its witness, the store below, responds but does not hold it */
	bool witness_joins, witness_leaves; /* the volume's owner has yet to be asked for that */
	bool witness_returns; /* the stores still name it, so it joins without all members */
	uint32_t witness;
	uint32_t class; /* of the stores that may get a copy; 0 = any. Up to nstores + 1 */
};

/* X(NAME, word, text) */
#define PLACE_REASONS(X)                                                                           \
	X(DRAIN, "drain", "its store is being drained")                                            \
	X(CLASS, "class", "its store is not of the volume's class")                                \
	X(APART, "apart", "two replicas share a failure domain unnecessarily")                     \
	X(LEVEL, "level", "its store has more than its share")                                     \
	X(FULL, "full", "its store is nearly full")                                                \
	X(REPLACE, "replace", "its node is down or its disk has failed")                           \
	X(REPAIR, "repair", "the replica is incomplete or damaged")                                \
	X(ADD, "add", "the volume has too few replicas")                                           \
	X(DROP, "drop", "the replica is not wanted")                                               \
	X(WITNESS, "witness", "its witness has yet to join or leave")                              \
	X(BEGUN, "begun", "the move was begun")                                                    \
	X(CANCEL, "cancel", "the target is down, drained, full or stalled")

enum place_reason {
#define X(name, word, text) PLACE_REASON_##name,
	PLACE_REASONS(X)
#undef X
};

struct place_move {
	uint32_t shard, copy;  /* index into shards[], and into its stores */
	uint32_t from, to;     /* stores; from: none for ADD and REPAIR; to: none for DROP */
	enum place_reason why; /* WITNESS has `to` if it joins, and `from` if it leaves */
};

/* What is wanted besides the right number of complete replicas on stores that stay. */
#define PLACE_APART   1u  /* replicas in their class, and in different failure domains */
#define PLACE_RELIEVE 2u  /* no store above full_percent */
#define PLACE_LEVEL   4u  /* each store has its share of the shards' sizes */
#define PLACE_UNASKED 8u  /* nobody has typed this: keep more space free, wait for absent stores */
#define PLACE_RESERVE 16u /* no replica is added to a store that cannot reserve its size */

struct place_task {
	struct place_store *stores; /* `used` counts a move that was begun as done */
	const struct place_shard *shards;
	uint32_t nstores, nshards;
	unsigned goals; /* PLACE_* */
	unsigned full_percent;
	/* Results: replicas that no store can take. */
	uint32_t stuck;	   /* on drained stores */
	uint32_t homeless; /* on stores that are out or of another class, or still to be added */
	/* Optional: how often a volume could not be copied to a store. The fewest are preferred. */
	uint64_t (*count_stalls)(const void *ctx, uint32_t volume_no, uint32_t store);
	const void *ctx;
};

#define PLACE_MOVES_MAX(nshards) ((size_t)(nshards) * (XBD_REPLICAS_MAX + 2))

/*
 * Plans steps, least redundant shards first: for each shard at most one, besides repairs. They may
 * be taken in any order. `used` and `filled` of the stores get what the steps add. Returns the
 * number of steps, or -ENOMEM.
 */
int place_plan_moves(struct place_task *task, struct place_move *moves);

#endif
