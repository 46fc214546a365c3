/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Read requests and their congestion control: blocks are requested in bursts, limited by the window
 * of their node and one window for all nodes, whose answers meet at this host's switch port.
 */
#ifndef XBD_CO_READ_WINDOW_H
#define XBD_CO_READ_WINDOW_H

#include "coordinator/read/answer.h"

/* Those of the slots that may be asked for data now. */
uint8_t co_window_open_slots(const struct co_op *op, uint8_t slots);
/* Is the window for all nodes full? */
bool co_window_is_full(const struct co *co);
/* The read waits in co->read_queue: at its end, or at its front if it has had its turn. */
void co_window_wait(struct co_op *op, bool front);
void co_window_stop_waiting(struct co_op *op);

/* A DATA with this stamp was taken. */
void co_window_note_data(struct co_op *op, uint64_t stamp);
/* Are answers to older requests still arriving, so that this one may only be queued? */
bool co_window_may_be_queued(const struct co_op *op, uint64_t within_ns);
/* The read moves to another node. That may hide a loss, so it counts as one for this node. */
void co_window_note_hedge(const struct co_op *op);
/* The blocks in flight are requested again. Whether they were lost, the answer will show. */
void co_window_note_timeout(struct co_op *op);
/* The blocks in flight are not expected any more. */
void co_window_forget(struct co_op *op);

static inline bool co_question_is_for_data(const struct co_op *op)
{
	return op->kind != CO_EXTENTS && !co_answer_is_list(op);
}

/* Asks op->read.from for as much as the windows allow; the read waits in the queue for the rest.
 * False = nothing was sent. */
bool co_question_send(struct co_op *op);

#endif
