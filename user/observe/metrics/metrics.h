/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What the daemons of a host answer, as metrics for Prometheus.
 *
 *   tables     names and texts of all counters, from the tables of the parts that count
 *   family     the text format
 *   counters   what daemons count, and how long operations take
 *   state      each daemon's health, space, replicas, datapath
 *   cluster    the overall health, findings, etcd, the manager, mirrors
 *   hosts      the hosts of a managed cluster
 *   http       requests and answers, as bytes
 *   server     sockets, and the time limits of both sides
 *
 * Volumes have the label `volume`, storage nodes `node`; what an export says of a node has both.
 */
#ifndef XBD_METRICS_H
#define XBD_METRICS_H

#include <stdio.h>

#include "observe/survey/survey.h"

#define METRICS_PORT   7117  /* TCP */
#define METRICS_ASK_MS 2000u /* a daemon that does not answer for so long is left out */

/* Fills s->daemons. -EACCES: this user may query none of them. */
int metrics_query_daemons(struct survey *s);

/*
 * s: after metrics_query_daemons() and survey_all(). status: the output of "xbd status --json",
 * which is the source of the health, the findings and all that is not about a daemon of this host.
 * A part that it lacks has no samples. Pure.
 */
void metrics_print(FILE *f, const struct survey *s, const json_t *status);

/* The last status of a server. */
struct status_copy {
	json_t *status;	   /* NULL = there is none yet */
	const char *error; /* why the last attempt has failed, or NULL */
	int64_t age_ms;
};

/* Without a valid copy, it prints this host's own findings. s: as above, with is_local. */
void metrics_print_copy(FILE *f, struct survey *s, const struct status_copy *copy);

#endif
