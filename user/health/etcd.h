/* SPDX-License-Identifier: BSD-2-Clause */
/* The state of an etcd cluster. control/meta/etcd_members.h queries it. */
#ifndef XBD_HEALTH_ETCD_H
#define XBD_HEALTH_ETCD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ETCD_MEMBERS_MAX 16u
#define ETCD_URL_MAX	 256

struct etcd_member {
	uint64_t id;
	char name[128];					       /* "" until it has started */
	char peer_url[ETCD_URL_MAX], client_url[ETCD_URL_MAX]; /* the first of each */
	bool learner, started, responds;
	char why[160]; /* it does not respond */
	/* If it responds; client_url then is the URL at which it does. */
	bool leader, has_leader;
	uint64_t raft_index;	     /* the last entry that it knows to be committed */
	uint64_t db_size, db_in_use; /* bytes */
};

struct etcd_members {
	uint64_t cluster_id;
	struct etcd_member at[ETCD_MEMBERS_MAX];
	size_t n;
};

#endif
