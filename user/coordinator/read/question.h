/* SPDX-License-Identifier: BSD-2-Clause */
/* The requests of a read: READ for data, LIST or REGIONS for what blocks hold. */
#ifndef XBD_CO_QUESTION_H
#define XBD_CO_QUESTION_H

#include "coordinator/read/answer.h"

static inline bool co_question_is_for_data(const struct co_op *op)
{
	return op->kind != CO_EXTENTS && !co_answer_is_list(op);
}

/* Asks op->read.from for as much as the windows allow; the read waits in the queue for the rest.
 * False = nothing was sent. */
bool co_question_send(struct co_op *op);

#endif
