/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A command plans and takes steps until what it asked for holds. It plans anew before each step,
 * and leaves alone the volumes that other commands and the manager are working on.
 */
#ifndef XBD_CLUSTER_BALANCE_RUN_H
#define XBD_CLUSTER_BALANCE_RUN_H

#include "cluster/step.h"

/* How balance_run() reports to its caller. */
struct balance_ops {
	struct step_ops step;
	void (*planned)(void *ctx, const struct balance *b); /* before each plan is executed */
	void (*step_ended)(void *ctx, const struct balance_step *s, int err);
	void (*skipped)(void *ctx); /* once for each volume that fails; cl->why has the cause */
	void (*undone)(void *ctx, const char *volume, uint32_t replicas);
};

struct balance_request {
	const char *node;   /* to drain */
	const char *volume; /* to give its number of replicas; neither = rebalance the cluster */
	bool undo;	    /* cancel unfinished moves instead */
	bool dry_run;	    /* only report the first plan */
	bool limit;	    /* export.move_rate also applies to moves that others have begun */
	const volatile sig_atomic_t *stop; /* set by a signal handler without SA_RESTART */
	const struct balance_ops *ops;
	void *ctx;
};

/*
 * Returns the number of skipped volumes or an error; -EINTR, without cl->why, if it was stopped;
 * -ENOSPC if no node can take a replica that the request needs.
 */
int balance_run(struct cluster *cl, const struct balance_request *request);

#endif
