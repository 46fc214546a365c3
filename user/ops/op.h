/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The frame of an operation on one volume: lock, check, act. The metadata is changed only
 * through control/commit/commit.h.
 *
 *	int err = op_begin(&op, cl, name, OP_EDIT) ?: check(&op) ?: act(&op);
 *	return op_end(&op, err);
 */
#ifndef XBD_OPS_OP_H
#define XBD_OPS_OP_H

#include "control/commit/commit.h"
#include "ops/owner.h"

/* The locks are taken in this order, as by all releases. */
enum op_flags {
	OP_STEP = 1,  /* excludes moves of its replicas */
	OP_EDIT = 2,  /* excludes changes of the volume's name, size and set of snapshots */
	OP_NODES = 4, /* also query the nodes */
	OP_KEEP_OWNER = 8,
	OP_CURRENT = 16, /* refuses outdated metadata, as the locks do */
};

#define OP_LOCKS_MAX 3u

struct op {
	struct cluster *cl;
	struct nodes nodes;
	struct meta_volume v; /* read under the locks */
	struct owner owner;
	struct claim locks[OP_LOCKS_MAX];
	unsigned nlocks;
};

/* Opens the metadata. op_end follows in any case, and *op must not move until then. */
[[nodiscard]] int op_begin(struct op *op, struct cluster *cl, const char *name, unsigned flags);
/* Returns err. */
int op_end(struct op *op, int err);

/* The parts of op_begin, for a volume that is new or that the caller has locked. */
void op_init(struct op *op, struct cluster *cl, unsigned flags);
/* uuid may be NULL. -XBD_ESTALE: another volume has the name. */
int op_read(struct op *op, const char *name, const struct xbd_uuid *uuid);
/* Then reads op->v again, unless it is new. */
[[nodiscard]] int op_lock(struct op *op, enum claim_kind kind);
/* Loads and queries the nodes, also again. */
int op_query(struct op *op);

/* An empty commit. */
struct commit op_commit(struct op *op);
/* Releases the owner and the locks before op_end. */
void op_unlock(struct op *op);

#endif
