/* SPDX-License-Identifier: BSD-2-Clause */
/* Finds the encrypted volumes that no key file of this host opens, for the agent's report. */
#ifndef XBD_MEMBERS_KEYLESS_H
#define XBD_MEMBERS_KEYLESS_H

#include "control/cluster.h"

/* Starts zeroed. */
struct keyless {
	struct meta_volumes volumes;
	uint64_t revision; /* the version of its record at that listing */
	int64_t list_ms;   /* when to look at that again */
	json_t *trials;	   /* by UUID: {"lacks", "again_ms"} */
};

/* Adds the field "keyless", unless a command supplies the keys. Takes about a second at most. */
void keyless_report(struct keyless *k, struct cluster *cl, json_t *report);

#endif
