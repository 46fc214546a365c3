/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/recovery/salvage.h"

#include "engine/coordinator/recovery/members.h"
#include "engine/coordinator/resync/scan.h"
#include "engine/coordinator/state/cuts.h"
#include "engine/coordinator/state/slots.h"

static bool has_salvaged_live_blocks(const struct co_shard *sh, uint8_t slot)
{
	return co_member_has_left(sh, slot) && sh->recovery.accepted >> slot & 1 &&
	       co_scan_is_done(sh, slot) && !sh->replica[slot].dirty.count;
}

/* The live blocks come first, because a write turns a damaged one into damaged history. */
static uint8_t find_formers(const struct co_shard *sh)
{
	uint8_t slots = 0;

	FOR_BITS (i, XBD_RULE(K21_SALVAGE) ? sh->members.former & co_slots_comparable(sh) : 0)
		if (has_salvaged_live_blocks(sh, (uint8_t)i))
			slots |= bit8(i);
	return slots;
}

void co_salvage_tick(struct co_shard *sh)
{
	struct co_history *h = &sh->history;
	uint8_t formers = sh->members.former ? find_formers(sh) : 0;
	uint8_t arrived = formers & (uint8_t)~h->formers;

	if (formers == h->formers)
		return;
	FOR_BITS (i, h->formers & (uint8_t)~formers)
		co_cuts_forget_replica(sh, (uint8_t)i);
	h->formers = formers;
	h->look_at = h->pause_ns = 0;
	if (!arrived)
		return;
	if (sh->co->fill->sh == sh) /* it may have passed the block that is needed */
		sh->co->fill->formers = 0;
	FOR_CUTS (sh, c)
		c->searched = 0;
	/* Reports of damage are ignored for up to ten minutes, so the lists may be that old. */
	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		co_cuts_relist(sh, i, 0);
}

static bool are_lists_current(const struct co_shard *sh, uint8_t slots)
{
	FOR_BITS (i, slots) {
		const struct co_cut_sync *s = &sh->history.sync[i];

		if (!s->is_listed || s->must_list || s->has_work || s->type)
			return false;
	}
	return true;
}

/* While the record of a snapshot is lost, no fill repairs its cut. */
static bool has_damaged_strays(const struct co_shard *sh, uint8_t members)
{
	FOR_BITS (i, sh->co->taking.keeps_strays ? members : 0)
		if (sh->history.sync[i].damage_at)
			return true;
	return false;
}

static bool may_need(const struct co_shard *sh, const struct co_cut *c, uint8_t members)
{
	if (co_cuts_is_pending(sh, c->version) || co_cuts_is_lost(sh, c))
		return false;
	return !(c->whole & members) || c->whole & c->damaged & members & ~c->searched;
}

bool co_salvage_is_done(const struct co_shard *sh, uint8_t slot)
{
	uint8_t members = co_slots_usable(sh) & co_slots_synced(sh);

	if (!has_salvaged_live_blocks(sh, slot))
		return false;
	if (!co_has_history(sh) || !XBD_RULE(K21_SALVAGE))
		return true;
	if (!(sh->history.formers >> slot & 1) || has_damaged_strays(sh, members) ||
	    !are_lists_current(sh, members | bit8(slot)))
		return false;
	FOR_CUTS (sh, c)
		if (may_need(sh, c, members))
			return false;
	return true;
}
