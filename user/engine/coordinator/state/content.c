/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/state/content.h"

#include <string.h>

#include "engine/coordinator/state/discard.h"
#include "engine/coordinator/state/versions.h"

static void clear_bitmap(const struct co_shard *sh, uint64_t *map)
{
	memset(map, 0, BITMAP_BYTES(sh->nregions));
	co_discard(sh->co, map, BITMAP_BYTES(sh->nregions));
}

void co_content_clear(struct co_shard *sh)
{
	struct co_content *c = &sh->content;

	co_versions_clear(sh);
	if (!c->used)
		return;
	clear_bitmap(sh, c->known);
	clear_bitmap(sh, c->written);
	clear_bitmap(sh, c->empty);
	c->used = false;
}

static struct co_region_versions *get_versions(struct co_shard *sh, uint32_t region)
{
	return co_versions_find(sh, region) ?: co_versions_add(sh, region);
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

/* Writes to a block complete in the order of their versions. */
void co_content_note_complete(const struct co_op *op)
{
	for (uint32_t block = op->block, end = block + op->count; block < end;) {
		struct co_region_versions *e = get_versions(op->sh, block / XBD_REGION_BLOCKS);
		uint32_t first = block % XBD_REGION_BLOCKS;
		uint32_t count = (uint32_t)min_u64(end - block, XBD_REGION_BLOCKS - first);

		XBD_ASSERT(count > 0);
		for (uint32_t i = 0; i < count; i++)
			e->version[first + i] = op->version;
		e->valid |= bit_range(first, count);
		block += count;
	}
}

/* A repair that was sent can arrive at any time in this epoch, and a store that was sent SYNC
 * counts with the version that it holds. */
static bool is_bound(const struct co_shard *sh, const struct co_region_versions *e, uint32_t block)
{
	return e->bound >> block % XBD_REGION_BLOCKS & 1 ||
	       (co_version_of(sh, block) && sh->recovery.sync_epoch == sh->epoch);
}

bool co_content_decide(struct co_shard *sh, uint32_t block, uint64_t version, uint8_t holders)
{
	uint32_t region = block / XBD_REGION_BLOCKS, i = block % XBD_REGION_BLOCKS;
	struct co_region_versions *e = get_versions(sh, region);
	uint8_t resolved = co_versions_resolved_voters(sh, region);

	XBD_ASSERT(sh->phase != CO_SERVING && co_block_exists(sh, block));
	if (co_version_is_forgotten(sh, block) && XBD_RULE(F5_CHOICE)) {
		if (!(resolved & holders) || sh->content.forgot_choice)
			return false;
		e->bound |= bit64(i);
	} else if (version != co_version_of(sh, block) && is_bound(sh, e, block) &&
		   XBD_RULE(C13_FINAL)) {
		return false;
	}
	e->overrides |= resolved && !(resolved & holders);
	e->version[i] = version;
	e->valid |= bit64(i);
	return true;
}

void co_content_note_repair(struct co_shard *sh, uint32_t region, uint64_t blocks)
{
	struct co_region_versions *e = co_versions_find(sh, region);

	if (e && sh->phase != CO_SERVING)
		e->bound |= blocks;
}

/* A write of this epoch stays in flight at least until it is complete. */
static bool is_complete(struct co_shard *sh, uint64_t version)
{
	const struct co_op *op = *co_inflight_slot(sh, XBD_VER_SEQ(version));

	return version <= XBD_VER(sh->epoch, sh->writes.seq) &&
	       (!op || op->version != version || op->phase == OP_COMPLETE);
}

/* Not inlined: the usual check would pay for its registers. */
static __attribute__((noinline)) bool is_forgotten_write(struct co_shard *sh, uint32_t block,
							 uint64_t version)
{
	return co_version_is_forgotten(sh, block) &&
	       (is_complete(sh, version) || !XBD_RULE(F1_COMPLETE));
}

bool co_content_is_current(const struct co_op *op, uint32_t idx, uint64_t version)
{
	uint64_t current = co_version_of(op->sh, op->block + idx);

	if (!XBD_RULE(VAL_CHECK))
		return true;
	if (current)
		return version == current;
	return XBD_VER_EPOCH(version) < op->sh->epoch ||
	       is_forgotten_write(op->sh, op->block + idx, version);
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
