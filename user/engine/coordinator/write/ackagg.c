/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/write/ackagg.h"

#include "engine/coordinator/state/slots.h"
#include "engine/coordinator/write/flow.h"

void co_ackagg_open(struct co_op *op)
{
	struct co_shard *sh = op->sh;
	struct xbd_ackagg_op *slot;
	uint8_t voters;

	XBD_ASSERT(!op->write.aggregate);
	op->write.counted = 0;
	if (!sh->co->cfg.ackagg)
		return;
	voters = co_slots_counting(sh) & op->write.sent;
	if (count_bits(voters) < sh->record.w)
		return;
	slot = &sh->co->cfg.ackagg[xbd_ackagg_index(sh->id, op->version)];
	if (xbd_ackagg_is_open(__atomic_load_n(&slot->word, __ATOMIC_RELAXED)))
		return;
	slot->ver = op->version;
	slot->shard = sh->id;
	slot->block = op->block;
	slot->count = (uint16_t)op->count;
	slot->need = sh->record.w;
	slot->voters = voters;
	slot->urgent = 0;
	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++) {
		uint8_t node = sh->replica[i].node;

		slot->node[i] = node != XBD_SLOT_NONE ? sh->co->path[node].sender : node;
		if (co_flow_is_tight(sh, i))
			slot->urgent |= bit8(i);
	}
	xbd_ackagg_open_slot(slot);
	op->write.aggregate = slot;
}

void co_ackagg_close(struct co_op *op)
{
	if (op->write.aggregate)
		xbd_ackagg_close_slot(op->write.aggregate);
	op->write.aggregate = NULL;
}

uint16_t co_ackagg_take(struct co_op *op)
{
	uint16_t now, fresh;

	if (!op->write.aggregate)
		return 0;
	now = (uint16_t)__atomic_load_n(&op->write.aggregate->word, __ATOMIC_ACQUIRE);
	fresh = now & (uint16_t)~op->write.counted;
	op->write.counted = now;
	return fresh;
}

void co_ackagg_skip(struct co_op *op, uint8_t slot)
{
	uint16_t bits = (uint16_t)(bit8(slot) | bit8(slot) << XBD_ACKAGG_VOTE_SHIFT);

	if (op->write.aggregate)
		op->write.counted |= bits & (uint16_t)__atomic_load_n(&op->write.aggregate->word,
								      __ATOMIC_ACQUIRE);
}
