/* SPDX-License-Identifier: BSD-2-Clause */
/* The steps of node drain and rebalance are carried out, one after the other. */
#ifndef XBD_CMD_BALANCE_H
#define XBD_CMD_BALANCE_H

#include "cluster/balance.h"
#include "cmd/maintenance.h"
#include "cmd/progress.h"

struct balance_run {
	struct cli *c;
	const struct nodes *nodes;
	bool remote;		 /* the volume that was reached last is open on another host */
	struct maintenance open; /* the volume that no host had open, and is moved now */
	char (*left)[XBD_NAME_MAX + 1]; /* volumes that cannot be moved from here, as was said */
	unsigned nleft;
	struct progress progress;
	const struct balance_step *step; /* under way */
};

/* From now on Ctrl-C ends the steps in an orderly way. */
void balance_run_begin(struct balance_run *run, struct cli *c, const struct nodes *nodes);
/* *done: steps that were carried out. Volumes that another host has open are left alone. */
int balance_run_steps(struct balance_run *run, const struct balance *b, unsigned *done);
/* Give up the moves away from `node` that were begun; NULL = all moves. */
int balance_run_undo(struct balance_run *run, const char *node);
/* Close what is open. */
void balance_run_end(struct balance_run *run);

#endif
