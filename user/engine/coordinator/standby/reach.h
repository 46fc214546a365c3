/* SPDX-License-Identifier: BSD-2-Clause */
/* Whether this host reaches enough nodes to serve the volume. Owners and standbys use one rule. */
#ifndef XBD_CO_REACH_H
#define XBD_CO_REACH_H

#include "engine/coordinator/state/state.h"

static inline bool co_is_majority(uint8_t slots, uint8_t of)
{
	return 2 * count_bits(slots & of) > count_bits(of);
}

/* Are `slots` a majority of the shard's members, as far as this host knows them? */
bool co_reach_is_majority(const struct co_shard *sh, uint8_t slots);
/* Do these nodes (bits) hold a majority of each shard from index `first` on? */
bool co_reach_all_shards(const struct co *co, uint32_t first, uint64_t nodes);
/* Nodes (bits) that report a hung or failed disk. */
uint64_t co_reach_bad_disks(const struct co *co);
/* For a standby: polls the nodes that the first shard lacks. nodes: those that reply. */
void co_reach_probe(struct co *co, uint64_t nodes);
void co_reach_receive_state(struct co_shard *sh, const struct xbd_msg *m);

#endif
