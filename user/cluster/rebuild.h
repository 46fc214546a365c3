/* SPDX-License-Identifier: BSD-2-Clause */
/* The records are made anew, or corrected, by what the stores hold. No store is changed. */
#ifndef XBD_CLUSTER_REBUILD_H
#define XBD_CLUSTER_REBUILD_H

#include "cluster/cluster.h"

struct rebuild_request {
	const char *nodes; /* "ADDRESS,...": nodes to add to those of the records; may be NULL */
	const char *names; /* "OLD=NEW,...": OLD is a volume's name or UUID; may be NULL */
	bool force;	   /* do without nodes that do not answer or are not known */
	/* For each volume. what: "unchanged", "corrected", "found", "renamed", "deleted", "failed".
	 */
	void (*tell)(void *ctx, const struct meta_volume *v, const char *what);
	void *ctx;
};

/* A volume that fails is noted, and the others are done; the result is an error then. */
int cluster_rebuild(struct cluster *cl, const struct rebuild_request *request);

#endif
