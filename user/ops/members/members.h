/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The operations of "xbd cluster". Each can be repeated after a kill. Those that change the cluster
 * only record the wish in the roster and wait: the agents do the work.
 *
 *   found, join, change, agent     these operations
 *   lead, server, chores           parts of the agent
 *   preflight, apply               checks and changes of this host
 *   site, channel, pki             its files, TLS, certificates
 *   plan, request, token, roster   decisions and formats, without I/O
 */
#ifndef XBD_MEMBERS_MEMBERS_H
#define XBD_MEMBERS_MEMBERS_H

#include "ops/members/preflight.h"

/* Founds a cluster on this host, with the metadata of its directory if there is any. */
int members_init(struct site *s, struct newcomer *n);
/* Makes this host the only voter. *from_backup: its etcd had no data. */
/* *from_backup: in, it is requested; out, it was used. */
int members_recover(struct site *s, bool *from_backup);
/* Admits this host, and installs its credentials. */
int members_join(struct site *s, struct newcomer *n, const struct token *t);
/* Waits until etcd has the voters that it can have. */
int members_await_voters(struct site *s);

int members_invite(struct site *s, unsigned uses, unsigned valid_s, char text[TOKEN_TEXT_MAX]);
/* force: although its nodes hold replicas. */
int members_remove(struct site *s, const char *name, bool force);
/* level: "mac", "aead" or NULL. force: without the hosts that do not respond. */
int members_rotate(struct site *s, const char *level, bool force);
/* Fails unless all are hosts of the cluster. */
int members_check_hosts(struct site *s, const struct meta_standbys *hosts);
/* Has the agents run the named standbys of a volume, and waits until they do. */
int members_start_standbys(struct site *s, const char *volume);

/* Returns when this host was removed. A signal may end it at any point. */
int members_run_agent(struct site *s);

#endif
