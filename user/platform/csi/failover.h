/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Decides which pods and volumes are taken from a dead node. Sans-I/O. A wrong decision costs a
 * restart but no data, because the next node fences the old one when it opens a volume.
 */
#ifndef XBD_CSI_FAILOVER_H
#define XBD_CSI_FAILOVER_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#define FAILOVER_SILENCE_MS 20000 /* outlasts the restart of an export or of the stores */
#define FAILOVER_REASON	    "DeletionByXbdFailover" /* of the pod's condition DisruptionTarget */

struct failover_input {
	const json_t *node;
	const json_t *silent; /* from failover_track() */
	int64_t now_ms;
	const json_t *pods, *volumes, *classes; /* lists of Kubernetes; the pods are the node's */
};

/*
 * A new object that maps each volume without a live owner to the time since which that has been so
 * in every result of "xbd status". `before` is the previous such object, or NULL.
 */
json_t *failover_track(const json_t *before, const json_t *status, int64_t now_ms);
/* Can there be anything to do? Needs none of the lists. */
bool failover_is_due(const struct failover_input *in);
/* New arrays: the pods to end and delete, and what remains of the node's status.volumesInUse. */
json_t *failover_list_pods(const struct failover_input *in);
json_t *failover_list_in_use(const struct failover_input *in);
/* Only a finalizer keeps the pod. */
bool failover_has_deleted(const json_t *pod);

#endif
