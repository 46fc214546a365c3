/* SPDX-License-Identifier: BSD-2-Clause */
#include <string.h>

#include "base/crc32c.h"
#include "engine/coordinator/read/answer.h"
#include "engine/coordinator/read/inherited.h"
#include "engine/coordinator/state/cipher.h"
#include "engine/coordinator/state/content.h"
#include "engine/coordinator/state/damaged.h"
#include "engine/coordinator/state/effects.h"
#include "engine/core/run.h"

uint8_t *co_answer_place(const struct co_op *op, uint32_t idx)
{
	if (op->phase == OP_LOOKS && op->req->step == REQ_OF_CLIENT)
		return op->read.scratch + (idx == 0 ? 0 : XBD_BLOCK_SIZE);
	return op->req->buf + (size_t)idx * XBD_BLOCK_SIZE;
}

void co_answer_note_damage(struct co_op *op, uint32_t blocks, uint64_t version)
{
	struct co_op_read *r = &op->read;

	r->damaged[r->from] = blocks | (r->ever_bad >> r->from & 1 ? r->damaged[r->from] : 0);
	r->ever_bad |= bit8(r->from);
	r->bad |= bit8(r->from);
	co_damaged_add(op->sh, r->from, op->block + first_bit(blocks), version);
}

bool co_answer_is_damaged(const struct co_op *op, uint8_t slots)
{
	uint32_t blocks = op->read.todo;

	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		if (slots >> i & 1)
			blocks &= op->read.bad >> i & 1 ? op->read.damaged[i] : 0;
	return blocks;
}

/* Blocks without data: zeroes or damaged. Damage does not matter where a rollback hides it. */
static enum co_read_answer take_bodyless(struct co_op *op, const struct xbd_msg *m, uint32_t first)
{
	uint32_t blocks = (uint32_t)bit_range(first, m->h.count);
	bool is_bad = m->h.flags & XBD_F_BAD;

	FOR_BITS (i, blocks & op->read.todo) {
		bool is_current = (m->h.ver2 || !is_bad) && co_content_is_current(op, i, m->h.ver2);
		bool is_inherited = is_current && co_inherited_note_version(op, i, m->h.ver2);

		if (is_bad && !is_inherited) {
			op->sh->co->n.bad_blocks++;
			co_answer_note_damage(op, blocks & op->read.todo, m->h.ver2);
			co_report(op->sh, CO_EVENT_BAD_BLOCK, op->read.from, op->block + i);
			return READ_USELESS;
		}
		if (!is_current)
			return READ_USELESS;
		if (!is_inherited)
			memset(co_answer_place(op, i), 0, XBD_BLOCK_SIZE);
		op->read.todo &= ~(1u << i);
	}
	return READ_TAKEN;
}

/* Block `idx` is in its place, and its checksum is right. */
static inline enum co_read_answer take_block(struct co_op *op, uint32_t idx, uint8_t *block,
					     uint64_t version)
{
	if (!co_content_is_current(op, idx, version))
		return READ_USELESS;
	if (!co_inherited_note_version(op, idx, version) && co_cipher_applies(op))
		co_cipher_run(op, false, idx, block, block);
	op->read.todo &= ~(1u << idx);
	return READ_TAKEN;
}

static enum co_read_answer take_piece(struct co_op *op, const struct xbd_msg *m,
				      const struct run_piece *p, uint32_t idx)
{
	struct co_op_read *r = &op->read;
	uint8_t *block;

	if (idx >= op->count || !(r->todo >> idx & 1))
		return READ_TAKEN;
	if (r->version[idx] != p->ver2) {
		frag_set_forget(&r->arrived, idx);
		r->version[idx] = p->ver2;
	}
	block = co_answer_place(op, idx);
	(void)frag_set_add(&r->arrived, (struct frag_place){idx, p->at.offset, p->at.units},
			   p->len);
	if (!(r->arrived.complete >> idx & 1)) {
		run_copy(block, m, p);
		return READ_TAKEN;
	}
	frag_set_forget(&r->arrived, idx);
	if (!run_copy_last(block, m, p, p->ver2))
		return READ_TAKEN; /* a fragment was wrong: asked again by the timer */
	return take_block(op, idx, block, p->ver2);
}

static uint32_t copy_direct(struct co_op *op, const struct xbd_send *data, uint32_t i, uint32_t idx)
{
	const uint8_t *from = (const uint8_t *)data->body + (size_t)i * XBD_BLOCK_SIZE;
	const uint8_t *const thirds[] = {from, from + XBD_FRAG_THIRD,
					 from + XBD_BLOCK_SIZE - XBD_FRAG_THIRD};

	frag_set_forget(&op->read.arrived, idx);
	return crc32c_copy_block(data->shard, data->block + i, data->vers[i],
				 co_answer_place(op, idx), thirds);
}

/* The client may change its memory, so a block is checked before it is delivered. */
bool co_answer_take_direct(struct co_op *op, const struct xbd_send *data)
{
	const uint32_t first = data->block - op->block;
	const bool delivers = op->req->deliver && !co_cipher_applies(op);

	XBD_ASSERT(data->block >= op->block && first + data->count <= op->count);
	FOR_BITS (idx, bit_range(first, data->count) & op->read.todo) {
		const uint32_t i = idx - first;
		const uint8_t *from = (const uint8_t *)data->body + (size_t)i * XBD_BLOCK_SIZE;
		const uint32_t crc =
			delivers ? crc32c_block(data->shard, data->block + i, data->vers[i], from)
				 : copy_direct(op, data, i, idx);

		if (GUARD(DIRECT_CHECKSUM, crc != data->crc[i])) {
			op->sh->co->n.bad_direct_reads++;
			return false;
		}
		if (take_block(op, idx, co_answer_place(op, idx), data->vers[i]) != READ_TAKEN)
			return false;
		if (delivers && !(op->read.inherited >> idx & 1)) {
			op->req->deliver(op->req, idx, from);
			op->req->delivered |= 1u << idx;
		}
	}
	return true;
}

enum co_read_answer co_answer_take_data(struct co_op *op, const struct xbd_msg *m)
{
	uint32_t first = m->h.block - op->block;

	XBD_ASSERT(m->h.block >= op->block && first + m->h.count <= op->count);
	if (XBD_STATUS(m->h.stamp) != XBD_S_OK)
		return READ_USELESS;
	if (!m->h.nfrag)
		return take_bodyless(op, m, first);
	for (struct run_piece p = {0}; run_next_piece(m, &p);)
		if (take_piece(op, m, &p, first + p.at.block) != READ_TAKEN)
			return READ_USELESS;
	return READ_TAKEN;
}
