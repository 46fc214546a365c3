/* SPDX-License-Identifier: BSD-2-Clause */
/* Snapshots are taken, deleted and compared. */
#ifndef XBD_CLUSTER_SNAPSHOT_H
#define XBD_CLUSTER_SNAPSHOT_H

#include "cluster/cuts.h"
#include "cluster/owner.h"

struct snapshot_taken {
	struct xbd_uuid id;
	uint64_t time_ns;
	uint64_t take_us; /* in the owner, until enough replicas had it */
};

/* -XBD_EEXISTS: the name is taken. */
int snapshot_create(struct stepper *r, const struct meta_volume *v, const char *name,
		    bool is_scheduled, struct snapshot_taken *out);
/* id may be NULL. 1: it is only hidden, as a clone or a rollback needs it. -XBD_ENOTFOUND. */
int snapshot_delete(struct stepper *r, const struct meta_volume *v, const char *name,
		    const struct xbd_uuid *id);

struct snapshot_check {
	unsigned replicas;	     /* compared, in the worst shard */
	uint64_t blocks;	     /* listed by each */
	uint64_t differing, damaged; /* blocks */
	uint64_t first_bad;	     /* byte offset of the first such block */
};

/*
 * snapshot_verify.c: compares versions and checksums of all replicas that are whole. `since` is
 * NULL, or an older snapshot on which all replicas agree: what is unchanged since is skipped.
 */
int snapshot_verify(struct cluster *cl, const struct nodes *nodes, const struct cuts *cuts,
		    const struct xbd_book_snapshot *s, const struct xbd_book_snapshot *since,
		    struct snapshot_check *out);

#endif
