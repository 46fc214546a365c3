/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Carries out one step of a plan through the volume's export; a volume without one is opened for
 * maintenance meanwhile. The caller holds the step's claim. A step that is interrupted at any point
 * shows up in the next plan.
 */
#ifndef XBD_CLUSTER_STEP_H
#define XBD_CLUSTER_STEP_H

#include <signal.h>

#include "cluster/balance.h"
#include "cluster/move.h"

struct step_ops {
	/* Only regions, bytes and trouble are set. */
	void (*progress)(void *ctx, const struct balance_step *s, const struct move_progress *p);
	/*
	 * Runs in a child process until SIGTERM: opens a volume that has no owner, to move and
	 * repair its replicas. It accepts no clients and yields to any export.
	 */
	void (*maintain)(void *ctx, const struct copies *copies);
};

struct stepper {
	struct cluster *cl;
	const struct nodes *nodes;	   /* queried */
	const volatile sig_atomic_t *stop; /* set by a signal handler without SA_RESTART */
	const struct step_ops *ops;
	void *ctx;
	bool unasked; /* for a manager: waits for no absent target, and keeps the rate limit in
			 force */
	/* As in step_reach, for changes of the book; implied by unasked. */
	bool keeps_owner;

	/* Results, and private. */
	uint32_t cancelled; /* replicas, by a CANCEL step */
	const struct balance_step *step;
	bool remote;	   /* the volume is owned by another host */
	const char *kind;  /* of the owner's control socket */
	bool obsolete;	   /* the plan would be another one now */
	pid_t maintenance; /* 0 = none runs */
	bool holds;	   /* between owner_hold and owner_release */
	bool has_claim;	   /* CLAIM_BOOK */
	int64_t checked_ms;
};

/* 0; -EINTR: stopped; -ERESTART: the cluster has changed, plan again; or an error with cl->why. */
int step_run(struct stepper *r, const struct balance_step *s);
/*
 * Finds the volume's owner, here or through etcd, or else opens it. -EBUSY: it is out of reach.
 * keeps_owner: fails with -EHOSTDOWN instead of fencing an owner that has gone silent.
 */
int step_reach(struct stepper *r, const struct meta_volume *v, bool keeps_owner);
/* Closes the volume if step_reach has opened it. */
void step_leave(struct stepper *r);
/* The pause before the next look at something that usually ends soon. */
unsigned step_poll_ms(int64_t since_ms);
/* Reports the progress of a step that another process runs; limit: also sets its rate. */
void step_follow(struct stepper *r, const struct balance_step *s, bool limit);

#endif
