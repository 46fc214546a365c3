/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What the controller and the node both know about a volume. The driver keeps no database: the
 * nodes to which a volume is attached are the volume's named standbys in the cluster's metadata.
 */
#ifndef XBD_CSI_VOLUMES_H
#define XBD_CSI_VOLUMES_H

#include "platform/csi/names.h"
#include "platform/csi/run.h"

/* *info is the result of "xbd volume info". */
int volume_get(struct call *c, const char *id, json_t **info);
/* The first one; "" = none. */
const char *volume_attached_host(const json_t *info);
size_t volume_count_attached(const json_t *info);
bool volume_is_attached(const json_t *info, const char *host);
/*
 * Keeps the hosts of `info` other than `removed` ("" = all), and appends `added`. Both may be NULL.
 * Fails if another controller has changed the hosts since `info` was read.
 */
int volume_change_hosts(struct call *c, const char *id, const json_t *info, const char *removed,
			const char *added);
/* The same for a whole list. */
int volume_set_hosts(struct call *c, const char *id, const json_t *info, const json_t *hosts);
bool volume_has_warning(const json_t *info, const char *code);
/* Has another host fenced this host's export or device? */
bool volume_is_fenced_here(const json_t *info);
/* The message is valid until the next call. */
Csi__Condition volume_condition(const json_t *info);

/* The result of "xbd snapshot list", for one volume. */
int snapshots_get(struct call *c, const char *volume, json_t **list);
/* `list` may be NULL. Returns NULL if the name is missing. */
json_t *snapshots_find(const json_t *list, const char *name);
/* The last word of a command that opens the volume: an option that protects its node, or NULL. */
const char *volume_owner_option(const struct call *c, const char *volume);
/* `id` is VOLUME@NAME. */
int snapshot_take(struct call *c, const char *volume, const char *id);
/* GRPC_OK also if the snapshot does not exist. */
int snapshot_remove(struct call *c, const char *volume, const char *name);

/* The name under which xbd knows this host. */
int host_get_name(struct call *c, struct name *host);
/* FAILED_PRECONDITION unless this host has joined a cluster. etcd need not respond. */
int host_check_member(struct call *c);
/* Of all members and all volumes. */
Csi__Topology *host_topology(void);
/* FAILED_PRECONDITION unless the volume is attached to this host. */
int host_check_attached(struct call *c, const char *id);

/* Stores the secret "key" in the file `name` of the driver's key directory. */
int key_store(struct call *c, Csi__Pair *const *secrets, size_t n, const char *name);
void key_path(const struct call *c, const char *name, char path[PATH_MAX]);
void key_remove(const struct call *c, const char *name);

#endif
