/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Creates and grows volumes. A majority of each new shard must work; the volume's owner fills the
 * other replicas when their nodes return. A failure is rolled back, if need be by pending.c.
 */
#ifndef XBD_OPS_VOLUME_CREATE_H
#define XBD_OPS_VOLUME_CREATE_H

#include "ops/op.h"
#include "ops/volume/request.h"

#define CREATE_TRIES 3 /* a node may fail during one, or a move may change the record */

/* *out gets the record without its shards. 1: an interrupted command had created the volume. */
int volume_create(struct cluster *cl, const struct volume_request *r, struct meta_volume *out);
/* Would v be refused with these nodes, which need not be registered yet? Takes *nodes. */
int volume_check_create(struct cluster *cl, const struct volume_request *r,
			const struct meta_volume *v, struct nodes *nodes);
/* Fails if the existing volume op->v contradicts an option for its placement. */
int create_check_placement(struct op *op, struct volume_request r);
/* Calls r->register_nodes for op->v, and renews op->nodes. */
int create_register_nodes(struct op *op, const struct volume_request *r);

/* Creates op->v, whose edit lock the caller holds. -EAGAIN: repeat with another UUID. */
int create_locked(struct op *op, const struct volume_request *r);

struct volume_growth {
	uint64_t size; /* bytes */
	bool relative, thin;
	bool ends_snapshots; /* see limits_check_growth */
	uint64_t old_size;   /* result */
};

/* Needs OP_EDIT and OP_NODES. op->v has the new size afterwards. */
int volume_grow(struct op *op, struct volume_growth *g);

#endif
