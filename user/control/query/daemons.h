/* SPDX-License-Identifier: BSD-2-Clause */
/* The daemons of this host, found by their control sockets, and what they answer. */
#ifndef XBD_CONTROL_QUERY_DAEMONS_H
#define XBD_CONTROL_QUERY_DAEMONS_H

#include "control/cluster.h"
#include "engine/health/status.h"

/*
 * Send a request to one daemon. *reply is a new reference, or NULL on failure: then the result is
 * that of admin_request(), or -ENAMETOOLONG, with cl->why.
 */
int daemon_request(struct cluster *cl, const char *kind, const char *name, const json_t *req,
		   json_t **reply);
/* The same for a command without arguments. */
int daemon_call(struct cluster *cl, const char *kind, const char *name, const char *cmd,
		json_t **reply);
/* The same for the status of an export; status_free() follows. */
int export_query(struct cluster *cl, const char *volume, struct daemon_status **out);

/* All daemons and standbys, without a request; reports_free() follows. */
int daemons_list(struct reports *out, const char *run_dir);
/*
 * Send `cmd` to every daemon, or to those called `name` unless that is NULL. The reports are sorted
 * by kind and name; reports_free() follows. Fails only if run_dir exists and cannot be read.
 */
int daemons_query(struct reports *out, const char *run_dir, const char *name, const char *cmd);
/* Fills daemons->absent. config: the configuration file; NULL = the default. */
void daemons_find_absent(struct reports *daemons, const char *config);
/* The same for "status" and one other request, all in parallel and within timeout_ms. */
int daemons_query_all(struct reports *l, const char *run_dir, const char *name,
		      const char *const *cmds, unsigned ncmds, unsigned timeout_ms);

/* Sends a request to every export of this host, and ignores the replies. */
void exports_tell(const char *run_dir, const json_t *req);

/* There are some, and this user may ask none of them: nothing is known of how they are. */
bool daemons_are_denied(const struct reports *daemons);

/* Name of the i-th daemon that has a control socket; false = there are not so many. */
bool daemons_name(const char *run_dir, unsigned i, char name[XBD_NAME_MAX + 1]);

/* Members that may be missing: 0 and false then. */
long long daemon_number(const json_t *o, const char *key);
bool daemon_true(const json_t *o, const char *key);

#endif
