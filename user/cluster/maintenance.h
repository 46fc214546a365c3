/* SPDX-License-Identifier: BSD-2-Clause */
/* A machine is taken down on purpose: the manager leaves the replicas of its nodes where they are.
 */
#ifndef XBD_CLUSTER_MAINTENANCE_H
#define XBD_CLUSTER_MAINTENANCE_H

#include <jansson.h>

#include "cluster/cluster.h"

struct maintenance {
	const char *node; /* stands for all nodes of its machine */
	bool end, force, dry_run;
	/* Results: new arrays of names, also after an error. */
	json_t *nodes;	 /* of the machine */
	json_t *stopped; /* volumes that cannot be served without them */
};

/* Changes nothing if a volume would stop, unless forced; that is no error. */
int maintenance_change(struct cluster *cl, struct maintenance *m);

#endif
