/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/liveness/lease.h"

#include "engine/coordinator/liveness/alive.h"
#include "engine/coordinator/liveness/batch.h"
#include "engine/coordinator/liveness/defer.h"
#include "engine/coordinator/liveness/rest.h"
#include "engine/coordinator/read/read.h"
#include "engine/coordinator/state/admission.h"
#include "engine/coordinator/state/awake.h"
#include "engine/coordinator/state/cuts.h"
#include "engine/coordinator/state/damaged.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/link.h"
#include "engine/coordinator/state/slots.h"
#include "engine/coordinator/write/ack.h"
#include "engine/coordinator/write/inflight.h"
#include "engine/coordinator/write/space.h"

#define SEQ_SPARE	 (1ull << 32)  /* more requests than can be issued between two leases */
#define RECORD_CHANGE_NS (300 * NS_MS) /* it should say something else for that long */
#define AWAY_NS		 (120 * NS_S)  /* longer than most reboots */

void co_lease_set_grant(struct co *co, struct co_replica *r, uint64_t grant_ms)
{
	uint64_t certain_ms = min_u64(grant_ms, co->cfg.lease_max_ms);

	r->grant_ns =
		XBD_RULE(A9_GRANTED) ? min_u64(co->lease_ns, certain_ms * NS_MS) : co->lease_ns;
	/* A store whose lease lapses takes the volume for unused. */
	co->lease_every_ns = min_u64(co->lease_every_ns, max_u64(certain_ms, 1) * NS_MS / 3);
}

void co_lease_refresh(struct co_shard *sh)
{
	if (sh->phase != CO_SERVING || sh->co->now < sh->leases.aging_at)
		return;
	sh->leases.renew_at = sh->co->now;
	co_wake(sh);
}

static void set_next_round(struct co *co, uint64_t at)
{
	co->renew_at = at;
	co->deferral.allowed = false;
	for (uint32_t i = 0; i < co->cfg.nshards; i++)
		if (co->shards[i].phase == CO_SERVING)
			co->shards[i].leases.renew_at = at;
}

static bool is_confirmed(const struct co_shard *sh)
{
	uint8_t slots = 0;

	FOR_SLOTS (sh, i)
		if (sh->replica[i].leased_at >= sh->co->owned_at)
			slots |= bit8(i);
	return sh->phase == CO_SERVING && co_has_majority(sh, &sh->record, slots);
}

/*
 * Two hosts that open at the same time can each take a shard that the other has just opened. Leases
 * that were requested after the last shard opened prove that this host had all of them at that
 * time.
 */
static void confirm_volume(struct co *co)
{
	while (co->confirmed < co->cfg.nshards && is_confirmed(&co->shards[co->confirmed]))
		co->confirmed++;
	if (co->confirmed == co->cfg.nshards)
		co->confirmed = CO_CONFIRMED;
}

static void begin_confirmation(struct co *co)
{
	co->confirmed = co->cfg.nshards == 1 || !XBD_RULE(A21_ALL_SHARDS) ? CO_CONFIRMED : 0;
	if (co->confirmed != CO_CONFIRMED && co_is_serving(co))
		set_next_round(co, co->now);
}

void co_lease_begin(struct co_shard *sh)
{
	sh->leases.suspended = false;
	sh->leases.renew_at = sh->leases.begun_at = sh->co->now; /* the first ones at once */
	if (sh->co->renew_at == UINT64_MAX)
		sh->co->renew_at = sh->co->now + sh->co->lease_every_ns;
	if (sh->co->confirmed != CO_CONFIRMED)
		begin_confirmation(sh->co);
}

void co_lease_end(struct co_shard *sh)
{
	sh->leases.renew_at = UINT64_MAX;
	sh->leases.record_change_at = 0;
	sh->leases.unwatched = 0;
}

static void send_lease(struct co_shard *sh, uint8_t slot, uint8_t type)
{
	struct xbd_send s = {
		.type = type,
		.sender = XBD_SLOT_NONE,
		.shard = sh->id,
		.ver = co_new_request_number(sh),
		.block = sh->co->spare.keeps_cuts ? XBD_LEASE_KEEPS_CUTS : 0,
		.commit = slot == XBD_SLOT_WITNESS ? 0 : co_inflight_commit_point(sh, slot),
		.stamp = sh->co->now & XBD_STAMP_MASK,
	};

	if (type == XBD_T_LEASE) {
		s.ver2 = co_rest_tell(sh->co);
		if (co_rests(sh->co))
			sh->leases.rested = s.ver;
		else
			sh->leases.aging_at = min_u64(sh->leases.aging_at,
						      sh->co->now + sh->replica[slot].grant_ns / 2);
		co_space_note_question(sh, slot, s.ver);
		co_batch_add(sh, slot, &s);
	} else {
		s.ver2 = sh == sh->co->shards ? co_use_word(sh->co, USE_LEFT) : 0;
		co_send_to(sh, bit8(slot), &s);
	}
}

static void check_quorum(struct co_shard *sh)
{
	uint8_t voters = co_slots_counting(sh) & co_slots_usable(sh);
	unsigned votes = count_bits(voters);
	bool ok = votes >= sh->record.w && (co_is_majority_heard(sh) || co_defer_is_recent(sh->co));

	if (co_rests(sh->co) || sh->co->now - sh->leases.begun_at < sh->co->lease_ns)
		return; /* there are none, or the first ones are on their way */

	if (ok && sh->leases.suspended) {
		sh->leases.suspended = false;
		co_report(sh, CO_EVENT_RESUMED, XBD_SLOT_NONE, votes);
	} else if (!ok && !sh->leases.suspended) {
		sh->leases.suspended = true;
		sh->co->n.suspends++;
		co_report(sh, CO_EVENT_SUSPENDED, XBD_SLOT_NONE,
			  count_bits(voters & co_slots_heard(sh)));
	}
}

/* Replicas that answer, but have kept the oldest write waiting for too long: their disk hangs, or
 * only small packets get through. */
static uint8_t find_slow_slots(const struct co_shard *sh)
{
	FOR_WRITES (sh, op)
		if (op->phase == OP_WRITES)
			return sh->co->now - op->write.issued_at >= sh->co->lag_ns
				       ? (uint8_t)~op->write.voted
				       : 0;
	return 0;
}

/* The slots of which the record should say something else. In in-sync mode D is the set that holds
 * every write and follows which replicas are there; a new witness is named when all of them are. */
static uint8_t find_outdated_slots(const struct co_shard *sh)
{
	const struct xbd_record *rec = &sh->record;
	bool witness = co_has_new_witness(sh, rec);
	uint8_t want = 0, there = 0;

	FOR_SLOTS (sh, i) {
		const struct co_replica *r = &sh->replica[i];

		if (!r->link.alive || r->link.failed_at)
			continue;
		there |= bit8(i);
		if (i != XBD_SLOT_WITNESS && co_is_synced(r) && !r->identity.foreign)
			want |= bit8(i);
	}
	want &= rec_slots(rec) & (uint8_t)~find_slow_slots(sh);
	if (count_bits(want) < rec_min_copies(rec) || !co_has_majority(sh, rec, there))
		return 0;
	return (rec_in_sync(rec) ? want ^ rec->d_mask : 0) |
	       (witness && want == rec_slots(rec) ? bit8(XBD_SLOT_WITNESS) : 0);
}

/*
 * Only a new epoch can record that a member acknowledges no writes. Without that record, an opening
 * after a crash of another store would wait for a node that has long been dead.
 */
static bool has_lost_member(const struct co_shard *sh)
{
	const struct xbd_record *rec = &sh->record;
	uint8_t gone = 0, current = 0;

	FOR_BITS (i, rec->d_mask & co_slots_promised(sh)) {
		const struct co_replica *r = &sh->replica[i];

		if (r->link.asked_at && sh->co->now - r->link.asked_at >= AWAY_NS)
			gone |= bit8(i);
		else if (co_is_synced(r) && !r->dirty.count)
			current |= bit8(i);
	}
	return gone && !rec_has_witness(rec) &&
	       count_bits(current & co_slots_usable(sh)) >= rec->w && XBD_RULE(W8_AWAY);
}

static void check_record(struct co_shard *sh)
{
	struct co_leases *l = &sh->leases;
	uint8_t slots, omitted;

	if (sh->admission.wanted)
		co_admission_add(sh, sh->admission.wanted);
	if (has_lost_member(sh))
		co_want_new_epoch(sh);
	if (!rec_in_sync(&sh->record) && !co_has_new_witness(sh, &sh->record))
		return;
	slots = find_outdated_slots(sh);
	omitted = slots & sh->record.d_mask;
	if (!slots) {
		l->record_change_at = 0;
	} else if (!l->record_change_at) {
		l->record_change_at = sh->co->now;
	} else if (sh->co->now - l->record_change_at >= RECORD_CHANGE_NS) {
		l->record_change_at = 0;
		if (omitted)
			co_admission_omit(sh, omitted);
		else
			co_admission_add(sh, slots);
	}
}

bool co_lease_tick(struct co_shard *sh)
{
	struct co *co = sh->co;

	if (sh->phase != CO_SERVING || co->now < sh->leases.renew_at)
		return false;
	sh->leases.renew_at = co->renew_at;
	sh->leases.aging_at = UINT64_MAX;
	sh->leases.round = XBD_VER(sh->epoch, sh->request_number & XBD_SEQ_MAX);
	sh->leases.unwatched = 0;
	FOR_SLOTS (sh, i) {
		if (co_has_promised(&sh->replica[i]))
			send_lease(sh, i, XBD_T_LEASE);
		co_alive_check(sh, i);
	}
	check_quorum(sh);
	check_record(sh);
	if (sh->writes.seq > XBD_SEQ_MAX - SEQ_SPARE ||
	    (sh->request_number > XBD_SEQ_MAX - SEQ_SPARE && XBD_RULE(A11_NUMBERS)))
		co_want_new_epoch(sh); /* which starts from 0 */
	return sh->new_epoch_wanted;
}

/* The leases have run out meanwhile: new ones at once. */
static void end_rest(struct co *co)
{
	co_rest_end(co);
	set_next_round(co, co->now);
	for (uint32_t i = 0; i < co->cfg.nshards; i++) {
		co->shards[i].leases.begun_at = co->now;
		if (list_is_linked(&co->shards[i].awake)) /* stores that are down: ask them, too */
			co_wake(&co->shards[i]);
	}
}

static bool is_round_due(const struct co *co)
{
	return co->now >= co->renew_at && co->now >= co_defer_deadline(co);
}

bool co_lease_is_due(struct co *co)
{
	if (co_rest_goes_on(co))
		set_next_round(co, co->now + co->rest_every_ns);
	if (co_rest_is_curious(co))
		set_next_round(co, co->now);
	if (is_round_due(co))
		co_rest_choose(co);
	if (co_rest_is_over(co))
		end_rest(co);
	if (!is_round_due(co))
		return false;
	co_defer_note_round(co);
	co->renew_at = co->now + co->lease_every_ns;
	return true;
}

uint64_t co_lease_deadline(const struct co *co)
{
	return co_rest_is_over(co) || co_rest_is_curious(co) ? 0 : co_defer_deadline(co);
}

/* An answer grants a lease if its question asked for one, from the time of the question on. */
static void take_lease(struct co_shard *sh, uint8_t slot, uint64_t request, uint64_t sent)
{
	struct co_replica *r = &sh->replica[slot];
	bool was_over = !r->leased_at || r->leased_at + r->grant_ns <= sh->co->now;

	if (request <= sh->leases.rested && XBD_RULE(A9_ASKED))
		return;
	if (sent > r->leased_at && sent <= sh->co->now) /* a stamp from the future wraps */
		r->leased_at = sent;
	if (was_over)
		co_read_use_leases(sh);
}

enum co_lease_answer co_lease_receive(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct co_replica *r = &sh->replica[slot];
	uint64_t sent = co_stamp_time(sh->co->now, m->h.stamp & XBD_STAMP_MASK);
	uint8_t status = XBD_STATUS(m->h.stamp);

	if (status == XBD_S_INVALID)
		return LEASE_OF_RESTARTED_NODE;
	if (!co_has_promised(r))
		return LEASE_RENEWED;
	if (status == XBD_S_NOTSYNCED && (!co_is_synced(r) || sent <= r->synced_at))
		status = XBD_S_OK; /* a learner, or an answer from before it was synced */
	if (status != XBD_S_OK) {
		co_report(sh, CO_EVENT_BLANK, slot, status);
		return LEASE_OF_OTHER_STORE;
	}
	if (m->h.flags & XBD_F_BAD && sh->phase == CO_SERVING &&
	    co_region_blocks(sh, m->h.block / XBD_REGION_BLOCKS))
		co_damaged_note_report(sh, slot, m->h.block, m->h.ver2); /* found by a scrub */
	if (m->h.flags & XBD_F_BAD && m->h.block == XBD_BAD_HISTORY)
		co_cuts_note_damage(sh, slot);
	take_lease(sh, slot, m->h.ver, sent);
	if (!(m->h.flags & XBD_F_BAD) && m->h.ver2 & XBD_LEASED_UNWATCHED &&
	    m->h.ver > sh->leases.round)
		sh->leases.unwatched |= bit8(slot);
	confirm_volume(sh->co);
	if (slot != XBD_SLOT_WITNESS)
		co_space_note_answer(sh, slot, &m->h, sent);
	if (sh->leases.suspended)
		check_quorum(sh);
	if (sh->phase == CO_SERVING)
		co_ack_note_lease(sh);
	return LEASE_RENEWED;
}

void co_lease_forget(struct co_replica *r)
{
	r->leased_at = 0;
}

void co_lease_release(struct co_shard *sh)
{
	FOR_SLOTS (sh, i)
		if (co_has_promised(&sh->replica[i]))
			send_lease(sh, i, XBD_T_RELEASE);
	sh->leases.renew_at = UINT64_MAX;
	FOR_SLOTS (sh, i)
		co_lease_forget(&sh->replica[i]);
}
