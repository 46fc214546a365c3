/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Disks that an administrator declares lost. They do not know it, and may return as a majority of
 * an old record. So the volume gets a new generation first: see proto/replication.md.
 */
#ifndef XBD_CLUSTER_LOST_H
#define XBD_CLUSTER_LOST_H

#include "cluster/copies.h"

uint64_t lost_next_generation(const struct copies *copies);
/* Reopens the metadata. If that cannot be reached or written, this is only a note. */
int lost_store_generation(struct cluster *cl, const struct meta_volume *v, uint64_t gen);
/* The epoch after which a shard is to be opened without the disks in `slots`; 0 = any. */
uint32_t lost_choose_epoch(const struct copies *copies, uint32_t shard, uint8_t slots,
			   uint64_t gen);

#endif
