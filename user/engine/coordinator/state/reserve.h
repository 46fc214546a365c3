/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Background copying (flattening, a receive, resync, filling history) leaves the space that each
 * store reserves for clients. Between two reports a shard takes only a part of the rest, because
 * other shards and volumes copy too.
 *
 * The calls that take space return 0; -EAGAIN: wait for the next LEASED; or -ENOSPC: pause.
 */
#ifndef XBD_CO_RESERVE_H
#define XBD_CO_RESERVE_H

#include "engine/coordinator/state/state.h"

void co_reserve_note_answer(struct co_shard *sh, uint8_t slot, const struct xbd_hdr *leased);
/* For a write to all replicas. 0 bytes never wait. */
int co_reserve_take(struct co_shard *sh, uint64_t bytes);
/* For new blocks of one replica: live ones, or those of snapshots. */
int co_reserve_take_to_heal(struct co_shard *sh, uint8_t slot, uint64_t bytes, bool is_live);
/* For a write that may turn out to need no space. False: wait for the next LEASED. */
bool co_reserve_take_ahead(struct co_shard *sh, uint64_t bytes);
bool co_reserve_has_paused(const struct co_shard *sh, uint8_t slot);

#endif
