/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/state/reserve.h"

#include "engine/coordinator/state/awake.h"
#include "engine/coordinator/state/slots.h"

#define SHARE	  4u
#define DECAY	  32u
#define PAUSED_NS (12 * NS_S) /* longer than any copying waits between attempts */

void co_reserve_note_answer(struct co_shard *sh, uint8_t slot, const struct xbd_hdr *leased)
{
	struct co_space *s = &sh->replica[slot].space;
	uint64_t in_flight = sh->writes.new_bytes - s->counted + sh->resync.nruns[slot] * CO_CHUNK;

	if (!(leased->flags & XBD_F_BAD) && XBD_RULE(O9_RESERVE))
		s->reserve = (uint64_t)leased->block * XBD_BLOCK_SIZE;
	if (s->taken)
		sh->co->runs.start_at = sh->co->now;
	/* It also shrinks slowly, since the writes in flight may be those of clients. */
	s->taken = min_u64(s->taken - s->taken / DECAY, in_flight);
}

static uint64_t find_room(const struct co_space *s)
{
	uint64_t free_bytes = s->free_bytes - s->free_bytes % XBD_BLOCK_SIZE;

	return s->at ? free_bytes - min_u64(free_bytes, s->reserve) : UINT64_MAX;
}

static uint8_t find_full_slots(const struct co_shard *sh, uint8_t slots)
{
	FOR_BITS (i, slots)
		if (find_room(&sh->replica[i].space))
			slots &= (uint8_t)~bit8(i);
	return slots;
}

static int take(struct co_shard *sh, uint8_t slots, uint64_t bytes)
{
	uint8_t full = find_full_slots(sh, slots);

	co_disturb(sh->co); /* an idle volume gets few reports */
	FOR_BITS (i, full)
		sh->replica[i].space.paused_at = sh->co->now;
	if (full)
		return -ENOSPC;
	FOR_BITS (i, slots)
		if (bytes && sh->replica[i].space.taken > find_room(&sh->replica[i].space) / SHARE)
			return -EAGAIN;
	FOR_BITS (i, slots)
		sh->replica[i].space.taken += bytes;
	return 0;
}

int co_reserve_take(struct co_shard *sh, uint64_t bytes)
{
	return take(sh, co_slots_usable(sh), bytes);
}

bool co_reserve_take_ahead(struct co_shard *sh, uint64_t bytes)
{
	return find_full_slots(sh, co_slots_usable(sh)) || !co_reserve_take(sh, bytes);
}

/*
 * A member catches up regardless if the space was promised to this volume, if clients cannot write
 * without it, or if they have used up the room of all other members too.
 */
static bool is_for_clients(const struct co_shard *sh, uint8_t slot, bool is_live)
{
	uint8_t others = co_slots_counting(sh) & co_slots_usable(sh) & (uint8_t)~bit8(slot);

	if (is_live && count_bits(others) < rec_least_acks(&sh->record))
		return true;
	if (sh->members.planned >> slot & 1)
		return false;
	return (is_live && !(sh->record.marks & XBD_MARK_THIN)) ||
	       find_full_slots(sh, others) == others;
}

int co_reserve_take_to_heal(struct co_shard *sh, uint8_t slot, uint64_t bytes, bool is_live)
{
	if (sh->phase != CO_SERVING || !sh->replica[slot].space.reserve ||
	    is_for_clients(sh, slot, is_live))
		return 0;
	return take(sh, bit8(slot), bytes);
}

bool co_reserve_has_paused(const struct co_shard *sh, uint8_t slot)
{
	const struct co_space *s = &sh->replica[slot].space;

	return s->paused_at && sh->co->now - s->paused_at < PAUSED_NS && !find_room(s);
}

int co_take_space(struct co *co, uint64_t offset, uint64_t bytes)
{
	XBD_ASSERT(offset < co->cfg.size);
	return co_reserve_take(&co->shards[offset / XBD_BLOCK_SIZE / co->cfg.shard_blocks], bytes);
}
