/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Acknowledgement aggregation: a BPF program notes acknowledgements in a table in shared memory,
 * and passes on only the one that makes the quorum (proto/ackagg.h). A write is not in the table if
 * its place there is taken, or if too few of the replicas that it is sent to have a vote: then each
 * of its acknowledgements comes as a message.
 */
#ifndef XBD_CO_ACKAGG_H
#define XBD_CO_ACKAGG_H

#include "engine/coordinator/state/state.h"

/* Put the write into the table, before it is sent. */
void co_ackagg_open(struct co_op *op);
void co_ackagg_close(struct co_op *op);
/* Record one that may have bypassed the program, so that the program knows which one completes the
 * quorum. Call co_ackagg_take() afterwards: it may have dropped that one already. */
static inline void co_ackagg_note(struct co_op *op, uint8_t slot, bool voter)
{
	uint16_t bits = (uint16_t)((voter ? 1u | 1u << XBD_ACKAGG_VOTE_SHIFT : 1u) << slot);
	struct xbd_ackagg_op *shared = op->write.aggregate;

	if (shared && ~__atomic_load_n(&shared->word, __ATOMIC_RELAXED) & bits)
		__atomic_fetch_or(&shared->word, bits, __ATOMIC_ACQ_REL);
}

/* Acknowledgements since the last call, as a mask like that of proto/ackagg.h. */
uint16_t co_ackagg_take(struct co_op *op);
/* Ignore what is noted of this slot so far: the replica is asked again. */
void co_ackagg_skip(struct co_op *op, uint8_t slot);

#endif
