/* SPDX-License-Identifier: BSD-2-Clause */
/* Snapshots are taken, deleted and compared. */
#ifndef XBD_OPS_SNAPSHOT_SNAPSHOT_H
#define XBD_OPS_SNAPSHOT_SNAPSHOT_H

#include "control/query/bases.h"
#include "ops/op.h"

/* For the file systems on a mapped device. The owners of a group wait 10 s for each other. */
#define SNAPSHOT_SYNC_MS 15000
#define GROUP_SYNC_MS	 7000

struct snapshot_taken {
	struct xbd_uuid id;
	uint64_t time_ns;
	uint64_t take_us;  /* in the owner, until enough replicas had it */
	bool is_flattened; /* the volume is a clone without a base */
};

/* flags: 0 or OP_KEEP_OWNER. -XBD_EEXISTS: the name is taken. */
int snapshot_create(struct cluster *cl, const char *volume, const char *name, unsigned flags,
		    struct snapshot_taken *out);
/* 1: it is only hidden, as a clone or a rollback needs it. -XBD_ENOTFOUND. */
int snapshot_delete(struct cluster *cl, const char *volume, const char *name, unsigned flags);
/* The same for a holder of OP_EDIT. id may be NULL. */
int snapshot_take(struct op *op, const char *name, bool is_scheduled, struct snapshot_taken *out);
int snapshot_drop(struct op *op, const char *name, const struct xbd_uuid *id);
/* The checks and preparations of snapshot_take. */
int snapshot_prepare(struct op *op, bool *is_flattened);
/* Sets or releases a named hold. Readers have theirs in control/query/read_hold.h. */
int snapshot_set_hold(struct cluster *cl, const char *volume, const char *name, const char *tag,
		      bool is_held, unsigned flags);

struct snapshot_check {
	bool is_wanted;
	unsigned replicas;	     /* compared, in the worst shard */
	uint64_t blocks;	     /* listed by each */
	uint64_t differing, damaged; /* blocks */
	uint64_t first_bad;	     /* byte offset of the first such block */
};

/*
 * verify.c: compares versions and checksums of all replicas that are whole: of `only` and its
 * bases, or with NULL of all snapshots in b. out is zeroed, and in the order of b->at.
 */
int snapshot_verify(struct bases *b, const struct base_link *only, struct snapshot_check *out);

#endif
