/* SPDX-License-Identifier: BSD-2-Clause */
/* Queries daemons, metadata and nodes, and has health/ diagnose what they reply. */
#ifndef XBD_CLUSTER_SURVEY_H
#define XBD_CLUSTER_SURVEY_H

#include "cluster/balance.h"
#include "health/diagnose.h"

/* Starts zeroed, except for `cl`. survey_free() follows. */
struct survey {
	struct cluster *cl;
	struct reports daemons; /* of this host: the caller queries them (daemons.h) */
	struct findings findings;
	struct findings notes; /* about the cluster; they need no attention now */
	struct nodes nodes;    /* nodes.live is set once they were queried */
	bool no_key;	       /* this host cannot read its key */
	struct volume_views volumes;
	char host[XBD_NAME_MAX + 1];
};

/* Diagnoses s->daemons, after probing the nodes that are down for an export. Comes first. */
void survey_daemons(struct survey *s);
/* Opens the metadata and queries its nodes. 0, or a negative error with cl->why. */
int survey_query_nodes(struct survey *s);
/* Valid as long as the survey. */
struct node_view survey_node(const struct survey *s, size_t i);
/* Adds v to s->volumes. The nodes were queried. */
void survey_volume(struct survey *s, const struct meta_volume *v);
/* Diagnoses all nodes, or only those of `v`: the volumes that survey_volume() has added. */
void survey_check_nodes(struct survey *s, const struct meta_volume *v, bool all);
/* All nodes and volumes. A host without metadata needs none: that is no finding. */
void survey_cluster(struct survey *s);
/* survey_upkeep.c: what the planner, the manager and the metadata's server have to report. */
void survey_upkeep(struct survey *s, const struct cluster_view *w, const struct balance *b);
/* Makes this host the subject of the next findings. */
struct findings *survey_about_host(struct survey *s);
enum health survey_health(const struct survey *s);
void survey_free(struct survey *s);

#endif
