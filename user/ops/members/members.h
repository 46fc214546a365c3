/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The operations of "xbd cluster". Each can be repeated after a kill. Those that change the cluster
 * only record the wish in the roster and wait: the agents do the work.
 *
 *   found, join, recover, change, agent    these operations
 *   adopt, registry                        stores that a host brings along
 *   lead, server, chores, nodes, standbys  parts of the agent
 *   offering                               which hosts run the export service
 *   report, facts, keyless                 the part that publishes the state of its host
 *   preflight, voters, apply, solo         checks and changes of this host
 *   prerequisites, versions                the kernel and the etcd that it needs
 *   upgrade*, settings, shared             rolling restarts and shared settings; see upgrade.h
 *   site, channel, pki                     its files, TLS, certificates
 *   plan, record, request, token, roster   decisions and formats, without I/O
 */
#ifndef XBD_MEMBERS_MEMBERS_H
#define XBD_MEMBERS_MEMBERS_H

#include "ops/members/preflight.h"
#include "ops/members/record.h"

/* Founds a cluster on this host, with the metadata of its directory if there is any. */
int members_init(struct site *s, struct newcomer *n);

struct host_move {
	const char *address; /* of this host; NULL = it stays */
	json_t *others;	     /* further addresses of its nodes, as {OLD: NEW}; may be NULL */
};

/* Makes this host the only voter. *from_backup: in, it is requested; out, it was used. */
int members_recover(struct site *s, const struct host_move *move, bool *from_backup);
/*
 * Gives this host a new address. peer: that of a host which has moved already, or NULL. The only
 * voter, and a host that is its own peer, recovers the cluster if etcd does not respond.
 */
int members_readdress(struct site *s, const struct host_move *move, const char *peer,
		      bool *has_recovered);
/* Waits until this host's nodes are registered at their new addresses. */
int members_await_move(struct site *s);
/* Waits until its nodes and the lists of standbys have followed, if its agent responds. */
int members_change_host(struct site *s, const char *name, const struct host_change *change);
/* Admits this host, and installs its credentials. */
int members_join(struct site *s, struct newcomer *n, const struct token *t);
/* Waits until etcd has the voters that it can have. */
int members_await_voters(struct site *s);

int members_invite(struct site *s, unsigned uses, unsigned valid_s, char text[TOKEN_TEXT_MAX]);
/* force: although its nodes hold replicas. */
int members_remove(struct site *s, const char *name, bool force);
/* level: "mac", "aead" or NULL. force: without the hosts that do not respond. */
int members_rotate(struct site *s, const char *level, bool force);
/* Fails unless all are hosts of the cluster. *has_all: the list was "all", and now has them. */
int members_check_hosts(struct site *s, struct meta_standbys *hosts, bool *has_all);
/* Waits until the named standbys of a volume serve it. has_all: hosts that join later are added. */
int members_start_standbys(struct site *s, const char *volume, bool has_all);
/* Hosts that join later are no longer added to its list. */
int members_fix_standbys(struct site *s, const char *volume);

/* Returns when this host was removed. A signal may end it at any point. */
int members_run_agent(struct site *s);

#endif
