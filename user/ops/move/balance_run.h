/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A command plans and takes steps until what it asked for holds. Only short steps share a plan. It
 * leaves alone the volumes that other commands and the manager are working on.
 */
#ifndef XBD_OPS_MOVE_BALANCE_RUN_H
#define XBD_OPS_MOVE_BALANCE_RUN_H

#include "ops/move/step.h"

/* How balance_run() reports to its caller. */
struct balance_ops {
	void (*progress)(void *ctx, const struct balance_step *s, const struct move_progress *p);
	void (*planned)(void *ctx, const struct balance *b); /* before each plan is executed */
	void (*step_ended)(void *ctx, const struct balance_step *s, int err);
	void (*undone)(void *ctx, const char *volume, uint32_t replicas);
};

struct balance_request {
	const char *node;   /* to drain, or a host for all its nodes */
	const char *volume; /* to give its number of replicas; neither = rebalance the cluster */
	bool undo;	    /* cancel unfinished moves instead */
	bool dry_run;	    /* only report the first plan, and fail if that cannot succeed */
	bool limit;	    /* export.move_rate also applies to moves that others have begun */
	const struct balance_ops *ops;
	void *ctx;
};

/*
 * A volume that fails is skipped: the last such failure is the result, and the others are notes.
 * -ENOSPC if no node can take a replica that the request needs.
 */
int balance_run(struct cluster *cl, const struct balance_request *request);

#endif
