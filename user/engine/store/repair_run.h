/* SPDX-License-Identifier: BSD-2-Clause */
/* The blocks of a STORE_REPAIR that carries a run. */
#ifndef XBD_STORE_REPAIR_RUN_H
#define XBD_STORE_REPAIR_RUN_H

#include "engine/store/store.h"

static inline bool store_op_is_run(const struct store_op *op)
{
	return op->kind == STORE_REPAIR && op->count > 1;
}

/* The REPAIR of block i alone. Any other operation is returned as it is. */
static inline struct store_op store_op_of_block(const struct store_op *op, uint32_t i)
{
	struct store_op one = *op;

	if (!store_op_is_run(op))
		return one;
	one.count = 1;
	one.block += i;
	one.ver = op->run[i].ver;
	one.expect = op->run[i].expect;
	one.buf += (size_t)i * XBD_BLOCK_SIZE;
	one.crc += i;
	return one;
}

#endif
