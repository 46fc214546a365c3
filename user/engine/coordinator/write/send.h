/* SPDX-License-Identifier: BSD-2-Clause */
/* The messages of a write: its blocks, and questions what a replica has of it. */
#ifndef XBD_CO_SEND_H
#define XBD_CO_SEND_H

#include "engine/coordinator/state/state.h"

/* blocks: a bit each; 0 for TRIM and ZERO. */
void co_send_blocks(struct co_op *op, uint8_t slots, uint32_t blocks);
/* In place of the blocks, if the replica was sent them before it went away. */
void co_send_question(struct co_op *op, uint8_t slot);
/* Its acknowledgement is late: maybe it was lost. */
void co_send_again(struct co_op *op, uint8_t slot);
/* Send the write to this slot too. Only its next answer counts, whatever came before. */
void co_send_also(struct co_op *op, uint8_t slot);

#endif
