/* SPDX-License-Identifier: BSD-2-Clause */
/* The state of an etcd cluster, and its diagnosis. Pure; control/meta/etcd_members.h queries it. */
#ifndef XBD_HEALTH_ETCD_H
#define XBD_HEALTH_ETCD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "engine/health/finding.h"

#define ETCD_MEMBERS_MAX 16u
#define ETCD_URL_MAX	 256

struct etcd_member {
	uint64_t id;
	char name[128];					       /* "" until it has started */
	char peer_url[ETCD_URL_MAX], client_url[ETCD_URL_MAX]; /* the first of each */
	bool learner, started, responds;
	bool configured; /* the settings of this host name it */
	/* If it does not respond: */
	char why[160];
	bool connected; /* a member that has a leader reports a connection to it */
	/* If it responds; client_url then is the URL at which it does. */
	bool has_leader;
	bool denies_status; /* to this user, so the following is unknown */
	bool leader;
	char version[32];
	uint64_t raft_index;	     /* the last entry that it knows to be committed */
	uint64_t db_size, db_in_use; /* bytes */
};

struct etcd_members {
	uint64_t cluster_id;
	struct etcd_member at[ETCD_MEMBERS_MAX];
	size_t n;
};

/* Of the voting members. */
struct etcd_quorum {
	unsigned voters, responding, working;
	unsigned spare; /* how many more may fail */
	bool holds;
};

/* Its peer URL until it has a name. */
const char *etcd_member_name(const struct etcd_member *m);
bool etcd_member_works(const struct etcd_member *m);
/* "leader", "follower", "learner", "no-leader", "unstarted", "unreachable" or "down" */
const char *etcd_member_state(const struct etcd_member *m);
struct etcd_quorum etcd_count_quorum(const struct etcd_members *all);
/* May the members `going` stop, if those that are `away` do, too? A bit for each of `all`. */
bool etcd_can_spare(const struct etcd_members *all, uint32_t going, uint32_t away);
void diagnose_etcd(struct findings *l, struct findings *notes, const struct etcd_members *all);
/* {"quorum","voters","spare","members":[...]}; NULL = no members are known. */
json_t *etcd_members_json(const struct etcd_members *all);

#endif
