/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/read/inherited.h"

#include <string.h>

#include "engine/coordinator/state/dirty.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/slots.h"
#include "engine/coordinator/state/versions.h"

uint64_t co_inherited_lowest(const struct co_shard *sh)
{
	return sh->index < XBD_BOOK_SHARDS ? sh->co->base.fetches->base.from[sh->index] : 0;
}

uint64_t co_inherited_highest(const struct co_shard *sh)
{
	return sh->index < XBD_BOOK_SHARDS ? sh->co->base.fetches->base.upto[sh->index] : 0;
}

static bool is_inherited(const struct co_shard *sh, uint64_t version)
{
	return version <= co_inherited_highest(sh) &&
	       (version >= co_inherited_lowest(sh) || sh->co->base.fetches->base.is_stacked);
}

static bool needs_base(const struct co_op *op, uint64_t version)
{
	if (op->req->step == REQ_FLATTENS && version < co_inherited_lowest(op->sh))
		return false;
	return op->req->step != REQ_COMPARES && is_inherited(op->sh, version);
}

static struct co_inherited *find_entry(const struct co_shard *sh, uint32_t region)
{
	uint32_t per_shard = (sh->co->cfg.shard_blocks + XBD_REGION_BLOCKS - 1) / XBD_REGION_BLOCKS;
	struct co_fetches *fs = sh->co->base.fetches;

	return &fs->inherited[(sh->index * per_shard + region) % fs->ninherited];
}

static uint64_t get_inherited(const struct co_shard *sh, uint32_t region)
{
	const struct co_inherited *e = find_entry(sh, region);

	return e->key == co_region_key(sh, region) ? e->blocks : 0;
}

static void add_inherited(struct co_shard *sh, uint32_t region, uint64_t blocks)
{
	blocks |= get_inherited(sh, region);
	*find_entry(sh, region) = (struct co_inherited){co_region_key(sh, region), blocks};
}

void co_inherited_forget(struct co_shard *sh, uint32_t region)
{
	if (sh->co->base.fetches)
		find_entry(sh, region)->blocks = 0;
}

/* The neighbors are likely to be read next. */
static void ask_for_region(struct co_shard *sh, uint8_t slot, uint32_t region)
{
	struct xbd_send s = {.type = XBD_T_LIST,
			     .sender = XBD_SLOT_NONE,
			     .shard = sh->id,
			     .block = region * XBD_REGION_BLOCKS,
			     .commit = XBD_LIST_SYNCED,
			     .stamp = sh->co->now & XBD_STAMP_MASK};

	if (!((co_slots_counting(sh) & co_slots_usable(sh)) >> slot & 1) ||
	    co_dirty_has(&sh->replica[slot].dirty, region))
		return;
	s.ver = co_new_request_number(sh);
	sh->co->base.fetches->hint[s.ver % HINTS_MAX] =
		(struct co_hint){s.ver, sh->index, region, slot};
	co_send_optional(sh, bit8(slot), &s);
}

bool co_inherited_receive_list(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct co_fetches *fs = sh->co->base.fetches;
	struct co_hint *h = fs ? &fs->hint[m->h.ver % HINTS_MAX] : NULL;
	struct xbd_list_entry list[XBD_REGION_BLOCKS];
	uint64_t blocks = 0;

	if (!h || h->request_number != m->h.ver || h->shard != sh->index || h->slot != slot)
		return false;
	h->request_number = 0;
	if (XBD_STATUS(m->h.stamp) != XBD_S_OK)
		return true;
	memcpy(list, m->body, sizeof(list));
	for (uint32_t i = 0; i < XBD_REGION_BLOCKS; i++)
		if (!(list[i].flags & XBD_F_BAD) && is_inherited(sh, list[i].ver))
			blocks |= 1ull << i;
	add_inherited(sh, h->region, blocks);
	return true;
}

bool co_inherited_note_version(struct co_op *op, uint32_t idx, uint64_t version)
{
	uint32_t block = op->block + idx, region = block / XBD_REGION_BLOCKS;
	struct co_shard *sh = op->sh;

	if (!co_has_base(op) || !needs_base(op, version))
		return false;
	op->read.inherited |= 1u << idx;
	if (op->req->step != REQ_OF_CLIENT)
		return true;
	if (!get_inherited(sh, region))
		ask_for_region(sh, op->read.from, region);
	add_inherited(sh, region, 1ull << block % XBD_REGION_BLOCKS);
	return true;
}

/* The cache does not follow writes: the version table overrules it. */
static bool is_known_inherited(const struct co_shard *sh, uint32_t block)
{
	uint64_t version = co_version_of(sh, block);

	if (version)
		return is_inherited(sh, version);
	return get_inherited(sh, block / XBD_REGION_BLOCKS) >> block % XBD_REGION_BLOCKS & 1 &&
	       !(co_version_is_forgotten(sh, block) && XBD_RULE(F4_INHERITED));
}

uint32_t co_inherited_find_known(const struct co_op *op, uint32_t blocks)
{
	uint32_t known = 0;

	FOR_BITS (i, blocks)
		if (is_known_inherited(op->sh, op->block + (uint32_t)i))
			known |= 1u << i;
	return known;
}
