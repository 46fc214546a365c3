/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Acknowledgements of writes. A write is complete when enough replicas whose votes count have it on
 * their disks; then the client gets its reply. The write stays in flight for the other replicas,
 * but not for long: after co_config.lag_ms they are left out, and get the region by repair.
 */
#ifndef XBD_CO_ACK_H
#define XBD_CO_ACK_H

#include "engine/coordinator/state/state.h"

/* An ACK message has come, in time or late. If its write has ended, it is only counted (dups). */
void co_ack_receive(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);
/* Take the acknowledgements that a BPF program has noted in shared memory (ackagg.h). True = the
 * operation has ended, and op is not valid any more. */
bool co_ack_take_noted(struct co_op *op);
/* Complete writes that had enough acknowledgements, but waited for an older write to end. */
void co_ack_complete_held(struct co_shard *sh);
/* A lease was renewed. In in-sync mode writes may have waited for the leases of a majority. */
void co_ack_note_lease(struct co_shard *sh);

/* A replica does not answer any more, or its disk has failed. Complete writes wait for it no
 * longer. Others are sent to replicas that they were not sent to, if they need another vote now. */
void co_ack_stop_waiting_for(struct co_shard *sh, uint8_t slot);

#endif
