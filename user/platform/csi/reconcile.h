/* SPDX-License-Identifier: BSD-2-Clause */
/* Carries out the decisions of claims.h: Kubernetes is the truth about attachments and claims. */
#ifndef XBD_CSI_RECONCILE_H
#define XBD_CSI_RECONCILE_H

#include <jansson.h>

#include "platform/csi/call.h"

/*
 * Corrects the hosts and the label of each volume, and reports its faults to its claim. `status` is
 * the result of "xbd status". *posted starts as NULL, and remembers the events of earlier calls.
 */
int reconcile_all(struct call *c, const json_t *status, json_t **posted);

/*
 * Only the hosts of one volume, which `info` from volume_get() then has too. Without Kubernetes'
 * reply, nothing changes. keeps_users: as is_in_use of claims_choose_hosts(), if it has an owner.
 */
void reconcile_volume(const struct call *c, const char *id, json_t *info, bool keeps_users);

#endif
