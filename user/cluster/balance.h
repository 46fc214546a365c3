/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What should move in the whole cluster: away from nodes that are drained, so that copies are on
 * different machines, racks and zones, and so that all stores are filled alike. Moves that were
 * begun and not finished come first, and copies that lack something of a volume that no host has
 * open: an export repairs them by itself.
 */
#ifndef XBD_CLUSTER_BALANCE_H
#define XBD_CLUSTER_BALANCE_H

#include <signal.h>

#include "cluster/copies.h"
#include "cluster/move.h"

/* Shards of one volume that move from one node to another. */
struct balance_step {
	const struct meta_volume *volume;
	const struct meta_node *from, *to; /* from: NULL if the copy on `to` is repaired */
	const char *why;		   /* "repair", "drain", "apart", "level", or "begun" */
	uint32_t shards;
	uint64_t blocks; /* of these shards */
	uint64_t bytes;	 /* that they hold: an estimate, if the nodes were asked (nodes_ask) */
	bool *only;	 /* by shard: whether it moves in this step */
};

struct balance {
	struct meta_volume *volumes; /* what the steps refer to */
	size_t nvolumes;
	struct balance_step *steps;
	uint32_t nsteps;
	uint32_t stuck; /* copies on drained nodes for which no other node is left */
};

/* What is wanted besides empty drained nodes and copies that are apart. */
#define BALANCE_LEVEL  1u /* all stores are filled alike */
#define BALANCE_REPAIR 2u /* all copies are complete: every node of closed volumes is asked */

/* Plan it. balance_free follows in any case. */
int balance_plan(struct balance *b, struct cluster *cl, const struct nodes *nodes, unsigned wanted);
void balance_free(struct balance *b);

/* From now on a node gets no new data, and balance_plan() empties it; or no longer. */
int balance_set_drained(struct cluster *cl, const char *node, bool drained);

/* How balance_run() reports to its caller. */
struct balance_ops {
	void (*planned)(void *ctx, const struct balance *b); /* before each plan is executed */
	/* Only regions, bytes and trouble are set. */
	void (*progress)(void *ctx, const struct balance_step *s, const struct move_progress *p);
	void (*step_ended)(void *ctx, const struct balance_step *s, int err);
	void (*skipped)(void *ctx); /* once for each volume that fails; cl->why has the cause */
	void (*undone)(void *ctx, const char *volume, uint32_t replicas);
	/*
	 * Runs in a child process until SIGTERM: opens a volume that has no owner, to move and
	 * repair its replicas. It accepts no clients and yields to any export.
	 */
	void (*maintain)(void *ctx, const struct copies *copies);
};

struct balance_request {
	const char *node;		   /* to drain; NULL = rebalance the cluster */
	bool undo;			   /* cancel unfinished moves instead */
	bool dry_run;			   /* only report the first plan */
	const volatile sig_atomic_t *stop; /* set by a signal handler without SA_RESTART */
	const struct balance_ops *ops;
	void *ctx;
};

/*
 * Plan and execute moves until none is left. Returns the number of skipped volumes or an error;
 * -EINTR, without cl->why, if it was stopped; -ENOSPC if a replica cannot leave the drained node.
 */
int balance_run(struct cluster *cl, const struct balance_request *request);

#endif
