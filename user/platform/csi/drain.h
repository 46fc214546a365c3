/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Makes "kubectl drain" wait for redundancy. Sans-I/O. Each server has a guard: an idle pod that is
 * ready while the server's stores and etcd member work and are in sync. The guards' disruption
 * budget permits one to be missing or not ready, so Kubernetes itself serializes the drains.
 */
#ifndef XBD_CSI_DRAIN_H
#define XBD_CSI_DRAIN_H

#include <jansson.h>

#include "platform/csi/names.h"

#define GUARD_LABEL DRIVER_NAME "/guard"   /* of the nodes on which a guard may start */
#define GUARD_GATE  DRIVER_NAME "/in-sync" /* the guards' readiness gate */

struct drain_input {
	const json_t *status;	      /* of "xbd status" */
	const json_t *placement;      /* of "xbd node list"; NULL = all stores have replicas */
	const json_t *nodes, *guards; /* lists of Kubernetes */
};

struct drain_verdict {
	bool is_server; /* it counts in the budget */
	bool wants_guard;
	const char *store; /* one of its storage nodes; NULL = none */
	char problem[256]; /* why its guard is not ready; "" = none */
};

struct drain_verdict drain_judge(const struct drain_input *in, const json_t *node);
/*
 * Why this host cannot be a controller, or NULL. Its verdicts would then be about itself, and it
 * could create no volume.
 */
const char *drain_find_own_problem(const json_t *status);
/* False for a pod that is being deleted. */
bool drain_is_guard_of(const json_t *pod, const json_t *node);

#endif
