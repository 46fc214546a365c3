/* SPDX-License-Identifier: BSD-2-Clause */
/* Volumes are made and grown: on the nodes, and in the metadata. */
#ifndef XBD_CLUSTER_VOLUME_H
#define XBD_CLUSTER_VOLUME_H

#include "cluster/claim.h"
#include "cluster/nodes.h"

/*
 * Create the shards that v->size needs, and write v to the metadata. among: as in plan_shards. All
 * chosen nodes must respond; a failure is rolled back.
 */
int volume_create(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
		  const char *among);
/* The same for the holder of its edit claim. */
int volume_create_claimed(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
			  const char *among);

struct volume_growth {
	uint64_t size; /* bytes */
	bool relative, thin;
	uint64_t old_size; /* result */
};
/* v is read anew, and has the new size afterwards. */
int volume_grow(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
		struct volume_growth *g);
/* Wait some seconds until the export on this host serves the size of v. Returns the size that it
 * serves, 0 if there is none. */
uint64_t volume_await_growth(struct cluster *cl, const struct meta_volume *v);
/* Takes the volume's edit claim, and reads v anew: the last holder may have changed it. */
int volume_claim(struct cluster *cl, struct claim *claim, struct meta_volume *v);

#endif
