/* SPDX-License-Identifier: BSD-2-Clause */
/* The daemons of this host, found by their control sockets, and what they answer. */
#ifndef XBD_CLUSTER_DAEMONS_H
#define XBD_CLUSTER_DAEMONS_H

#include <jansson.h>
#include <stdbool.h>

#include "cluster/cluster.h"

/*
 * Send a request to one daemon. *reply is a new reference, or NULL on failure: then the result is
 * that of admin_request(), or -ENAMETOOLONG, with cl->why.
 */
int daemon_request(struct cluster *cl, const char *kind, const char *name, const json_t *req,
		   json_t **reply);
/* The same for a command without arguments. */
int daemon_call(struct cluster *cl, const char *kind, const char *name, const char *cmd,
		json_t **reply);

/*
 * Ask every daemon, or those called `name` if that is not NULL. Returns an array, sorted by kind
 * and name, of {"kind","name","answer":{...}} or {"kind","name","error":"text"}; never NULL. A run
 * directory that does not exist holds no daemons; one that cannot be read is put into *problem
 * (text for the user, static or NULL).
 */
json_t *daemons_ask(const char *run_dir, const char *cmd, const char *name, const char **problem);

/*
 * The same for several questions, ended by NULL: each answer stands under its question, {"kind",
 * "name","status":{...},"stats":{...}}, and "error" beside them if one is missing. All daemons are
 * asked at the same time, and what has not answered after timeout_ms is not waited for.
 */
json_t *daemons_ask_all(const char *run_dir, const char *const *cmds, const char *name,
			unsigned timeout_ms, const char **problem);

/*
 * Send a request to every export of this host. Returns how many of them have acted on it, that is
 * answered "used": true; an export of an older version may not know the request, which counts in
 * *older.
 */
unsigned exports_tell(const char *run_dir, const json_t *req, unsigned *older);

/* There are some, and this user may ask none of them: nothing is known of how they are. */
bool daemons_are_denied(const json_t *daemons);

/* Name of the i-th daemon that has a control socket; false = there are not so many. */
bool daemons_name(const char *run_dir, unsigned i, char name[XBD_NAME_MAX + 1]);

/* Members that may be missing: "" and 0 then. */
const char *daemon_text(const json_t *o, const char *key);
long long daemon_number(const json_t *o, const char *key);
bool daemon_true(const json_t *o, const char *key);

#endif
