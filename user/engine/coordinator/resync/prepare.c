/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/resync/prepare.h"

#include "engine/coordinator/state/cuts.h"
#include "engine/coordinator/state/slots.h"

/* Without progress. The live blocks need their replica too, so they do not wait forever. */
#define HOLD_NS	   (3 * NS_S)
#define OPENING_NS (300 * NS_MS) /* clients wait for this one */

static bool may_have_data(const struct co_shard *sh, uint8_t slot)
{
	const struct co_identity *id = &sh->replica[slot].identity;

	return !id->foreign || id->promised.synced;
}

/* A cut that is whole nowhere may yet be sealed as it is, so no store gets it without its view. */
static uint8_t find_lacking(const struct co_shard *sh, const struct co_cut *c)
{
	return c->whole && !co_cuts_is_pending(sh, c->version) ? (uint8_t)~c->present : 0;
}

void co_prepare_look(struct co_shard *sh, bool has_lists)
{
	uint8_t lacking = has_lists || !sh->history.ncuts ? 0 : UINT8_MAX, ready = 0;

	FOR_CUTS (sh, c)
		lacking |= find_lacking(sh, c);
	FOR_BITS (i, co_slots_of_members(sh)) {
		struct co_cut_sync *s = &sh->history.sync[i];

		if (!(lacking >> i & 1) || !may_have_data(sh, (uint8_t)i)) {
			s->held_until = 0;
		} else if (!(co_slots_usable(sh) >> i & 1)) {
			s->held_until = UINT64_MAX;
		} else {
			if (!s->held_until || s->held_until == UINT64_MAX)
				s->held_until = sh->co->now + HOLD_NS;
			ready |= s->is_listed && co_is_preparing(sh, (uint8_t)i) ? bit8(i) : 0;
		}
	}
	FOR_CUTS (sh, c)
		co_cuts_order(sh, &c->add, find_lacking(sh, c) & ready);
}

void co_prepare_note_outcome(struct co_shard *sh, uint8_t slot, bool is_added)
{
	if (co_is_preparing(sh, slot))
		sh->history.sync[slot].held_until = sh->co->now + (is_added ? HOLD_NS : 0);
}

/* The cuts are in the book, which is read once the shard serves. So learners wait for that. */
static uint8_t find_spare_learners(const struct co_shard *sh)
{
	const struct co_recovery *rc = &sh->recovery;
	uint8_t voters = co_slots_voting(sh) & co_slots_usable(sh);

	if (!co_has_enough_members(sh, &rc->from, voters) ||
	    (rc->first_sync_at && sh->co->now >= rc->first_sync_at + OPENING_NS))
		return 0;
	return (uint8_t)~(co_slots_voting(sh) | sh->admission.awaited);
}

uint8_t co_prepare_held(const struct co_shard *sh)
{
	uint8_t slots = 0;

	if (!co_has_history(sh) || !XBD_RULE(K22_CUTS_FIRST))
		return 0;
	if (co_is_resolving(sh))
		return find_spare_learners(sh);
	if (!co_cuts_are_known(sh->co) && sh->co->now >= sh->co->owned_at + HOLD_NS)
		return 0; /* the book may need resync */
	FOR_BITS (i, co_slots_of_members(sh))
		if (co_is_preparing(sh, (uint8_t)i) && may_have_data(sh, (uint8_t)i))
			slots |= bit8(i);
	return slots;
}
