/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/state/cuts.h"

#include <string.h>

#include "engine/coordinator/state/awake.h"
#include "engine/coordinator/state/slots.h"

#define DAMAGE_FIRST_NS (200 * NS_MS)
#define DAMAGE_MAX_NS	(600 * NS_S) /* damage without a good copy is reported forever */
#define DAMAGE_OVER_NS	(30 * NS_S)  /* a report after that long is about new damage */

bool co_cuts_are_known(const struct co *co)
{
	return co->taking.knows_cuts || !XBD_RULE(K10_BOOK) ||
	       (co->confirmed == CO_CONFIRMED && !co_has_book(co->shards));
}

uint32_t co_cuts_rank(const struct co_shard *sh, uint64_t version)
{
	uint32_t low = 0, high = sh->history.ncuts;

	while (low < high) {
		uint32_t mid = (low + high) / 2;

		if (sh->history.cut[mid].version < version)
			low = mid + 1;
		else
			high = mid;
	}
	return low;
}

struct co_cut *co_cuts_find(const struct co_shard *sh, uint64_t version)
{
	const struct co_history *h = &sh->history;
	uint32_t i = co_cuts_rank(sh, version);

	return i < h->ncuts && h->cut[i].version == version ? &h->cut[i] : NULL;
}

struct co_cut *co_cuts_insert(struct co_shard *sh, uint64_t version)
{
	struct co_history *h = &sh->history;
	uint32_t i = co_cuts_rank(sh, version);

	XBD_ASSERT(h->cut && version);
	if (i < h->ncuts && h->cut[i].version == version)
		return &h->cut[i];
	if (h->ncuts == XBD_SHARD_CUTS_MAX)
		return NULL;
	memmove(h->cut + i + 1, h->cut + i, (h->ncuts++ - i) * sizeof(*h->cut));
	h->cut[i] = (struct co_cut){.version = version};
	return &h->cut[i];
}

void co_cuts_remove(struct co_shard *sh, struct co_cut *c)
{
	struct co_history *h = &sh->history;

	XBD_ASSERT(c >= h->cut && c < h->cut + h->ncuts);
	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		co_cuts_relist(sh, i, c->version);
	if (c->version == h->taken)
		h->taken = h->clean = 0;
	h->ncuts--;
	memmove(c, c + 1, (size_t)(h->cut + h->ncuts - c) * sizeof(*c));
}

void co_cuts_relist(struct co_shard *sh, uint8_t slot, uint64_t version)
{
	struct co_cut_sync *s = &sh->history.sync[slot];

	XBD_ASSERT(slot < XBD_REPLICAS_MAX);
	s->list_from = s->must_list ? min_u64(s->list_from, version) : version;
	s->must_list = true;
	co_wake(sh);
}

void co_cuts_note_damage(struct co_shard *sh, uint8_t slot)
{
	struct co_cut_sync *s;

	if (slot >= XBD_REPLICAS_MAX || sh->co->now < sh->history.sync[slot].damage_at)
		return;
	s = &sh->history.sync[slot];
	if (sh->co->now - s->damage_at > DAMAGE_OVER_NS)
		s->damage_ns = 0;
	s->damage_ns = backoff_next(s->damage_ns, DAMAGE_FIRST_NS, DAMAGE_MAX_NS);
	s->damage_at = sh->co->now + s->damage_ns;
	co_cuts_relist(sh, slot, 0);
}

void co_cuts_note_repair(struct co_shard *sh, uint8_t slot)
{
	XBD_ASSERT(slot < XBD_REPLICAS_MAX);
	sh->history.sync[slot].damage_ns = 0;
	sh->history.sync[slot].damage_at = sh->co->now;
}

void co_cuts_note_return(struct co_shard *sh)
{
	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		if (sh->history.sync[i].damage_at)
			co_cuts_note_repair(sh, i);
}

void co_cuts_order(struct co_shard *sh, uint8_t *due, uint8_t slots)
{
	slots &= (uint8_t)~*due;
	*due |= slots;
	FOR_BITS (i, slots) {
		sh->history.sync[i].has_work = true;
		co_wake(sh);
	}
}

static uint8_t find_listed_slots(const struct co_shard *sh)
{
	uint8_t slots = 0;

	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		if (sh->history.sync[i].is_listed && sh->history.sync[i].was_synced)
			slots |= bit8(i);
	return slots;
}

/* A cut that is being taken is whole nowhere yet, and a store that is away may be whole. */
static bool is_lost(const struct co_shard *sh, const struct co_cut *c, uint8_t listed)
{
	return !co_cuts_is_pending(sh, c->version) && !c->whole &&
	       !(rec_slots(&sh->record) & ~listed);
}

bool co_cuts_is_lost(const struct co_shard *sh, const struct co_cut *c)
{
	return !c->whole && is_lost(sh, c, find_listed_slots(sh));
}

void co_cuts_reseal(struct co_shard *sh)
{
	uint8_t listed = find_listed_slots(sh);
	bool is_done = !(rec_slots(&sh->record) & ~listed);

	FOR_CUTS (sh, c) {
		uint8_t holders = c->present & sh->members.reseal;

		if (!holders || !is_lost(sh, c, listed))
			continue;
		is_done = false;
		if (!c->seal) /* on one store: the others are filled from it */
			co_cuts_order(sh, &c->seal, holders & (uint8_t)-holders);
	}
	if (is_done)
		sh->members.reseal = 0;
}

static uint8_t find_whole_slots(const struct co_shard *sh, bool counts_sealing)
{
	const struct co_history *h = &sh->history;
	uint8_t listed = find_listed_slots(sh), slots = UINT8_MAX;

	if (!co_has_history(sh))
		return slots;
	if (!co_cuts_are_known(sh->co))
		return 0;
	FOR_CUTS (sh, c) {
		uint8_t whole = c->whole;

		if (counts_sealing && c->version == h->taken)
			whole |= h->has_jumped ? h->clean | c->seal : UINT8_MAX;
		slots &= listed & (is_lost(sh, c, listed) ? UINT8_MAX : whole);
	}
	return slots;
}

uint8_t co_cuts_complete_slots(const struct co_shard *sh)
{
	return XBD_RULE(K11_MOVE) ? find_whole_slots(sh, false) : UINT8_MAX;
}

uint8_t co_cuts_healthy_slots(const struct co_shard *sh)
{
	return find_whole_slots(sh, true);
}

uint32_t co_cuts_count_lost(const struct co_shard *sh)
{
	uint8_t listed = find_listed_slots(sh);
	uint32_t n = 0;

	FOR_CUTS (sh, c)
		n += sh->phase == CO_SERVING && is_lost(sh, c, listed);
	return n;
}

uint8_t co_cuts_filled_slots(const struct co_shard *sh)
{
	uint8_t slots = 0;

	if (!co_has_history(sh) || !XBD_RULE(K11_MOVE))
		return UINT8_MAX;
	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		if (uuid_equal(&sh->history.filled[i], &sh->replica[i].identity.promised.store))
			slots |= bit8(i);
	return slots;
}

void co_cuts_forget_replica(struct co_shard *sh, uint8_t slot)
{
	struct co_history *h = &sh->history;
	uint8_t others = (uint8_t)~bit8(slot);

	if (slot == XBD_SLOT_WITNESS || !h->cut)
		return;
	h->sync[slot] = (struct co_cut_sync){.must_list = true, .held_until = UINT64_MAX};
	h->clean &= others;
	h->formers &= others;
	FOR_CUTS (sh, c) {
		c->present &= others;
		c->whole &= others;
		c->damaged &= others;
		c->add &= others;
		c->seal &= others;
		c->searched &= others;
	}
}

void co_cuts_end_epoch(struct co_shard *sh)
{
	struct co_history *h = &sh->history;
	struct co_cut *pending =
		co_cuts_is_pending(sh, h->taken) ? co_cuts_find(sh, h->taken) : NULL;
	uint8_t complete;

	if (sh->phase != CO_SERVING || !h->cut)
		return;
	if (pending)
		co_cuts_remove(sh, pending);
	h->taken = h->look_at = h->pause_ns = 0;
	complete = co_cuts_complete_slots(sh);
	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		h->filled[i] = complete >> i & 1 ? sh->replica[i].identity.promised.store
						 : (struct xbd_uuid){{0}};
}
