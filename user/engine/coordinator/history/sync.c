/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/history/sync.h"

#include <string.h>

#include "engine/coordinator/resync/prepare.h"
#include "engine/coordinator/history/query.h"
#include "engine/coordinator/liveness/silence.h"
#include "engine/coordinator/state/cuts.h"
#include "engine/coordinator/state/slots.h"

/* A full or failed store is asked, too: dropping a cut gives it space. */
static bool is_reachable(const struct co_shard *sh, uint8_t slot)
{
	const struct co_replica *r = &sh->replica[slot];

	if (sh->history.formers >> slot & 1)
		return true;
	return co_slots_of_members(sh) >> slot & 1 && r->state >= REPLICA_VOTER && r->link.alive &&
	       sh->recovery.accepted >> slot & 1;
}

static bool choose_change(struct co_shard *sh, uint8_t slot, struct co_cut_sync *s)
{
	const struct co_history *h = &sh->history;
	const struct co_take *take = sh->co->taking.take;

	for (uint32_t i = h->ncuts; s->has_work && i--;) {
		const struct co_cut *c = &h->cut[i];

		if (!((c->add | c->seal) >> slot & 1))
			continue;
		s->cut = c->version;
		s->action = XBD_CUT_SEAL;
		if (c->add >> slot & 1)
			s->action = c->whole || (take && take->ignores_space) ? XBD_CUT_ADD
									      : XBD_CUT_NEW;
		/* On a nearly full store, the space for the live blocks comes first. */
		if (s->action == XBD_CUT_ADD && !co_cuts_is_pending(sh, s->cut) &&
		    co_is_preparing(sh, slot) && !(sh->history.formers >> slot & 1))
			s->action = XBD_CUT_NEW;
		return true;
	}
	s->has_work = false;
	s->cut = s->stray;
	s->action = XBD_CUT_DROP;
	return s->stray;
}

static void choose_message(struct co_shard *sh, uint8_t slot, struct co_cut_sync *s)
{
	/* a resync may lower versions, and the store is then no longer whole */
	if (!s->was_synced && co_is_synced(&sh->replica[slot])) {
		s->was_synced = true;
		s->is_listed = false;
		co_cuts_relist(sh, slot, 0);
	}
	if (choose_change(sh, slot, s)) {
		s->type = XBD_T_CUT;
	} else if (s->must_list) {
		s->type = XBD_T_CUTS;
		s->cut = s->list_from;
		s->must_list = false;
	}
}

void co_cut_sync_tick(struct co_shard *sh)
{
	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++) {
		struct co_cut_sync *s = &sh->history.sync[i];
		struct xbd_send m;

		if (!is_reachable(sh, i))
			continue;
		if (!s->type)
			choose_message(sh, i, s);
		m = (struct xbd_send){.type = s->type, .ver2 = s->cut, .commit = s->action};
		if (s->type == XBD_T_CUTS) {
			m.ver2 = rec_volume_tag(&sh->record.volume);
			m.commit = s->cut;
		}
		if (s->type)
			co_query_send(sh, i, &s->query, m);
	}
}

uint64_t co_cut_sync_deadline(const struct co_shard *sh)
{
	uint64_t at = UINT64_MAX;

	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++) {
		const struct co_cut_sync *s = &sh->history.sync[i];

		if ((s->type || s->has_work || s->stray || s->must_list) && is_reachable(sh, i))
			at = min_u64(at, s->query.at);
	}
	return at;
}

/* A shard opens with a majority, so a healthy store may be a few round trips behind. */
static bool is_arriving(const struct co_shard *sh, uint8_t slot)
{
	return co_slots_of_members(sh) >> slot & 1 && !is_reachable(sh, slot) &&
	       !sh->replica[slot].link.failed_at && !co_silence_is_too_long(sh, slot) &&
	       sh->co->now < sh->recovery.majority_at + STUCK_NS;
}

bool co_cut_sync_is_busy(const struct co_shard *sh)
{
	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		if (is_arriving(sh, i))
			return true;
	return co_cut_sync_deadline(sh) != UINT64_MAX;
}

static void set_slot(uint8_t *slots, uint8_t slot, bool value)
{
	*slots = (uint8_t)((*slots & ~bit8(slot)) | value << slot);
}

static void note_cut(struct co_cut *c, uint8_t slot, bool is_present, uint32_t flags)
{
	set_slot(&c->present, slot, is_present);
	set_slot(&c->whole, slot, flags & XBD_CUT_F_WHOLE);
	set_slot(&c->damaged, slot, flags & XBD_CUT_F_DAMAGED);
}

static void take_list(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct co_history *h = &sh->history;
	struct co_cut_sync *s = &h->sync[slot];
	uint32_t i = co_cuts_rank(sh, s->cut);
	struct xbd_cut held = {0};

	for (uint32_t k = 0; k < m->h.count; k++) {
		memcpy(&held, m->body + k * sizeof(held), sizeof(held));
		while (i < h->ncuts && h->cut[i].version < held.ver)
			note_cut(&h->cut[i++], slot, false, 0);
		if (i < h->ncuts && h->cut[i].version == held.ver)
			note_cut(&h->cut[i++], slot, true, held.flags);
		else if (sh->co->taking.keeps_strays || h->formers >> slot & 1)
			continue;
		else if (!s->stray)
			s->stray = held.ver;
		else
			co_cuts_relist(sh, slot, held.ver);
	}
	if (m->h.flags & XBD_F_MORE && m->h.count) {
		co_cuts_relist(sh, slot, held.ver + 1);
		return;
	}
	while (i < h->ncuts)
		note_cut(&h->cut[i++], slot, false, 0);
	s->is_listed = true;
}

static void take_outcome(struct co_shard *sh, uint8_t slot, uint8_t status)
{
	struct co_history *h = &sh->history;
	struct co_cut_sync *s = &h->sync[slot];
	struct co_cut *c = co_cuts_find(sh, s->cut);

	if (s->action == XBD_CUT_DROP)
		s->stray = 0;
	if (s->action == XBD_CUT_NEW && status == XBD_S_NOSPACE && s->cut == h->taken)
		h->full |= bit8(slot);
	if (!c || s->action == XBD_CUT_DROP)
		return;
	if (s->action != XBD_CUT_SEAL)
		co_prepare_note_outcome(sh, slot, status == XBD_S_OK);
	set_slot(s->action == XBD_CUT_SEAL ? &c->seal : &c->add, slot, false);
	if (status == XBD_S_OK)
		set_slot(s->action == XBD_CUT_SEAL ? &c->whole : &c->present, slot, true);
	/* Has the fill left damage for which a store that has left must be searched? */
	if (s->action == XBD_CUT_SEAL && h->formers && !(c->searched >> slot & 1))
		co_cuts_relist(sh, slot, c->version);
}

void co_cut_sync_receive(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct co_history *h = &sh->history;
	uint8_t status = XBD_STATUS(m->h.stamp);
	struct co_cut_sync *s;

	if (slot == XBD_SLOT_WITNESS)
		return;
	s = &h->sync[slot];
	if (!s->type || m->h.type != s->type + 1 || m->h.ver != s->query.number)
		return;
	if (s->type == XBD_T_CUT)
		take_outcome(sh, slot, status);
	else if (status == XBD_S_OK)
		take_list(sh, slot, m);
	s->type = 0;
	s->query = (struct co_query){0};
	if (status != XBD_S_OK) {
		s->query.at = sh->co->now + CTL_MAX_NS;
		co_cuts_relist(sh, slot, s->cut);
	}
	if (!h->pause_ns || h->look_at == UINT64_MAX)
		h->look_at = sh->co->now;
}
