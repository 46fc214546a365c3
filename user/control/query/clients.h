/* SPDX-License-Identifier: BSD-2-Clause */
/* The clients of published volumes, with the paths that the portals report. */
#ifndef XBD_CONTROL_QUERY_CLIENTS_H
#define XBD_CONTROL_QUERY_CLIENTS_H

#include "control/cluster.h"
#include "control/meta/clients.h"

#define CLIENTS_UNSHARED                                                                           \
	"volume %s is published to client %s: run \"xbd volume unpublish\", or publish it with "   \
	"--shared"

/* Opens the metadata. */
int clients_load(struct cluster *cl, struct meta_clients *out);
/* The first client of a volume, or ""; metadata that cannot be read has none. Keeps cl->why. */
const char *clients_name_user(struct cluster *cl, const struct meta_volume *v, bool *is_shared,
			      char name[XBD_NAME_MAX + 1]);
/* The names of all its clients, as a new reference; null = not known. */
json_t *clients_list_users(struct cluster *cl, const struct meta_volume *v);
/* -ERR_UNSAFE: a client outside the cluster has the volume to itself. */
int clients_check_local(struct cluster *cl, const struct meta_volume *v);
/* -EBUSY: it has a client outside the cluster, connected or not. Also fails if that is unknown. */
int clients_check_unpublished(struct cluster *cl, const struct meta_volume *v);
/* The same, but only for a client that uses NBD. */
int clients_check_renamable(struct cluster *cl, const struct meta_volume *v);

/* NULL: it was deleted. */
const struct meta_volume *clients_find_volume(const struct meta_volumes *all, const json_t *grant);
/* As "xbd client list --json" has them, without secrets. portals: from portals_select. */
json_t *clients_describe(const json_t *record, const struct meta_volumes *volumes, json_t *portals);

#endif
