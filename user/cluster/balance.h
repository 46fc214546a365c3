/* SPDX-License-Identifier: BSD-2-Clause */
/* The plan for a view of the cluster, by user/placement, with the shards of a volume grouped. */
#ifndef XBD_CLUSTER_BALANCE_H
#define XBD_CLUSTER_BALANCE_H

#include "cluster/view.h"
#include "placement/moves.h"

/* The same step for some shards of one volume. */
struct balance_step {
	const struct meta_volume *volume;
	const struct meta_node *from, *to; /* either may be NULL, as in struct place_move */
	enum place_reason why;
	uint32_t shards;
	uint64_t blocks; /* of these shards */
	uint64_t bytes;	 /* to copy */
	bool *only;	 /* by shard: whether it is a part of this step */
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
/* Fails if a volume was left out. */
int balance_check(const struct balance *b, struct cluster *cl);
void balance_free(struct balance *b);

/* "drain", and "its store is being drained". */
const char *balance_word(enum place_reason why);
const char *balance_reason(enum place_reason why);
/* "volume vol0, node1 to node4"; valid until the next call. */
const char *balance_name_step(const struct balance_step *s);
/* The claim that its executor holds. */
struct claim balance_claim(const struct balance_step *s);

#endif
