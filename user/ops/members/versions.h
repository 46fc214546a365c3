/* SPDX-License-Identifier: BSD-2-Clause */
/* Which versions of etcd work together. No I/O. */
#ifndef XBD_MEMBERS_VERSIONS_H
#define XBD_MEMBERS_VERSIONS_H

#include "engine/health/etcd.h"

#define VERSION_TEXT_MAX 32

#define VERSION(major, minor, patch) ((major) * 1000000u + (minor) * 1000u + (patch))

/* Of a text that begins like "3.5.16"; 0 = it does not. */
unsigned version_parse(const char *text);
/* The lowest version among the members that respond, which limits their cluster; "" = none. */
const char *version_of_cluster(const struct etcd_members *all);
/* May this etcd become or stay a member? An unknown version of the cluster passes. 0 or
 * -EOPNOTSUPP. */
int version_check_etcd(const char *own, const char *cluster, char *why, size_t why_size);

#endif
