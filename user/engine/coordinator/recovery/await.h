/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The stores for which an opening waits although it has a quorum. A slow member is a member: left
 * out, it would not vote for the writes that it holds, and the record would not count it. After a
 * crash of others, an absent one may have the only copy of a write: no timeout ends that wait.
 */
#ifndef XBD_CO_AWAIT_H
#define XBD_CO_AWAIT_H

#include "engine/coordinator/state/state.h"

/* CO_OPENING, with a majority: should it wait for more promises? */
bool co_awaits_promises(const struct co_shard *sh);
/* CO_RESOLVING: should it wait for a store to be synced, so that the record can count it? */
bool co_awaits_syncs(const struct co_shard *sh);
/* Before these, and after a change of phase. Probes late nodes, to tell slow from dead ones. */
void co_await_tick(struct co_shard *sh);
uint64_t co_await_deadline(const struct co_shard *sh);

void co_await_note_stale(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);
void co_await_note_restart(struct co_shard *sh, uint8_t slot);
void co_await_note_served(struct co_shard *sh);

#endif
