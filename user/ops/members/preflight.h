/* SPDX-License-Identifier: BSD-2-Clause */
/* Checks of a host before it founds or joins a cluster. They change nothing. */
#ifndef XBD_MEMBERS_PREFLIGHT_H
#define XBD_MEMBERS_PREFLIGHT_H

#include "ops/members/site.h"

#define NEWCOMER_DISKS_MAX 128

/* Takes the path and the UUID of the store's cluster. */
#define PREFLIGHT_FOREIGN_STORE                                                                    \
	"%s holds a store of another cluster, %s. To keep its data, give it to a host of that "    \
	"cluster with \"xbd cluster join\" or, if no host is left, add --adopt to the first "      \
	"\"xbd cluster init\": see \"After a reinstallation\" in xbd(7). --force destroys the "    \
	"data"

struct newcomer {
	char name[XBD_NAME_MAX + 1];
	char address[INET6_ADDRSTRLEN];	 /* "" = to be chosen */
	char more[XBD_MORE_TEXT];	 /* further addresses of its nodes */
	const char *rack, *zone, *class; /* NULL = not given */
	enum role role;
	const char *const *disks;
	unsigned ndisks;
	uint64_t file_size; /* of the disks that do not exist; 0 = all must exist */
	bool force, quick, replace, any_mtu;
	bool adopts;
	const char *backup; /* of the metadata, for an adoption; NULL = none */
	/* Results. */
	char former[INET6_ADDRSTRLEN]; /* its address in the roster before a join; "" = none */
	bool can_vote;
	bool overwrites[NEWCOMER_DISKS_MAX];
};

/* Privileges, io_uring, programs and the host name. Fills in `name` and `can_vote`. */
int preflight_host(struct site *s, struct newcomer *n);
/* cluster: NULL = not known yet, so any store passes. Fills in `overwrites`. */
int preflight_disks(struct site *s, struct newcomer *n, const struct xbd_uuid *cluster);
bool preflight_is_same_disk(const char *a, const char *b);
/* Where the unit's PATH finds it. */
bool preflight_has_etcd(void);
bool preflight_runs_node(struct site *s);
/* An address of the fastest NIC; of equally fast ones, preferably a private one. */
int preflight_choose_address(struct site *s, struct newcomer *n);

/* The cluster's ports, held open for a test. -1 = this host's own daemons use it. */
struct ports_held {
	int tcp[PORT_AGENT - PORT_PEER + 1], udp;
};

/* Fails if another program uses one. ports_release follows in any case. */
int ports_hold(struct site *s, const struct newcomer *n, struct ports_held *p);
void ports_release(struct ports_held *p);
/* Have the datagrams of route_probe() arrived? mtu: 0 = a small one is enough. */
int ports_check_udp(struct site *s, const struct ports_held *p, const char *from, unsigned mtu);
/* Does xbd or etcd on another address than `own` call one of the ports within timeout_ms? */
bool ports_await_caller(const struct ports_held *p, const char *own, unsigned timeout_ms,
			char from[INET6_ADDRSTRLEN]);

#endif
