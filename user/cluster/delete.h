/* SPDX-License-Identifier: BSD-2-Clause */
/* Volumes are deleted and renamed. The intent is recorded first, so that anybody can finish it. */
#ifndef XBD_CLUSTER_DELETE_H
#define XBD_CLUSTER_DELETE_H

#include "cluster/nodes.h"
#include "meta/intent.h"

/*
 * Delete it with its data; the nodes were queried. force: nodes that do not answer are noted and
 * passed over. -XBD_EINUSE: it is exported on this host; -EBUSY: on another one. After other errors
 * it stays in the metadata, and can be deleted again. 1: clones need it, so it was only hidden.
 * Then, and after the deletion of a clone, pins_review has the rest to do.
 */
int volume_delete(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v, bool force);
/* Only while no host has it open. Errors as above. */
int volume_rename(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
		  const char *name);

/* For the holder of the volume's edit claim: finish or withdraw what a killed command began. */
int volume_finish_delete(struct cluster *cl, const struct nodes *nodes,
			 const struct meta_intent *i);
int volume_finish_rename(struct cluster *cl, const struct meta_intent *i);
/* Deletes only the volume with the UUID of the intent. -EBUSY: a host still has it open. */
int volume_delete_scratch(struct cluster *cl, const struct nodes *nodes,
			  const struct meta_intent *i);

#endif
