/* SPDX-License-Identifier: BSD-2-Clause */
/* The replicas that hold the current version, and requests to them. core/reads.h chooses one. */
#ifndef XBD_CO_SOURCE_H
#define XBD_CO_SOURCE_H

#include "engine/coordinator/read/answer.h"
#include "engine/coordinator/state/operation.h"
#include "engine/coordinator/state/state.h"

/* Slots that could be asked. */
uint8_t co_source_candidates(const struct co_op *op, const struct co_overlap *o);
/* Sends an extra read, to measure the slot. */
void co_source_probe(const struct co_op *op, uint8_t slot);

static inline bool co_question_is_for_data(const struct co_op *op)
{
	return op->kind != CO_EXTENTS && !co_answer_is_list(op);
}

/* Asks op->read.from for as much as the windows allow; the read waits in the queue for the rest.
 * False = nothing was sent. */
bool co_question_send(struct co_op *op);

#endif
