/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/read/cache.h"

#include <string.h>

#include "base/crc32c.h"
#include "engine/coordinator/read/answer.h"
#include "engine/coordinator/read/inherited.h"
#include "engine/coordinator/state/cipher.h"
#include "engine/coordinator/state/versions.h"

static bool is_entry_of(const struct co_cached_block *e, const struct co_op *op, uint32_t idx)
{
	return e->version && e->shard == op->sh->index && e->block == op->block + idx;
}

/* The block's own entry, or else the least recently written one. */
static uint32_t choose_entry(const struct co_op *op, uint32_t idx)
{
	const struct co_cache *c = &op->sh->co->cache;
	uint32_t oldest = 0;

	for (uint32_t i = 0; i < CACHE_BLOCKS; i++) {
		if (is_entry_of(&c->entry[i], op, idx))
			return i;
		if (c->entry[i].order < c->entry[oldest].order)
			oldest = i;
	}
	return oldest;
}

void co_cache_add(const struct co_op *op, uint32_t idx)
{
	struct co_cache *c = &op->sh->co->cache;
	uint32_t i = choose_entry(op, idx);

	XBD_ASSERT(op->phase == OP_WRITES && op->kind == CO_WRITE && idx < op->count);
	c->entry[i] = (struct co_cached_block){.version = op->version,
					       .order = op->order,
					       .shard = op->sh->index,
					       .block = op->block + idx,
					       .crc = op->write.crc[idx]};
	memcpy(c->data[i], op->req->buf + (size_t)idx * XBD_BLOCK_SIZE, XBD_BLOCK_SIZE);
}

/* A rollback leaves the version of a block as it is, until it has copied the block. */
static bool is_current(const struct co_cached_block *e, const struct co_op *op, uint32_t idx)
{
	if (e->version != co_version_of(op->sh, e->block) && XBD_RULE(P1_CURRENT))
		return false;
	return !(co_has_base(op) && co_inherited_find_known(op, 1u << idx) && XBD_RULE(P2_HIDDEN));
}

uint32_t co_cache_read(struct co_op *op, uint32_t blocks)
{
	struct co *co = op->sh->co;
	uint32_t found = 0;

	XBD_ASSERT(op->phase == OP_LOOKS && op->req->step == REQ_OF_CLIENT);
	FOR_BITS (idx, blocks) {
		uint32_t i = choose_entry(op, idx);
		const struct co_cached_block *e = &co->cache.entry[i];

		if (!is_entry_of(e, op, idx) || !is_current(e, op, idx) ||
		    crc32c_block(op->sh->id, e->block, e->version, co->cache.data[i]) != e->crc)
			continue;
		if (co_cipher_applies(op))
			co_cipher_run(op, false, idx, co->cache.data[i], co_answer_place(op, idx));
		else
			memcpy(co_answer_place(op, idx), co->cache.data[i], XBD_BLOCK_SIZE);
		found |= 1u << idx;
		co->n.rmw_cached++;
	}
	return found;
}
