/* SPDX-License-Identifier: BSD-2-Clause */
#include "coordinator/read/question.h"

#include "base/bits.h"
#include "coordinator/read/window.h"
#include "coordinator/state/effects.h"

static void send_runs(struct co_op *op, struct xbd_send *s, uint64_t blocks)
{
	while (blocks) {
		uint64_t run = take_bit_range(&blocks);

		s->block = op->block + first_bit(run);
		s->count = (uint16_t)count_bits(run);
		co_send_to(op->sh, bit8(op->read.from), s);
	}
}

static bool request_data(struct co_op *op, struct xbd_send *s)
{
	struct co_op_read *r = &op->read;
	uint32_t blocks = 0, burst;

	while ((burst = co_window_take(op)))
		blocks |= burst;
	send_runs(op, s, blocks);
	r->in_bursts |= blocks != r->todo;
	if (r->todo & ~r->asked)
		co_window_wait(op, true);
	else
		co_window_stop_waiting(op);
	return blocks;
}

bool co_question_send(struct co_op *op)
{
	struct xbd_send s = {
		.type = XBD_T_READ,
		.sender = XBD_SLOT_NONE,
		.shard = op->sh->id,
		.ver = op->read.request_number,
		.stamp = op->sh->co->now & XBD_STAMP_MASK,
	};

	if (co_question_is_for_data(op))
		return request_data(op, &s);
	if (op->kind == CO_EXTENTS) {
		s.type = XBD_T_REGIONS;
		s.block = op->block / XBD_REGION_BLOCKS;
		s.commit = XBD_REGIONS_DATA;
	} else {
		s.type = XBD_T_LIST;
		s.block = op->block / XBD_REGION_BLOCKS * XBD_REGION_BLOCKS;
		s.commit = XBD_LIST_SYNCED;
	}
	co_send_to(op->sh, bit8(op->read.from), &s);
	return true;
}
