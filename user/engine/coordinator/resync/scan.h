/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Scans find the regions in which a replica may differ: a replica is asked which of its regions
 * have changed since a version, and these are marked as dirty. For a voter only the voter is asked.
 * For a learner two are: the learner, which may have too much, and a synced replica, which knows
 * what the learner lacks.
 */
#ifndef XBD_CO_SCAN_H
#define XBD_CO_SCAN_H

#include "engine/coordinator/state/state.h"

void co_scan_clear(struct co_replica *r);
/* All that has changed on a voter after version `since` is marked on all voters. */
void co_scan_voter(struct co_shard *sh, uint8_t slot, uint8_t voters, uint64_t since);
/* since: the last version up to which the learner and the voters are equal. */
void co_scan_learner(struct co_shard *sh, uint8_t slot, uint64_t since);
bool co_scan_is_done(const struct co_shard *sh, uint8_t slot);
void co_scan_receive(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);
void co_scan_tick(struct co_shard *sh);
uint64_t co_scan_deadline(const struct co_shard *sh);
/* If blocks are lost, the regions with damage are searched on this store, which has left. */
void co_scan_former(struct co_shard *sh, uint8_t slot);

#endif
