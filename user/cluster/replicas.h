/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Shards get one replica more, or one fewer. The metadata names a replica before the export adds it
 * and until the export has dropped it, so it always names every store that counts. Both may be
 * repeated after an interruption.
 */
#ifndef XBD_CLUSTER_REPLICAS_H
#define XBD_CLUSTER_REPLICAS_H

#include "cluster/move.h"

struct replicas_change {
	struct cluster *cl;
	const struct nodes *nodes; /* queried */
	const char *volume;
	const bool *only; /* by shard */
	uint32_t nshards; /* in `only`: the volume may have grown since */
	bool remote;	  /* as in struct move; an export runs, there or here */
	move_progress_fn *fn;
	void *ctx;
};

/* -ECANCELED: fn did not want to wait any longer. */
int replicas_add(const struct replicas_change *c, const struct meta_node *to);
int replicas_drop(const struct replicas_change *c, const struct meta_node *from);
/* Records how many replicas the volume shall have; the planner does the rest. *old: before. */
int replicas_set_count(struct cluster *cl, const char *volume, uint32_t count, uint32_t *old);

#endif
