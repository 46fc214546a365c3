/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Disks that an administrator declares lost. They do not know it, and may return as a majority of
 * an old record. So the volume gets a new generation first: see proto/replication.md.
 */
#ifndef XBD_CLUSTER_LOST_H
#define XBD_CLUSTER_LOST_H

#include "cluster/copies.h"

/* Sets *gen to the volume's next generation and stores it in the metadata, which is reopened.
 * If no server of the metadata answers, that is only a note. */
int lost_raise_generation(struct cluster *cl, const struct copies *copies, uint64_t *gen);
/* The epoch after which a shard is to be opened without the disks in `slots`; 0 = any. */
uint32_t lost_choose_epoch(const struct copies *copies, uint32_t shard, uint8_t slots);

#endif
