/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Opening a shard: promise -> resolve -> sync -> accept -> serve (proto/replication.md, "Opening a
 * shard").
 *
 *	recovery.c  the phases of an opening; answers to control messages
 *	epoch.c     a new epoch begins, all starts over; restarted nodes
 *	promise.c   what the replicas say of themselves
 *	resolve.c   which of them decide what the volume holds, and which learn
 *	control.c   what each replica is told next
 *	record.c    the record of the members; members.c, move.c: when these change
 *	starts.c    stores that were replaced by older copies of themselves
 */
#ifndef XBD_CO_RECOVERY_H
#define XBD_CO_RECOVERY_H

#include "engine/coordinator/state/state.h"

/* CREATED, JOINED, SYNCED, ACCEPTED, RETIRED. */
void co_recovery_receive(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);
void co_recovery_tick(struct co_shard *sh);
uint64_t co_recovery_deadline(const struct co_shard *sh);
/* The shard serves, the tick would do nothing, and there is no deadline. */
bool co_recovery_is_idle(const struct co_shard *sh);

#endif
