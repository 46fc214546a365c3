/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/read/source.h"

#include "engine/coordinator/read/inherited.h"
#include "engine/coordinator/state/dirty.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/slots.h"

uint8_t co_source_candidates(const struct co_op *op, const struct co_overlap *o)
{
	struct co_shard *sh = op->sh;
	uint8_t mask = co_slots_counting(sh) & co_slots_usable(sh);
	uint32_t last = (op->block + op->count - 1) / XBD_REGION_BLOCKS;

	if (!XBD_RULE(ANY_READ) || op->kind == CO_EXTENTS)
		return mask;
	mask &= o->holders;
	for (uint32_t r = op->block / XBD_REGION_BLOCKS; r <= last; r++)
		FOR_SLOTS_UNROLLED (sh, i)
			if (co_dirty_has(&sh->replica[i].dirty, r))
				mask &= (uint8_t)~bit8(i);
	return mask;
}

/* No operation has its request number: the reply only brings back the stamp. */
void co_source_probe(const struct co_op *op, uint8_t slot)
{
	const struct xbd_send s = {.type = XBD_T_READ,
				   .sender = XBD_SLOT_NONE,
				   .shard = op->sh->id,
				   .block = op->block,
				   .count = 1,
				   .ver = co_new_request_number(op->sh),
				   .stamp = op->sh->co->now & XBD_STAMP_MASK};

	op->sh->co->n.read_probes++;
	co_send_to(op->sh, bit8(slot), &s);
}

/* A retransmission goes to the node, which is the judge of its disk. */
static void send_read(struct co_op *op, struct xbd_send *s)
{
	const struct read_attempt *a = &op->read.attempt;
	struct co *co = op->sh->co;

	s->sender = op->read.from;
	if (a->path->is_local && !a->tries && co->effects.read_directly &&
	    co->effects.read_directly(co->ctx, op->read.node, s))
		return;
	co->n.indirect_reads += a->path->is_local;
	co_send_to(op->sh, bit8(op->read.from), s);
}

static bool request_data(struct co_op *op, struct xbd_send *s)
{
	struct co *co = op->sh->co;
	uint64_t blocks = read_take_blocks(&co->read_paths, &op->read.attempt, co->now,
					   op->read.todo, &op->queue);

	if (!blocks)
		return false;
	while (blocks) {
		uint64_t run = take_bit_range(&blocks);

		s->block = op->block + first_bit(run);
		s->count = (uint16_t)count_bits(run);
		send_read(op, s);
	}
	return true;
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
		if (co_inherited_wants_changes(op))
			s.ver2 = co_inherited_lowest(op->sh) - 1;
		else
			s.commit = XBD_REGIONS_DATA;
	} else {
		s.type = XBD_T_LIST;
		s.block = op->block / XBD_REGION_BLOCKS * XBD_REGION_BLOCKS;
		s.commit = XBD_LIST_SYNCED;
	}
	co_send_to(op->sh, bit8(op->read.from), &s);
	return true;
}
