/* SPDX-License-Identifier: BSD-2-Clause */
/* How all nodes and volumes of the cluster are, on any host that has the cluster's records. */
#ifndef XBD_CMD_SURVEY_H
#define XBD_CMD_SURVEY_H

#include <jansson.h>

#include "cluster/nodes.h"
#include "cmd/cli.h"

/*
 * Ask all nodes, and add what is wrong to `warnings`. Returns {"nodes":[...],"volumes":[...]}, or
 * NULL on a host without the records. daemons: of this host, as daemons_ask() returns them; what
 * its exports say of their volumes and nodes counts more.
 */
json_t *survey_cluster(struct cli *c, const json_t *daemons, json_t *warnings);
/* Of these warnings, only those about clones and misplaced stores. */
void survey_identities(struct cli *c, json_t *warnings);

/* {"name","address","state","why","witness","drained","store","size","free","shards"} of a node;
 * all of them were asked. state: "running", "no answer", "failed", "other store", "no space". */
json_t *survey_node(const struct nodes *nodes, size_t i);
/* {"name","size","replicas","state","health","copies"}; copies: of the shard that has the fewest.
 * state: "exported here", "open elsewhere", "not exported", "unreachable". */
json_t *survey_volume(struct cli *c, const struct nodes *nodes, const struct meta_volume *v,
		      const json_t *daemons, json_t *warnings);
/*
 * Warn of nodes that are not well, unless `warnings` tell of them. volumes: what survey_volume()
 * returned for each of v; it decides how grave it is.
 */
void survey_warn_nodes(const struct nodes *nodes, const struct meta_volume *v,
		       const json_t *volumes, json_t *warnings);

#endif
