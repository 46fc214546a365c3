/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Commands take turns at a volume's owner, and each turn may have to open the volume or go through
 * etcd. So a clone that has to wait says so in its INTENT_PINS, and the command whose turn it is
 * pins all those clones at once.
 */
#ifndef XBD_CLUSTER_PIN_QUEUE_H
#define XBD_CLUSTER_PIN_QUEUE_H

#include "cluster/step.h"

/* The caller holds the clone's edit claim, and has recorded its intent. */
int pin_queue_pin(struct stepper *r, const struct meta_volume *parent,
		  const struct xbd_uuid *snapshot, const struct meta_volume *clone);

#endif
