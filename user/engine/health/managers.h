/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Whether a managed cluster has a manager that heals it, and a notifier that watches it. One survey
 * cannot distinguish their restart from their loss, so the agents time the gap. Pure.
 */
#ifndef XBD_HEALTH_MANAGERS_H
#define XBD_HEALTH_MANAGERS_H

#include <stdint.h>

#include "engine/health/hosts.h"

#define MANAGERS_GAP_MS 30000 /* far more than a restart or a failover takes */

/* An agent's state. Starts zeroed. */
struct manager_gaps {
	int64_t manager_ms, notifier_ms; /* since when its lock is missing; 0 = it is not */
};

/* locks: from claims_load(); NULL = that has failed, so managers cannot run either. */
void managers_observe(struct manager_gaps *g, json_t *locks, int64_t now_ms);
/* Adds "missing" to an agent's report, if a gap is too long. */
void managers_report(const struct manager_gaps *g, json_t *report, int64_t now_ms);
/* A finding needs both: a report of a long gap, and a lock that is still missing. */
void diagnose_managers(struct findings *l, const struct host_views *hosts, json_t *locks);

#endif
