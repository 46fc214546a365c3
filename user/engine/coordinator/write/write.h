/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Writes, trims and zeroes. In the order of a write:
 *
 *	write.c     what stands in its way; its version; which replicas get it; timers
 *	space.c     whether the stores have room for it
 *	flow.c      what of it is still to be sent, and what is on its way
 *	schedule.c  what leaves now
 *	ackagg.c    acknowledgements that a BPF program notes in shared memory
 *	send.c      the messages
 *	ack.c       acknowledgements, and what they complete
 *	inflight.c  the list of writes until all replicas have them, or are left out
 */
#ifndef XBD_CO_WRITE_H
#define XBD_CO_WRITE_H

#include "engine/coordinator/state/state.h"

/*
 * Start an operation that was blocked. Returns the blocks (bit per block) that have to be looked at
 * first, by co_read_before_write(); 0 = it is sent, waits, or has ended.
 */
uint32_t co_write_start(struct co_op *op);
/* Send it: nothing stands in its way, and its buffer holds whole blocks. */
void co_write_issue(struct co_op *op);

/* The shard serves: writes may start. */
void co_write_begin_epoch(struct co_shard *sh);
/* The replica is back, or its vote counts from now on: send it the writes that are not complete. */
void co_write_use_replica(struct co_shard *sh, uint8_t slot);
/* Send the write of this version to these slots too, if it is not complete. Returns the slots that
 * it was sent to. */
uint8_t co_write_send_also(struct co_shard *sh, uint64_t version, uint8_t slots);

/* Few operations are free: a tick of any shard may free some. */
static inline bool co_write_is_under_pressure(const struct co *co)
{
	return co->operations.used > co->cfg.ops_max - co->cfg.ops_max / 8;
}

void co_write_tick(struct co_shard *sh);

static inline uint64_t co_write_deadline(const struct co_shard *sh)
{
	return sh->phase == CO_SERVING ? sh->writes.timers_at : UINT64_MAX;
}

#endif
