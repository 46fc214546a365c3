/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Reads, from one replica known to be current for all blocks asked (source.c). What comes back is
 * checked (data.c, extents.c); the client is answered only while a majority of leases is valid.
 * Writes that cover blocks in part read these by the same code.
 */
#ifndef XBD_CO_READ_H
#define XBD_CO_READ_H

#include "engine/coordinator/state/state.h"

void co_read_start(struct co_op *op);
/* Ask about the blocks of a write (bit per block) that co_write_start() has returned. */
void co_read_before_write(struct co_op *op, uint32_t todo);

/* Answers. False = it is not about a read. */
void co_read_receive_data(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);
/* The blocks of a direct read were taken. */
void co_read_use_direct(struct co_op *op, uint64_t stamp);
void co_read_receive_list(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);
bool co_read_receive_regions(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);

/* The replica does not answer any more: its reads go to others with the next tick. */
void co_read_stop_waiting_for(struct co_shard *sh, uint8_t slot);
/* There are leases again: answers that waited for them are used with the next tick. */
void co_read_use_leases(struct co_shard *sh);
/* Reads of this shard start over in the next epoch. */
void co_read_end_epoch(struct co_shard *sh);
/* Operations continue with what the base has answered. */
void co_read_use_base(struct co *co);
/* The base is gone: operations that still need it start over. */
void co_read_forget_base(struct co *co);
void co_read_tick(struct co *co);
/* Reads that waited for a congestion window go on. */
void co_read_serve_queue(struct co *co);

static inline uint64_t co_read_deadline(const struct co *co)
{
	return list_is_empty(&co->reads.list) ? UINT64_MAX : co->reads.timers_at;
}

#endif
