/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The workers of this host: exports of several volumes, found by RUN_DIR/worker-NAME.sock.
 *
 * {"cmd":"status","volume"?} gives {"name","pid","volumes":[{"volume","state","reason"?,"uri"?}]}.
 * {"cmd":"add","volume","wait","standby","take_over","read_only"} and {"cmd":"remove","volume"}
 * only begin the change. They give {}, or {"refused":TEXT,"errno":N}.
 */
#ifndef XBD_CONTROL_QUERY_WORKERS_H
#define XBD_CONTROL_QUERY_WORKERS_H

#include <jansson.h>

#include "control/cluster.h"
#include "engine/health/status.h"

/* *out: an array of each status, or of {"name","error"} for a worker that does not reply. */
int workers_list(struct cluster *cl, json_t **out);
/* The entry of the volume in a status, or NULL. */
json_t *workers_find_volume(const json_t *status, const char *volume);
/* Sends "add" or "remove", and releases the request. */
int workers_change(struct cluster *cl, const char *worker, json_t *req);
/*
 * Waits while the volume is in `state`. *out: its entry then, or NULL if the volume or its worker
 * has gone. After -ETIMEDOUT, cl->why says so.
 */
int workers_await(struct cluster *cl, const char *worker, const char *volume, const char *state,
		  struct deadline *d, json_t **out);

/* By a reply to "stats": is this section the same for several volumes of a worker? */
bool daemon_shares_counters(const struct report *r, const char *section);
/* The first of `all` that has the same counters in this section; maybe r itself. */
const struct report *daemons_find_sharer(const struct reports *all, const struct report *r,
					 const char *section);

#endif
