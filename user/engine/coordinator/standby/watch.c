/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/standby/watch.h"

#include <string.h>

#include "engine/coordinator/recovery/epoch.h"
#include "engine/coordinator/standby/reach.h"
#include "engine/coordinator/standby/written.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/slots.h"

#define HURRY_NS (5 * NS_MS) /* between questions when clients have begun to wait */
#define BOOT_MS	 100u	     /* an owner that was not heard later than that was never heard */

/* A lease as the stores count it. All other times are parts or multiples of it. */
static uint64_t grace_ns(const struct co *co)
{
	return co->lease_ns + co->lease_ns / 10;
}

/* Answers further apart than that leave room for a lease to have been lost on its way. */
static uint64_t gap_ns(const struct co *co)
{
	return co->lease_ns * 3 / 4;
}

static bool is_wanted(const struct co *co)
{
	return co->standby.wanted || co->waiting.first;
}

/* How long others come first: those with clients, then those of a lower rank. */
static uint64_t yield_ns(const struct co *co)
{
	const struct co_standby *w = &co->standby;

	if (w->wanted_at)
		return w->jitter_ns;
	return w->jitter_ns + (w->cfg.rank + 1ull) * (co->lease_ns / 3);
}

static bool is_fresh(const struct co *co, const struct co_sighting *s)
{
	return s->at && co->now - s->at <= gap_ns(co);
}

static bool is_closed(const struct co *co, const struct co_sighting *s)
{
	const struct co_standby *w = &co->standby;
	/* The other host may have to wait out a store that has missed the release. */
	uint64_t leave_ns = (w->wanted_at ? 1 : 3) * grace_ns(co);

	if (!s->closed_at || s->promised != w->highest)
		return false;
	/* the host that has asked for the volume comes first */
	if (s->promised == w->cfg.released && co->now - w->released_at < leave_ns &&
	    XBD_RULE(S5_RELEASED))
		return false;
	return s->at - s->closed_at >= (w->cfg.wants_unused ? w->jitter_ns : yield_ns(co));
}

static bool is_silent(const struct co *co, const struct co_sighting *s)
{
	uint64_t silent_ns = s->quiet_ns, enough_ns = grace_ns(co) + yield_ns(co);

	if (s->quiet_ns < co->standby.cfg.silence_ms * NS_MS)
		return false;
	if (XBD_RULE(S2_WATCHED))
		silent_ns = min_u64(silent_ns, s->at - s->since);
	if (silent_ns < enough_ns && XBD_RULE(S1_SILENT))
		return false;
	if (!s->may_rest || !XBD_RULE(S3_REST))
		return true;
	/* An owner that rests ends that when it hears that clients wait. */
	return (s->poked_at && s->at >= s->poked_at + enough_ns) ||
	       s->quiet_ns >= co->rest_every_ns + co->rest_every_ns / 5 + enough_ns;
}

static bool most_stores(const struct co *co,
			bool (*say)(const struct co *co, const struct co_sighting *s))
{
	const struct co_standby *w = &co->standby;
	uint8_t slots = 0;

	FOR_SLOTS (co->shards, i)
		if (say(co, &w->store[i]))
			slots |= bit8(i);
	/* Disks that were declared lost stay in the catalogue, but have no vote. */
	if (w->ballot && XBD_RULE(S8_MEMBERS))
		return co_is_majority(slots, w->members) && co_is_majority(slots, w->base);
	return co_reach_is_majority(co->shards, slots);
}

static uint64_t find_replying_nodes(const struct co *co, uint64_t within_ns)
{
	uint64_t nodes = 0;

	for (uint32_t i = 0; i < co->cfg.nnodes; i++)
		if (co->node[i].replied_at && co->now - co->node[i].replied_at <= within_ns)
			nodes |= 1ull << i;
	return nodes;
}

static bool reaches_other_shards(const struct co *co, uint64_t within_ns)
{
	return co->standby.cfg.only_watches ||
	       co_reach_all_shards(co, 1, find_replying_nodes(co, within_ns));
}

static uint64_t longest_gap_ns(const struct co *co)
{
	return co->rest_every_ns / 5 + gap_ns(co);
}

static bool needs_record(const struct co *co)
{
	const struct co_standby *w = &co->standby;

	FOR_SLOTS (co->shards, i)
		if (!is_fresh(co, &w->store[i]))
			return w->ballot < w->highest;
	return false;
}

static bool is_working(const struct co *co, const struct co_sighting *s)
{
	const struct disk_report *disk =
		&co->node[co->shards->replica[s - co->standby.store].node].disk;

	return is_fresh(co, s) && !disk->hung && !disk->failed;
}

static bool is_free(const struct co *co, const struct co_sighting *s)
{
	return is_fresh(co, s) && (is_closed(co, s) || is_silent(co, s));
}

static bool has_closed(const struct co *co, const struct co_sighting *s)
{
	return s->closed_at != 0;
}

static bool was_handed_over(const struct co *co)
{
	FOR_SLOTS (co->shards, i)
		if (co->standby.store[i].poked_at)
			return most_stores(co, has_closed);
	return false;
}

/* Before that time, the store also reports an owner that was not idle, and has died. */
static bool sees_rest(const struct co *co, const struct co_sighting *s)
{
	return is_fresh(co, s) && s->may_rest &&
	       s->quiet_ns >= XBD_UNWATCHED_LEASES * co->lease_ns &&
	       s->quiet_ns < co->rest_every_ns - co->rest_every_ns / 5;
}

static uint64_t choose_pause(const struct co *co)
{
	const struct co_standby *w = &co->standby;
	bool may_slow_down = !w->cfg.wants_unused || w->cfg.is_patient;

	if (!w->wanted_at)
		return may_slow_down && most_stores(co, sees_rest) ? co->rest_every_ns / 5
								   : co->lease_ns / 3;
	return co->now - w->wanted_at < 2 * grace_ns(co) ? min_u64(HURRY_NS, co->lease_ns / 3)
							 : co->lease_ns / 12;
}

static uint64_t choose_want_flags(const struct co *co)
{
	const struct co_standby *w = &co->standby;
	uint64_t flags = 0;

	if (!w->able)
		return 0;
	if (!w->wanted_at)
		return w->cfg.wants_unused && co->now >= w->ask_unused_at ? XBD_WANT_UNUSED : 0;
	if (w->cfg.wrote_in && co_standby_is_overwritten(co))
		return 0;
	/* The check of many shards takes longer than a new owner delays its first write. */
	if (w->cfg.wrote_in && w->cfg.may_ask && XBD_RULE(S18_ANNOUNCED))
		flags = w->cfg.only_readers ? XBD_WANT_READER : XBD_WANT_WRITER;
	if (w->cfg.wrote_in && (!w->checked || w->cfg.only_watches))
		return flags;
	return flags | (w->cfg.may_ask ? XBD_WANT_HANDOVER : 0) |
	       (w->cfg.follows_clients ? XBD_WANT_ABLE : 0) |
	       (w->cfg.wrote_in ? XBD_WANT_CHECKED : 0);
}

static void ask_store(struct co *co, uint8_t slot)
{
	struct co_standby *w = &co->standby;
	struct co_sighting *s = &w->store[slot];
	uint64_t node = 1ull << co->shards->replica[slot].node;
	struct xbd_send m = {.sender = XBD_SLOT_NONE,
			     .shard = co->shards->id,
			     .stamp = co->now & XBD_STAMP_MASK};

	co_send_probe(co->shards, co->shards->replica[slot].node);
	if (is_fresh(co, s) && needs_record(co)) {
		m.type = XBD_T_STATE;
		co->effects.send(co->ctx, node, &m);
	}
	m.commit = choose_want_flags(co);
	if ((!w->wanted_at && !m.commit) || !s->relays || s->closed_at)
		return;
	m.type = XBD_T_WANT;
	m.ver = XBD_VER(s->promised, 0);
	m.ver2 = w->cfg.wrote_in;
	co->effects.send(co->ctx, node, &m);
	if (w->wanted_at && !s->poked_at)
		s->poked_at = co->now;
}

/* A new owner, or one that tries: all that was seen is about the one before. */
static void note_epoch(struct co *co, uint32_t promised)
{
	struct co_standby *w = &co->standby;

	if (promised <= w->highest)
		return;
	w->highest = promised;
	w->ballot = 0;
	co_written_reset(co);
	for (unsigned i = 0; i < XBD_SLOTS; i++) {
		w->store[i].since = w->store[i].at;
		w->store[i].poked_at = 0;
	}
}

bool co_watch_ignores(const struct co *co, const struct xbd_msg *m)
{
	struct xbd_info info;

	XBD_ASSERT(m->h.type == XBD_T_INFO_R);
	memcpy(&info, m->body, sizeof(info));
	return co_watches(co) && xbd_info_is_too_old(&info);
}

void co_watch_receive(struct co *co, uint8_t slot, const struct xbd_msg *m)
{
	uint64_t age_ns = (co->now - m->h.stamp) & XBD_STAMP_MASK;
	struct co_sighting *s = &co->standby.store[slot];
	struct xbd_info info;
	bool unheard;

	XBD_ASSERT(co_watches(co) && m->body_len == sizeof(info));
	memcpy(&info, m->body, sizeof(info));
	if (!(info.flags & XBD_INFO_HELD) || age_ns > gap_ns(co) || co->now - age_ns <= s->asked_at)
		return;
	note_epoch(co, info.promised);
	if (!is_fresh(co, s) || s->promised != info.promised) {
		s->since = co->now;
		s->poked_at = s->closed_at = 0;
	}
	/* A store that has started does not know of an owner that rests, nor where to find it. */
	unheard = info.quiet_ms + BOOT_MS >= info.alive_ms && info.promised > 1;
	s->asked_at = co->now - age_ns;
	s->at = co->now;
	s->promised = info.promised;
	s->quiet_ns = info.quiet_ms * NS_MS;
	s->may_rest = info.flags & XBD_INFO_OWNED || unheard;
	/* Clients that wait count for more than an idle owner that no node can wake. */
	s->relays = !unheard || co->standby.cfg.follows_clients;
	s->closed_at = !(info.flags & XBD_INFO_CLOSED) ? 0 : s->closed_at ? s->closed_at : co->now;
}

void co_watch_receive_state(struct co *co, const struct xbd_msg *m)
{
	struct co_standby *w = &co->standby;
	struct xbd_state st;
	uint8_t witness;

	if (XBD_STATUS(m->h.stamp) != XBD_S_OK || m->h.block != co->shards->id)
		return;
	memcpy(&st, m->body, sizeof(st));
	/* A store that missed the last owner, or is still being filled, may have an old record. */
	if (st.retired || st.prom != w->highest || st.rec.bal <= w->ballot ||
	    !uuid_equal(&st.rec.volume, &co->shards->catalogue.volume))
		return;
	witness = rec_has_witness(&st.rec) ? bit8(XBD_SLOT_WITNESS) : 0;
	w->ballot = st.rec.bal;
	w->members = rec_slots(&st.rec) | witness;
	if (!uuid_zero(&st.rec.base_witness))
		witness = bit8(XBD_SLOT_WITNESS);
	w->base = rec_used(st.rec.base) | witness;
}

/*
 * Only the first shard: of two standbys that come at once, the one that does not get it must not
 * have fenced the other in any shard.
 */
static void take_volume(struct co *co)
{
	struct co_standby *w = &co->standby;

	w->is_borrowed = was_handed_over(co) && !w->cfg.wrote_in && !w->cfg.is_summoned;
	w->taking = true;
	w->give_up_at = 0;
	co->shards->seen_epoch = max_u64(co->shards->seen_epoch, w->highest);
	co_epoch_begin(co->shards);
}

static void give_way(struct co *co)
{
	struct co_standby *w = &co->standby;

	XBD_ASSERT(co->shards->phase == CO_OPENING);
	co->shards->phase = CO_DEAD;
	if (list_is_linked(&co->shards->awake))
		list_remove(&co->shards->awake);
	memset(w->store, 0, sizeof(w->store));
	w->taking = false;
	w->ask_at = co->now;
	w->jitter_ns = co_random(co) % (co->lease_ns / 3);
}

bool co_watch_receive_stale(struct co *co, const struct xbd_msg *m)
{
	struct co_standby *w = &co->standby;
	uint32_t promised = XBD_VER_EPOCH(m->h.ver), epoch = co->shards->epoch;

	if (!w->taking || co->shards->phase != CO_OPENING || !XBD_RULE(S4_YIELDS))
		return false;
	if (XBD_VER_EPOCH(m->h.ver2) != epoch || promised < epoch)
		return true;
	if (promised > epoch)
		give_way(co);
	else if (!w->give_up_at) /* one of the two may still get a majority */
		w->give_up_at = co->now + co->lease_ns / 2;
	return true;
}

/* The epochs of a volume's shards are mostly the same: guessing so saves a round. */
static void open_other_shards(struct co *co)
{
	co->standby.on = co->standby.taking = false;
	for (uint32_t i = 1; i < co->cfg.nshards; i++) {
		struct co_shard *sh = &co->shards[i];

		sh->seen_epoch = max_u64(sh->seen_epoch, co->shards->epoch - 1);
		co_epoch_begin(sh);
	}
}

static void watch_stores(struct co *co)
{
	struct co_standby *w = &co->standby;
	bool able = most_stores(co, is_working) &&
		    co_reach_all_shards(
			    co, 1, find_replying_nodes(co, gap_ns(co)) & ~co_reach_bad_disks(co));

	if (able && !w->able && w->wanted_at)
		w->ask_at = co->now;
	w->able = able;
	if (is_wanted(co) && !w->wanted_at)
		w->wanted_at = w->ask_at = co->now;
	if (!is_wanted(co) && w->wanted_at) {
		w->wanted_at = 0;
		for (unsigned i = 0; i < XBD_SLOTS; i++)
			w->store[i].poked_at = 0;
	}
	/* Not only if able: a disk whose reads hang can still be a part of a majority. */
	if (!w->cfg.only_watches && most_stores(co, is_free) &&
	    reaches_other_shards(co, gap_ns(co))) {
		take_volume(co);
		return;
	}
	if (co->now < w->ask_at)
		return;
	co_written_query(co, find_replying_nodes(co, gap_ns(co)));
	FOR_SLOTS (co->shards, i)
		ask_store(co, i);
	if (choose_want_flags(co) == XBD_WANT_UNUSED)
		w->ask_unused_at = co->now + 3 * co->lease_ns;
	co_reach_probe(co, find_replying_nodes(co, longest_gap_ns(co)));
	w->ask_at = co->now + choose_pause(co);
}

void co_watch_tick(struct co *co)
{
	struct co_standby *w = &co->standby;

	if (w->taking && co->shards->phase != CO_OPENING)
		open_other_shards(co);
	else if (w->taking && w->give_up_at && co->now >= w->give_up_at)
		give_way(co);
	if (co_watches(co))
		watch_stores(co);
}

uint64_t co_watch_deadline(const struct co *co)
{
	const struct co_standby *w = &co->standby;

	if (co_watches(co))
		return is_wanted(co) == !w->wanted_at ? 0 : w->ask_at;
	if (w->taking && co->shards->phase != CO_OPENING)
		return 0;
	return w->taking && w->give_up_at ? w->give_up_at : UINT64_MAX;
}

void co_stand_by(struct co *co, uint64_t now_ns, const struct co_standby_config *cfg)
{
	XBD_ASSERT(now_ns >= co->now && !co->shards->epoch && !co->cfg.yields);
	co->now = now_ns;
	co->standby = (struct co_standby){.cfg = *cfg, .on = true, .released_at = now_ns};
}

void co_standby_take_if_free(struct co *co, uint32_t last_epoch)
{
	XBD_ASSERT(co_watches(co) && !co->standby.highest);
	co->standby.highest = last_epoch;
	take_volume(co);
}

void co_standby_configure(struct co *co, const struct co_standby_config *cfg)
{
	if (cfg->wrote_in != co->standby.cfg.wrote_in)
		co_written_reset(co);
	co->standby.cfg = *cfg;
}

bool co_has_begun_opening(const struct co *co)
{
	return !co_watches(co) && (co->standby.taking || co->shards->epoch);
}

void co_standby_set_wanted(struct co *co, bool wanted)
{
	co->standby.wanted = wanted;
}

static bool has_answered(const struct co *co, const struct co_sighting *s)
{
	return s->at && co->now - s->at <= longest_gap_ns(co);
}

enum co_standby_state co_standby_state(const struct co *co)
{
	const struct co_standby *w = &co->standby;

	if (!co_watches(co))
		return w->on ? CO_STANDBY_TAKING : CO_STANDBY_OFF;
	if (!most_stores(co, has_answered) || !reaches_other_shards(co, longest_gap_ns(co)))
		return CO_STANDBY_BLIND;
	if (w->cfg.only_watches && most_stores(co, is_free))
		return CO_STANDBY_TAKING;
	if (w->wanted_at && !w->able && w->cfg.follows_clients &&
	    co->now - w->wanted_at > gap_ns(co))
		return CO_STANDBY_BLIND;
	return w->wanted_at && w->cfg.may_ask ? CO_STANDBY_ASKING : CO_STANDBY_WATCHING;
}
