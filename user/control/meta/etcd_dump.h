/* SPDX-License-Identifier: BSD-2-Clause */
/* Carries the keys of one etcd cluster to another. Errors are those of etcd_client_call. */
#ifndef XBD_META_ETCD_DUMP_H
#define XBD_META_ETCD_DUMP_H

#include "control/meta/etcd_client.h"

/* Appends all keys without a lease, and their values, to the array. Nobody may write meanwhile. */
int etcd_dump(struct etcd_client *c, json_t *dump, char *why, size_t why_size);
/* Not atomic. The keys get new versions. */
int etcd_load(struct etcd_client *c, const json_t *dump, char *why, size_t why_size);

#endif
