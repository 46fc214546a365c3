/* SPDX-License-Identifier: BSD-2-Clause */
/* What the cluster's records say about a volume: all that is needed to use it. */
#ifndef XBD_VOLUME_PLAN_H
#define XBD_VOLUME_PLAN_H

#include "cluster/view_plan.h"
#include "volume/volume.h"
#include "meta/meta.h"

struct volume_plan {
	struct meta_volume v;
	struct volume_node node[CO_NODES_MAX];
	uint32_t nnodes;
	struct co_shard_config *shards; /* v.nshards of them; may be changed */
	struct volume_key key;		/* set by who opens the volume for clients */
	bool has_key;
	struct view_plan *snapshot;   /* NULL = the volume itself is used */
	char label[XBD_NAME_MAX + 1]; /* VOLUME@NAME, shortened if need be */
};

/* The plan takes over what v owns, and reads its nodes from m. 0 or negative errno and XBD_E*, with
 * one line for people in `why`. *p needs volume_plan_free either way. */
int volume_plan_load(struct volume_plan *p, struct meta *m, const struct meta_volume *v, char *why,
		     size_t why_size);
/* The same for VOLUME@NAME; errors are explained in cl->why. with_older: as in view_plan_load. */
int volume_plan_load_snapshot(struct volume_plan *p, struct cluster *cl, const char *text,
			      bool with_older);
void volume_plan_free(struct volume_plan *p);
/* The same for a plan from malloc(), which is freed too. NULL is fine. */
void volume_plan_delete(struct volume_plan *p);
/* The place of this host among the standbys of the volume; -1 = it is not named. */
int volume_plan_find_standby(const struct meta_volume *v, const struct xbd_conf *conf);
/* How to open it: the plan and `conf` have to stay. */
struct volume_config volume_plan_config(const struct volume_plan *p, const struct xbd_conf *conf);

#endif
