/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Invariants of proto/replication.md, by their numbers, checked when something becomes durable or
 * is promised to a client. What is true is read off the disks; of a coordinator only what it
 * believes is looked at (coordinators.c).
 */
#ifndef SIM_INVARIANTS_H
#define SIM_INVARIANTS_H

#include "mstore.h"

void invariants_init(struct sim *s);
/* Before this state takes the place of the one on the disk. 1, 2, 4, 7, 12 */
void invariants_state(struct mdisk *d, unsigned shard, const struct xbd_state *st);
/* A write (1) or a repair (18) of a block takes effect. */
void invariants_write(const struct mdisk *d, unsigned shard, uint32_t block, uint64_t ver);
void invariants_repair(const struct mdisk *d, unsigned shard, uint32_t block, uint64_t ver);
/* A coordinator begins to serve. 8 */
void invariants_serving(struct sim *s, unsigned shard, uint32_t epoch);
/* A write was completed. 5 */
void invariants_complete(struct sim *s, unsigned shard, uint32_t block, uint32_t count,
			 uint64_t ver);
/* The last write of the block that was completed, if that was in this epoch; else 0. */
uint64_t invariants_last_write(const struct sim *s, unsigned shard, uint32_t block, uint32_t epoch);

/* The disk with the store that a record calls so; NULL = it is gone, or not what it was. */
const struct mdisk *invariants_find(const struct sim *s, unsigned shard,
				    const struct xbd_uuid *name);
/* This version or a newer one is there; or nobody can say, after a crash. */
bool invariants_holds(const struct mdisk *d, unsigned shard, uint32_t block, uint64_t ver);

/* coordinators.c: what coordinators believe (13), and that their queues are bounded. */
void coordinators_check(struct sim *s);
/* A node answers PROMISE with this message: no older owner may still count on its lease. */
void coordinators_check_promise(const struct host *node, const struct xbd_send *promised);
/* No store needs to hold the last complete write of the block. */
void invariants_forget_write(struct sim *s, unsigned shard, uint32_t block);

#endif
