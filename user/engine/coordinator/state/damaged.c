/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/state/damaged.h"

#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/dirty.h"

static struct co_damaged *find_copy(const struct co_shard *sh, uint8_t slot, uint32_t block)
{
	struct co *co = sh->co;

	for (unsigned k = 0; co->ndamaged && k < DAMAGED_MAX; k++) {
		struct co_damaged *d = &co->damaged[k];

		if (d->used && d->shard == sh->index && d->slot == slot && d->block == block)
			return d;
	}
	return NULL;
}

bool co_damaged_has(const struct co_shard *sh, uint8_t slot, uint32_t block, uint64_t version)
{
	const struct co_damaged *d = find_copy(sh, slot, block);

	return d && (!version || d->version == version);
}

void co_damaged_add(struct co_shard *sh, uint8_t slot, uint32_t block, uint64_t version)
{
	struct co *co = sh->co;
	struct co_damaged *d = find_copy(sh, slot, block);

	/* a store that lost a page of its table knows no end of the shard */
	if (!co_block_exists(sh, block))
		return;
	if (d) {
		d->version = version;
		return;
	}
	for (unsigned k = 0; k < DAMAGED_MAX; k++) {
		if (co->damaged[k].used)
			continue;
		co->damaged[k] = (struct co_damaged){version, sh->index, block, slot, true};
		co->ndamaged++;
		co_repairs_look_at(sh, co->now);
		return;
	}
}

void co_damaged_remove(struct co_shard *sh, uint8_t slot, uint32_t block)
{
	struct co_damaged *d = find_copy(sh, slot, block);

	if (!d)
		return;
	XBD_ASSERT(sh->co->ndamaged > 0);
	d->used = false;
	sh->co->ndamaged--;
}

void co_damaged_remove_all(struct co_shard *sh, uint32_t block)
{
	FOR_SLOTS (sh, i)
		co_damaged_remove(sh, i, block);
}

uint32_t co_damaged_next(const struct co_shard *sh, uint8_t *slot, uint32_t *cursor)
{
	struct co *co = sh->co;

	for (; co->ndamaged && *cursor < DAMAGED_MAX; ++*cursor) {
		const struct co_damaged *d = &co->damaged[*cursor];

		if (!d->used || d->shard != sh->index)
			continue;
		*slot = d->slot;
		++*cursor;
		return d->block;
	}
	return UINT32_MAX;
}

static uint64_t region_bit(uint32_t block)
{
	return bit64(block / XBD_REGION_BLOCKS % 64);
}

void co_damaged_note_lost(struct co_shard *sh, uint32_t block)
{
	if (sh->co->now >= sh->lost.until)
		sh->lost = (struct co_lost){.until = sh->co->now + FAILED_NS};
	sh->lost.regions |= region_bit(block);
	co_damaged_remove_all(sh, block);
	if (block >= XBD_BOOK_AT)
		co_report(sh, CO_EVENT_RECORD_LOST, XBD_SLOT_NONE, block - XBD_BOOK_AT);
}

void co_damaged_note_report(struct co_shard *sh, uint8_t slot, uint32_t block, uint64_t version)
{
	if (sh->co->now >= sh->lost.until || !(sh->lost.regions & region_bit(block)))
		co_damaged_add(sh, slot, block, version);
}
