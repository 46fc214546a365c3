/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What comes back to a read, a question about extents or about the blocks of a write. Data is taken
 * only if its checksum fits and its version is the current one.
 */
#ifndef XBD_CO_ANSWER_H
#define XBD_CO_ANSWER_H

#include <string.h>

#include "engine/coordinator/state/state.h"

#define CO_HOLE (CO_MAP_ZERO | CO_MAP_HOLE)

enum co_read_answer {
	READ_TAKEN,	/* the answer is complete when op->read.todo is 0 */
	READ_USELESS,	/* ask another replica */
	READ_TOO_EARLY, /* a write is changing these blocks: ask when it has ended */
};

/* Where block `idx` of the operation is read to. */
uint8_t *co_answer_place(const struct co_op *op, uint32_t idx);
/* The replica that was asked has damaged copies of these blocks (bits) of the operation. */
void co_answer_note_damage(struct co_op *op, uint32_t blocks, uint64_t version);
/* Is one of the blocks still to come damaged on each of these slots? */
bool co_answer_is_damaged(const struct co_op *op, uint8_t slots);
/* Blocks with their data. */
enum co_read_answer co_answer_take_data(struct co_op *op, const struct xbd_msg *m);
/* The same from a direct read. False: the node has to answer for the rest. */
bool co_answer_take_direct(struct co_op *op, const struct xbd_send *data);
/* Versions of a region's blocks. *grows: one of the operation's blocks holds no data yet or
 * belongs to a snapshot, so that writing it takes space. */
enum co_read_answer co_answer_take_list(struct co_op *op, const struct xbd_msg *m, bool *grows);
/* Regions with data. */
enum co_read_answer co_answer_take_extents(struct co_op *op, const struct xbd_msg *m);
/* Merges the base's n runs into those of the operation. `hides`: it may replace data. */
void co_answer_add_base(struct co_op *op, const struct co_run *base, uint32_t n, bool hides);
/* Which of the slots `able` can be asked for extents. Those that have missed no TRIM or ZERO come
 * first: only they can tell that a region is full of data. */
uint8_t co_answer_choose_exact(struct co_op *op, uint8_t able);

/* Does the operation ask only whether its blocks hold data? */
static inline bool co_answer_is_list(const struct co_op *op)
{
	return op->kind == CO_MAP || op->write.space == SPACE_ASKED ||
	       (op->kind == CO_WRITE && op->req->step == REQ_FLATTENS);
}

/* Ciphertext never is. */
static inline bool co_is_zero_block(const uint8_t *data)
{
	return !data[0] && !memcmp(data, data + 1, XBD_BLOCK_SIZE - 1);
}

#endif
