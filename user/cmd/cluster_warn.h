/* SPDX-License-Identifier: BSD-2-Clause */
/* Warnings about nodes and volumes of the cluster, added to others as warn_all() makes them. */
#ifndef XBD_CMD_CLUSTER_WARN_H
#define XBD_CMD_CLUSTER_WARN_H

#include <jansson.h>

#include "cluster/balance.h"
#include "cluster/copies.h"
#include "cluster/health.h"
#include "cmd/cli.h"

/* What copies lack, and who repairs them. level: of the volume; one that lacks something is
 * degraded at least. */
void cluster_warn_copies(json_t *warnings, const struct nodes *nodes, const struct copies *copies,
			 enum health level);
/* The cluster's records cannot be used, wholly or in part; why: a sentence without its end. */
void cluster_warn_records(json_t *warnings, const char *why);
/* This host's certificates for etcd expire soon, have expired or are invalid. */
void cluster_warn_etcd_certificates(json_t *warnings, const struct conf_etcd *etcd);
void cluster_warn_unreachable(json_t *warnings, const struct copies *copies);
/* Whether the stores of v are nearly full; the nodes were asked. */
void cluster_warn_full(const struct cli *c, const struct nodes *nodes, const struct meta_volume *v,
		       json_t *warnings);
/* What xbd rebalance or xbd node drain would do. */
void cluster_warn_step(json_t *warnings, const struct balance_step *s);
/* state, why: as in cluster_node_json(). Nothing for a node that is well. */
void cluster_warn_node(json_t *warnings, const struct meta_node *n, const char *state,
		       const char *why, enum health level);
/* Is the store of node i cloned, or is it another node's? True = a warning was added. */
bool cluster_warn_identity(json_t *warnings, const struct nodes *nodes, size_t i);

#endif
