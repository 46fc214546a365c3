/* SPDX-License-Identifier: BSD-2-Clause */
/* Classes of disks: a volume that has one lies only on the nodes of that class. */
#ifndef XBD_OPS_VOLUME_CLASS_H
#define XBD_OPS_VOLUME_CLASS_H

#include "base/name.h"
#include "control/query/nodes.h"
#include "ops/volume/request.h"

#define CLASS_NONE "none" /* as the value of --class */

static inline void class_copy(char class[XBD_NAME_MAX + 1], const char *option)
{
	snprintf(class, XBD_NAME_MAX + 1, "%s", strcmp(option, CLASS_NONE) ? option : "");
}

static inline bool class_admits(const char *class, const struct meta_node *n)
{
	return !*class || class_equal(n->class, class);
}

/* Sets the class of a new volume, which has its parent's so far. */
int class_choose(struct cluster *cl, const struct nodes *nodes, const struct volume_request *r,
		 struct meta_volume *v);
/* Fails if the node is of another class than the volume. */
int class_check_node(struct cluster *cl, const struct meta_volume *v, const struct meta_node *n);
/* Fails if the volume's class has fewer disks than it has replicas. */
int class_check_room(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v);

/* For a new class: fails if its nodes are on too few machines, and those of the cluster are not. */
int class_check_machines(struct cluster *cl, const struct nodes *nodes,
			 const struct meta_volume *v);

#endif
