/* SPDX-License-Identifier: BSD-2-Clause */
/* The plan for a view of the cluster, by user/engine/placement, with the shards of a volume
 * grouped. */
#ifndef XBD_OPS_MOVE_BALANCE_H
#define XBD_OPS_MOVE_BALANCE_H

#include "control/query/view.h"
#include "engine/placement/moves.h"

/* The same step for some shards of one volume. */
struct balance_step {
	const struct meta_volume *volume;
	const struct meta_node *from, *to; /* either may be NULL, as in struct place_move */
	enum place_reason why;
	uint32_t shards;
	uint64_t blocks; /* of these shards */
	uint64_t bytes;	 /* to copy */
	bool *only;	 /* by shard: whether it is a part of this step; NULL = all */
};

struct balance {
	struct balance_step *steps; /* the most urgent first; they refer to the view */
	uint32_t nsteps;
	uint32_t stuck, homeless; /* as in struct place_task */
	/* It has replicas on a node that is not in the metadata, and was left out. */
	const struct meta_volume *broken;
};

/* goals: as in struct place_task. balance_free follows in any case. */
int balance_plan(struct balance *b, struct cluster *cl, const struct cluster_view *w,
		 unsigned goals);
/* Does the plan skip this volume for now? */
bool balance_is_frozen(struct cluster *cl, const struct cluster_view *w, const struct copies *c,
		       unsigned goals);
/* Would plans reach `count` replicas in each shard? w->stores get what they would add. */
int balance_check_targets(struct cluster *cl, struct cluster_view *w, const struct copies *c,
			  uint32_t count);
int balance_fail_count(struct cluster *cl, const struct meta_volume *v, uint32_t index,
		       uint32_t possible, uint32_t wanted);
/* Fails if a replica has no target. */
int balance_check_placed(const struct balance *b, struct cluster *cl);
/* Fails unless this volume has all its replicas, and its witness. */
int balance_check_volume(struct cluster *cl, const struct cluster_view *w, const char *name);
/* Fails if a volume was left out. */
int balance_check(const struct balance *b, struct cluster *cl);
/* A step of a drain that puts two replicas of a shard on one machine, or NULL. */
const struct balance_step *balance_find_colocation(const struct balance *b,
						   const struct nodes *nodes);
void balance_free(struct balance *b);

/* "drain", and "its store is being drained". */
const char *balance_word(enum place_reason why);
const char *balance_reason(enum place_reason why);
/* "volume vol0, node1 to node4" */
#define STEP_TEXT_MAX (3 * XBD_NAME_MAX + 32)
#define STEP_TEXT(s)  balance_name_step(s, (char[STEP_TEXT_MAX]){0})
const char *balance_name_step(const struct balance_step *s, char text[STEP_TEXT_MAX]);
/* The claim that its executor holds. */
struct claim balance_claim(const struct balance_step *s);

#endif
