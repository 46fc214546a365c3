/* SPDX-License-Identifier: BSD-2-Clause */
/* The operations on an existing volume. */
#ifndef XBD_OPS_VOLUME_CHANGE_H
#define XBD_OPS_VOLUME_CHANGE_H

#include "ops/volume/create.h"
#include "ops/volume/delete.h"

/* flags: enum delete_flags. kept_as: "", or the name under which its clones keep it. */
int volume_delete(struct cluster *cl, const char *name, unsigned flags,
		  char kept_as[XBD_NAME_MAX + 1]);
int volume_rename(struct cluster *cl, const char *name, const char *new_name, bool force);

struct volume_resize {
	struct volume_growth growth;
	bool reconnects; /* NBD clients of this host that know an older size */

	/* Results. */
	uint64_t size;
	uint64_t served; /* by this host's export; 0 = there is none */
	uint32_t nshards;
};

int volume_resize(struct cluster *cl, const char *name, struct volume_resize *r);

/* Erases the records of snapshots and clones that have no good copy. */
int volume_discard_lost(struct cluster *cl, const char *name);
/* *needs_parent: its earlier snapshots still do. 1 = done, 0 = there was nothing to flatten. */
int volume_flatten(struct cluster *cl, const char *name, bool zeroes_lost, bool *needs_parent);
/* The same for op->v, with OP_NODES and OP_KEEP_OWNER, and without locks. */
int volume_flatten_op(struct op *op, bool zeroes_lost, bool *needs_parent);

/* A field with all bits set stays unchanged. *limits gets the result. */
int volume_set_limits(struct cluster *cl, const char *name, struct rate_limits *limits);
/* Fails if volume_set_limits() would refuse them. */
int volume_check_limits(struct cluster *cl, const char *name, struct rate_limits limits);
/*
 * Only the record: the manager and xbd rebalance move the replicas. class: or CLASS_NONE.
 * replicas: the number that the caller will set next, which the class must have room for; or 0.
 */
int volume_set_class(struct cluster *cl, const char *name, const char *class, uint32_t replicas);
/* Shorter than INTENT_WHY_MAX; "" removes it. */
int volume_set_label(struct cluster *cl, const char *name, const char *label);
/* -XBD_ESTALE if `expected` is given, and the volume has neither that list nor the new one. */
int volume_set_standbys(struct cluster *cl, const char *name, const struct meta_standbys *hosts,
			const struct meta_standbys *expected);

#endif
