/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/resync/scan.h"

#include <string.h>

#include "engine/coordinator/state/dirty.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/link.h"
#include "engine/coordinator/state/torn.h"
#include "engine/core/rules.h"
#include "engine/coordinator/state/slots.h"

void co_scan_clear(struct co_replica *r)
{
	memset(r->scan, 0, sizeof(r->scan));
}

void co_scan_voter(struct co_shard *sh, uint8_t slot, uint8_t voters, uint64_t since)
{
	const struct co_standby_config *own = &sh->co->standby.cfg;

	XBD_ASSERT(voters >> slot & 1);
	if (XBD_RULE(T4_VOTER))
		since = co_torn_limit_commit_point(sh, since);
	sh->replica[slot].scan[0] =
		(struct co_scan){.needed = true, .ask = slot, .mark = voters, .since = since};
	/* Marks nothing: has another host written since this one had the volume? */
	if (!sh->recovery.served && sh->index < own->nepochs)
		sh->replica[slot].scan[1] =
			(struct co_scan){.needed = true,
					 .ask = slot,
					 .since = XBD_VER(own->epochs[sh->index], XBD_SEQ_MAX)};
}

void co_scan_learner(struct co_shard *sh, uint8_t slot, uint64_t since)
{
	struct co_scan scan = {.needed = true,
			       .ask = slot,
			       .mark = bit8(slot),
			       .since = co_torn_limit_commit_point(sh, since)};

	XBD_ASSERT(slot < XBD_REPLICAS_MAX);
	sh->replica[slot].scan[0] = scan;
	scan.ask = XBD_SLOT_NONE;
	sh->replica[slot].scan[1] = scan;
}

void co_scan_former(struct co_shard *sh, uint8_t slot)
{
	if (XBD_RULE(C17_SALVAGE))
		sh->replica[slot].scan[1] = (struct co_scan){.needed = true,
							     .ask = XBD_SLOT_NONE,
							     .mark = bit8(slot),
							     .since = UINT64_MAX};
}

bool co_scan_is_done(const struct co_shard *sh, uint8_t slot)
{
	for (unsigned w = 0; w < 2; w++)
		if (sh->replica[slot].scan[w].needed && !sh->replica[slot].scan[w].done)
			return false;
	return true;
}

/* A learner's second scan asks a voter, which must have all that was resolved: a synced one. */
static bool choose_voter(struct co_shard *sh, struct co_scan *sc)
{
	uint8_t synced = co_slots_synced(sh) & co_slots_usable(sh);
	uint8_t able = synced & co_slots_voting(sh);

	if (!able)
		able = synced;
	if (sc->ask != XBD_SLOT_NONE && (able >> sc->ask & 1))
		return true;
	if (!able)
		return false;
	sc->ask = (uint8_t)__builtin_ctz(able);
	sc->next = 0;
	sc->request_number = 0;
	return true;
}

/* What the replica that is asked lacks itself it cannot name. */
static void mark_what_it_lacks(struct co_shard *sh, const struct co_scan *sc)
{
	const struct co_dirty *d = &sh->replica[sc->ask].dirty;

	for (uint32_t r = 0; d->count && r < sh->nregions; r++)
		FOR_SLOTS (sh, i)
			if (co_dirty_has(d, r) && (sc->mark >> i & 1) && i != sc->ask)
				co_dirty_mark(sh, i, r * XBD_REGION_BLOCKS, 1);
}

static void send_question(struct co_shard *sh, struct co_scan *sc)
{
	struct xbd_send s = {
		.type = XBD_T_REGIONS,
		.sender = XBD_SLOT_NONE,
		.shard = sh->id,
		.block = sc->next,
		.ver2 = sc->since,
		.commit = sc->mark ? 0 : XBD_REGIONS_WRITTEN,
		.stamp = sh->co->now & XBD_STAMP_MASK,
	};

	if (!sc->request_number) /* a repetition keeps it, so that a late answer counts */
		sc->request_number = co_new_request_number(sh);
	s.ver = sc->request_number;
	sc->backoff_ns = co_link_next_wait_ns(sh, bit8(sc->ask), sc->backoff_ns);
	sc->at = sh->co->now + sc->backoff_ns;
	co_send_to(sh, bit8(sc->ask), &s);
}

void co_scan_tick(struct co_shard *sh)
{
	if (sh->phase == CO_OPENING || sh->phase == CO_DEAD)
		return;
	FOR_SLOTS (sh, i)
		for (unsigned w = 0; w < 2; w++) {
			struct co_scan *sc = &sh->replica[i].scan[w];

			if (!sc->needed || sc->done || sh->co->now < sc->at)
				continue;
			if (w == 1 && sc->mark && !choose_voter(sh, sc)) {
				sc->at = sh->co->now + CTL_FIRST_NS;
				continue;
			}
			if (w == 1 && sc->mark && sc->next == 0)
				mark_what_it_lacks(sh, sc);
			send_question(sh, sc);
		}
}

static uint64_t due_at(const struct co_scan *sc)
{
	return sc->needed && !sc->done ? sc->at : UINT64_MAX;
}

uint64_t co_scan_deadline(const struct co_shard *sh)
{
	uint64_t at = UINT64_MAX;

	if (sh->phase == CO_OPENING || sh->phase == CO_DEAD)
		return at;
	FOR_SLOTS_UNROLLED (sh, i) {
		at = min_u64(at, due_at(&sh->replica[i].scan[0]));
		at = min_u64(at, due_at(&sh->replica[i].scan[1]));
	}
	return at;
}

static void take_answer(struct co_shard *sh, struct co_scan *sc, const struct xbd_msg *m)
{
	uint32_t region = 0;
	bool has_data = false; /* clients do not write the book */

	XBD_ASSERT(sc->needed && !sc->done);
	for (uint32_t k = 0; k < m->h.count; k++) {
		memcpy(&region, m->body + (size_t)k * 4, 4);
		has_data |= region < XBD_BOOK_AT / XBD_REGION_BLOCKS;
		if (!co_region_blocks(sh, region))
			continue;
		FOR_SLOTS (sh, i)
			if (sc->mark >> i & 1)
				co_dirty_mark(sh, i, region * XBD_REGION_BLOCKS, 1);
	}
	if (has_data && co_is_voter(&sh->replica[sc->ask]) && sc->mark >> sc->ask & 1 &&
	    (sc->since == sh->recovery.commit_point || sh->members.lost))
		sh->recovery.newest_written = true;
	sh->recovery.others_wrote |= has_data && !sc->mark;
	sh->resync.progress_at = sh->co->now;
	sc->request_number = 0;
	sc->backoff_ns = 0;
	sc->at = sh->co->now;
	if ((m->h.flags & XBD_F_MORE) && m->h.count && sc->mark)
		sc->next = region + 1;
	else
		sc->done = true;
}

void co_scan_receive(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	if (XBD_STATUS(m->h.stamp) != XBD_S_OK)
		return;
	FOR_SLOTS (sh, i)
		for (unsigned w = 0; w < 2; w++) {
			struct co_scan *sc = &sh->replica[i].scan[w];

			if (sc->needed && !sc->done && sc->ask == slot && sc->request_number &&
			    sc->request_number == m->h.ver) {
				take_answer(sh, sc, m);
				return;
			}
		}
}
