/* SPDX-License-Identifier: BSD-2-Clause */
/* Collects what the agent reports about its host: see proto/members.md. Needs no metadata. */
#ifndef XBD_MEMBERS_FACTS_H
#define XBD_MEMBERS_FACTS_H

#include "ops/members/site.h"

#define SITE_DISKS "/var/lib/xbd/disks.json" /* a dead disk cannot tell its serial number */

/* What is kept between two calls. Starts zeroed. */
struct facts {
	json_t *daemons; /* the part of the report that needs queries */
	json_t *sockets; /* the control sockets that were served then */
	json_t *failed;	 /* for relay_encode() */
	int64_t daemons_ms;
	int64_t problem_ms;    /* since when the agent has one; 0 = it has none */
	int64_t no_service_ms; /* since when the export service is missing; 0 = it is not */
	bool has_backups;      /* set by the caller: this host runs schedules */
	int64_t etcd_ctime;
	char etcd_version[32];
};

/* A new report. Takes a few seconds at most, whatever hangs. */
json_t *facts_collect(struct site *s, struct facts *f);

#endif
