/* SPDX-License-Identifier: BSD-2-Clause */
/* Volumes are made, grown and deleted: on the nodes, and in the metadata. */
#ifndef XBD_CLUSTER_VOLUME_H
#define XBD_CLUSTER_VOLUME_H

#include "cluster/nodes.h"

/*
 * Create the shards that v->size needs and v lacks, and write v to the metadata: this creates a
 * volume. among: as in plan_shards. All chosen nodes must respond; a failure is rolled back.
 */
int volume_add_shards(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
		      const char *among);
/* Give it `size` bytes, which are not fewer than it has. */
int volume_grow(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
		uint64_t size);
/* Wait some seconds until the export on this host serves the size of v. Returns the size that it
 * serves, 0 if there is none. */
uint64_t volume_await_growth(struct cluster *cl, const struct meta_volume *v);
/*
 * Delete it with its data. force: nodes that do not answer are noted and passed over.
 * -XBD_EINUSE: it is exported on this host; -EBUSY: on another one. After other errors it stays in
 * the metadata, and can be deleted again.
 */
int volume_delete(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		  bool force);

#endif
