/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Temporary volumes of one shard each, which together cover all usable nodes. Each has an intent
 * with its UUID from before its creation, and its edit claim is held while it is needed. So if the
 * process or its host dies, pending_settle() deletes these volumes and no others.
 */
#ifndef XBD_OPS_VOLUME_SCRATCH_H
#define XBD_OPS_VOLUME_SCRATCH_H

#include "control/query/nodes.h"

#define SCRATCH_SIZE_MIN (4u << 20)

struct scratch_node {
	const char *skipped; /* why it is not used: "drained"; NULL = it is */
	uint32_t replicas;
};

struct scratch_volume {
	struct meta_intent intent; /* has its name */
	uint32_t node[XBD_REPLICAS_MAX];
};

struct scratch {
	/* Set by the caller, and adjusted by scratch_create(). */
	uint32_t replicas; /* 0 = 3, or as many as there are usable nodes */
	uint32_t count;	   /* of volumes; 0 = as many as cover all usable nodes */
	uint64_t size;	   /* of each volume, at most */

	struct nodes nodes;
	struct scratch_node *use; /* by node */
	struct scratch_volume *volumes;
	uint32_t nvolumes, nclaimed;
};

/*
 * The metadata is open. -ERR_LOCKED: another command has scratch volumes. The caller then renews
 * its locks, and calls the next two functions, also after an error.
 */
int scratch_create(struct cluster *cl, struct scratch *s);
/* The volumes are closed. Those that cannot be deleted are left to pending_settle(). */
int scratch_delete(struct cluster *cl, struct scratch *s);
void scratch_free(struct scratch *s);

/* Bytes that a store can take before it counts as nearly full. */
uint64_t scratch_headroom(const struct cluster *cl, const struct xbd_info *info);

#endif
