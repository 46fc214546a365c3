/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What the daemons of a host answer, as metrics for Prometheus.
 *
 *   tables     names and texts of all counters, from the tables of the parts that count
 *   family     the text format
 *   counters   what daemons count, and how long operations take
 *   state      health, findings, space, replicas, datapath
 *   http       requests and answers, as bytes
 *   server     sockets, and the time limits of both sides
 *
 * Volumes have the label `volume`, storage nodes `node`; what an export says of a node has both.
 */
#ifndef XBD_METRICS_H
#define XBD_METRICS_H

#include <stdio.h>

#include "health/status.h"

#define METRICS_PORT   7117  /* TCP */
#define METRICS_ASK_MS 2000u /* a daemon that does not answer for so long is left out */

/* daemons: as daemons_query_all() returns them for "status" and "stats". Pure. */
void metrics_print(FILE *f, const struct reports *daemons);
/* Ask the daemons that have sockets in run_dir, and print. -EACCES: this user may ask none of them.
 */
int metrics_collect(FILE *f, const char *run_dir, const char *config);

#endif
