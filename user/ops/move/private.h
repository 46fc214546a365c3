/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A step in progress. The metadata names a replica before the owner adds it and until the owner has
 * dropped it, so it names every store that counts. Each request to the owner may be repeated.
 */
#ifndef XBD_OPS_MOVE_PRIVATE_H
#define XBD_OPS_MOVE_PRIVATE_H

#include "control/meta/move.h"
#include "ops/move/step.h"
#include "ops/op.h"

#define MOVE_NO_ROOM "has only the space left that is reserved for clients"
#define NO_SLOT	     XBD_SLOTS
#define STALL_MS     60000u /* without progress, for no known cause */

/* The slots that leave and join one shard. They are the same if the shard has no free slot. */
struct change {
	uint32_t index;
	uint8_t from, to;
};

struct move {
	struct stepper *r;
	struct cluster *cl;
	struct balance_step step;
	bool is_manual; /* no planner has chosen it */
	bool has_lock;	/* of a manual move */
	bool has_promise_lock;
	struct op op;		      /* its record follows the metadata: the volume may grow */
	struct daemon_status *status; /* of the owner; NULL = none replies */
	struct change *changes;
	uint32_t nchanges;
	bool is_lagging; /* refused until other replicas have caught up */
	int64_t checked_ms, sent_ms;
};

#define FOR_CHANGES(m, c)                                                                          \
	for (const struct change *c = (m)->changes; (c) < (m)->changes + (m)->nchanges; (c)++)

/* What one status of the owner shows. */
struct look {
	struct move_progress p;
	uint32_t open;	     /* replicas that are not done */
	uint32_t dropping;   /* stores that have yet to free their data, which may time out */
	const char *cause;   /* if the open ones stall; may be NULL */
	unsigned timeout_ms; /* 0 = the default */
};

/* await.c */

bool step_fills_target(const struct balance_step *s);
/* -ERESTART: the volume or the nodes are not those that the step was planned for. */
int move_check_wanted(struct move *m);
bool move_includes(const struct move *m, uint32_t index);
void move_add_change(struct move *m, uint32_t index, int from, int to);
enum co_replica_condition move_state(const struct move *m, uint32_t index, unsigned slot);
/* Renews m->status. */
int move_query(struct move *m);
/* Renews m->op.v. -ERESTART: it is not the step's volume any more. */
int move_reload(struct move *m);
/* `edit` gets a fresh m->op.v, and adds commit_put_volume to store it. Repeats after a conflict. */
int move_edit(struct move *m, int (*edit)(struct move *m, struct commit *commit));
/* Sends the changes to the owner. */
int move_send(struct move *m, const char *cmd);
/* The one wait loop: until `look` finds nothing open, or there is no progress. */
int move_await(struct move *m, int (*look)(struct move *m, struct look *l));
/* Frees what the step has. Returns err. */
int move_end(struct move *m, int err);

/* stall.c */

/* Grows while the owner copies. */
uint64_t stall_measure(const struct daemon_status *status);
/* Records cl->why. */
void stall_record(struct stepper *r, const struct balance_step *s);
void stall_clear(struct cluster *cl, const struct balance_step *s);

/* move.c */

int move_lock_manual(struct move *m);
/* Records the changes, and sends them to the owner if there is one. */
int move_begin(struct move *m);
int move_finish(struct move *m);
int move_replicas(struct move *m);

/* replace.c */

/* Adds the change. The owner must run, and the other replicas must be in sync. */
int replace_mark(struct move *m, uint32_t index);
/* Adds the changes that an interrupted command has begun. */
int replace_find_begun(struct move *m);
/* Sends them to the owner, then records what it has accepted. */
int replace_send(struct move *m);
void replace_drop_old(struct move *m);

/* replicas.c */

/* Slots (bits) that the owner uses, with or without those whose node has yet to drop its data. */
uint8_t move_used_slots(const struct move *m, uint32_t index, bool with_left);
/* Waits until the owner has made the changes. */
int replicas_await(struct move *m);
int replicas_add_or_drop(struct move *m);
int replicas_cancel(struct move *m);
/* Restored metadata may lack a move that the owner has paused, and the next step would resume. */
int replicas_cancel_unrecorded(struct move *m);

/* witness.c */

/* Fails if the volume has an owner that cannot change the witness. It opens no volume. */
int witness_check_owner(struct op *op);
int witness_join_or_leave(struct move *m);

/* repair.c: both return at once if an export has the volume, since that repairs it anyway. */

int repair_await_resync(struct move *m);
int repair_await_damage(struct move *m);

#endif
