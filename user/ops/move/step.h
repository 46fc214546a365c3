/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Carries out one step of a plan through the volume's owner. A step that is interrupted at any
 * point shows up in the next plan.
 */
#ifndef XBD_OPS_MOVE_STEP_H
#define XBD_OPS_MOVE_STEP_H

#include "ops/move/balance.h"

struct move_progress {
	uint32_t moved;	     /* replicas that are on the new node and count there */
	uint64_t regions;    /* that the others still lack */
	uint64_t bytes;	     /* that the owner has copied since its start */
	const char *trouble; /* with the target, or NULL */
};

/* Starts zeroed, except for the first three fields. */
struct stepper {
	struct cluster *cl;
	void (*progress)(void *ctx, const struct balance_step *s, const struct move_progress *p);
	void *ctx;
	uint32_t count;	    /* replicas that the last step has moved or cancelled */
	bool blames_target; /* it has failed, and another target may work */
	/* The owner that was last sent export.move_rate. */
	struct xbd_uuid limited_volume;
	int64_t limited_pid;
	/* Of step_follow. */
	struct deadline holder;
	uint64_t work;
};

/*
 * The caller holds the step lock. -ERESTART: the cluster has changed, plan again. Other failures,
 * except -EINTR, are recorded for status and the planner.
 */
int step_run(struct stepper *r, const struct balance_step *s);
/*
 * Reports once on a step whose lock `holder` has, and pauses; limit: also sets its rate.
 * -ERR_STALLED: repeated calls have seen no progress.
 */
int step_follow(struct stepper *r, const struct balance_step *s, const char *holder, bool limit);
/* Clears the recorded failures of volumes that need no step any more. */
void step_forget_stalls(struct cluster *cl, const struct cluster_view *w, const struct balance *b);

/* Starts or continues a move. Unless it waits, it opens no volume: 1 = only the record has it. */
int volume_move(struct stepper *r, const char *volume, const char *from, const char *to,
		bool waits);
/* Records how many replicas the volume should have; the planner does the rest. *old: before. */
int replicas_set_count(struct cluster *cl, const char *volume, uint32_t count, uint32_t *old);
/* Whether `node` is a witness, and apart from the replicas if their number has yet to change. */
int witness_check_name(struct cluster *cl, const char *volume, const char *node);
/*
 * Records the witness that a pair should have; the planner does the rest. node: NULL = the default
 * of a managed cluster, unless it has one. name gets the volume's witness, or "".
 */
int witness_set(struct cluster *cl, const char *volume, const char *node,
		char name[XBD_NAME_MAX + 1]);

#endif
