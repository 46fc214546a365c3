/* SPDX-License-Identifier: BSD-2-Clause */
#include "coordinator/state/content.h"

#include <string.h>

void co_content_note_inherited(struct co_shard *sh, uint32_t region, uint64_t blocks)
{
	sh->content.inherited[region] |= blocks;
	bitmap_set(sh->content.inherits, region);
	sh->content.used = true;
}

void co_content_forget_inherited(struct co_shard *sh)
{
	struct co_content *c = &sh->content;

	for (uint32_t w = 0; w < BITMAP_WORDS(sh->nregions); w++) {
		if (!c->inherits[w])
			continue;
		FOR_BITS (bit, c->inherits[w])
			c->inherited[w * 64 + bit] = 0;
		c->inherits[w] = 0;
	}
}

void co_content_clear(struct co_shard *sh)
{
	struct co_content *c = &sh->content;

	if (!c->used)
		return;
	for (uint32_t w = 0; w < BITMAP_WORDS(sh->nregions); w++)
		FOR_BITS (bit, c->known[w]) {
			uint32_t region = w * 64 + (uint32_t)bit;

			memset(co_version_of(sh, region * XBD_REGION_BLOCKS), 0,
			       co_region_blocks(sh, region) * sizeof(*c->version));
			if (c->bound[region]) /* most of its pages are never touched */
				c->bound[region] = 0;
		}
	if (sh->co->base.fetches)
		co_content_forget_inherited(sh);
	memset(c->known, 0, BITMAP_BYTES(sh->nregions));
	memset(c->written, 0, BITMAP_BYTES(sh->nregions));
	memset(c->empty, 0, BITMAP_BYTES(sh->nregions));
	c->used = false;
}

static inline void set_version(struct co_shard *sh, uint32_t block, uint64_t version)
{
	struct co_content *c = &sh->content;
	uint32_t region = block / XBD_REGION_BLOCKS;

	*co_version_of(sh, block) = version;
	bitmap_set(c->known, region);
	c->used = true;
}

void co_content_note_sent(const struct co_op *op)
{
	uint32_t end = op->block + op->count, first = op->block / XBD_REGION_BLOCKS;
	struct co_content *c = &op->sh->content;

	XBD_ASSERT(op->count > 0 && co_block_exists(op->sh, end - 1));
	c->used = true;
	for (uint32_t r = first; r * XBD_REGION_BLOCKS < end; r++) {
		if (op->kind == CO_WRITE) {
			bitmap_set(c->written, r);
			if (XBD_RULE(E1_WRITTEN))
				bitmap_clear(c->empty, r);
		} else if (r * XBD_REGION_BLOCKS >= op->block &&
			   (r + 1) * XBD_REGION_BLOCKS <= end) {
			bitmap_clear(c->written, r);
		}
	}
}

void co_content_note_complete(const struct co_op *op)
{
	const uint64_t *version = co_version_of(op->sh, op->block);

	for (uint32_t i = 0; i < op->count; i++)
		if (version[i] < op->version)
			set_version(op->sh, op->block + i, op->version);
}

/* A repair that was sent can arrive at any time in this epoch, and a store that was sent SYNC
 * counts with the version that it holds. */
static bool is_bound(const struct co_shard *sh, uint32_t block)
{
	const struct co_content *c = &sh->content;

	return c->bound[block / XBD_REGION_BLOCKS] >> block % XBD_REGION_BLOCKS & 1 ||
	       (*co_version_of(sh, block) && sh->recovery.sync_epoch == sh->epoch);
}

bool co_content_decide(struct co_shard *sh, uint32_t block, uint64_t version)
{
	XBD_ASSERT(sh->phase != CO_SERVING && co_block_exists(sh, block));
	if (version != *co_version_of(sh, block) && is_bound(sh, block) && XBD_RULE(C13_FINAL))
		return false;
	set_version(sh, block, version);
	return true;
}

void co_content_note_repair(struct co_shard *sh, uint32_t region, uint64_t blocks)
{
	if (sh->phase != CO_SERVING)
		sh->content.bound[region] |= blocks;
}

bool co_content_is_current(const struct co_op *op, uint32_t idx, uint64_t version)
{
	uint64_t current = *co_version_of(op->sh, op->block + idx);

	if (!XBD_RULE(VAL_CHECK))
		return true;
	if (current)
		return version == current;
	/* of this epoch, but not complete: too new */
	return XBD_VER_EPOCH(version) < op->sh->epoch;
}

/* The bits of word w that stand for regions from..to - 1. */
static uint64_t bits_of(uint32_t w, uint32_t from, uint32_t to)
{
	uint32_t first = from > w * 64 ? from - w * 64 : 0;
	uint32_t end = to < w * 64 + 64 ? to - w * 64 : 64;

	XBD_ASSERT(first < end && end <= 64);
	return UINT64_MAX >> (64 - end) & UINT64_MAX << first;
}

void co_content_note_empty(struct co_shard *sh, uint32_t from, uint32_t to)
{
	struct co_content *c = &sh->content;

	XBD_ASSERT(sh->phase == CO_SERVING && to <= sh->nregions);
	for (uint32_t w = from / 64; w * 64 < to && from < to; w++)
		c->empty[w] |= bits_of(w, from, to) & ~(XBD_RULE(E1_WRITTEN) ? c->written[w] : 0);
	c->used = true;
}

void co_content_note_data(struct co_shard *sh, uint32_t region)
{
	XBD_ASSERT(region < sh->nregions);
	bitmap_clear(sh->content.empty, region);
	bitmap_set(sh->content.written, region);
	sh->content.used = true;
}

bool co_content_is_known(const struct co_shard *sh, uint32_t from, uint32_t to)
{
	const struct co_content *c = &sh->content;

	XBD_ASSERT(from < to && to <= sh->nregions);
	for (uint32_t w = from / 64; w * 64 < to; w++)
		if (bits_of(w, from, to) & ~(c->written[w] | c->empty[w]))
			return false;
	return true;
}

bool co_content_find_data(const struct co_shard *sh, uint32_t *from, uint32_t *to)
{
	XBD_ASSERT(*to <= sh->nregions);
	while (*from < *to && bitmap_test(sh->content.empty, *from))
		++*from;
	while (*from < *to && bitmap_test(sh->content.empty, *to - 1))
		--*to;
	return *from < *to;
}
