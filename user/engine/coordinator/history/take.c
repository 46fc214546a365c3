/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/history/take.h"

#include "engine/coordinator/state/awake.h"
#include "engine/coordinator/state/cuts.h"
#include "engine/coordinator/state/slots.h"
#include "engine/coordinator/write/inflight.h"

#define TAKE_NS	   (10 * NS_S)
#define CONFIRM_NS (5 * NS_MS) /* a store that confirms later than the others is filled instead */

#define FOR_TAKEN_SHARDS(co, sh)                                                                   \
	for (struct co_shard *sh = (co)->shards; sh < (co)->shards + (co)->taking.nshards; sh++)

/* Slots that have or will get every write so far. */
static uint8_t find_clean_slots(const struct co_shard *sh)
{
	uint8_t slots = co_slots_synced(sh) & co_slots_usable(sh);

	FOR_SLOTS (sh, i)
		if (sh->replica[i].dirty.count || co_inflight_owes_repair(sh, i))
			slots &= (uint8_t)~bit8(i);
	return slots;
}

static bool is_quorum(const struct co_shard *sh, uint8_t slots)
{
	return count_bits(slots & co_slots_counting(sh)) >= sh->record.w;
}

static void jump(struct co_shard *sh)
{
	struct co_history *h = &sh->history;

	if (h->has_jumped)
		return;
	h->has_jumped = true;
	h->clean = find_clean_slots(sh);
	if (XBD_RULE(K1_CONFIRMED))
		h->clean &= co_cuts_find(sh, h->taken)->present;
	FOR_SLOTS (sh, i)
		sh->replica[i].dirty.was_marked = false;
	sh->writes.seq += CUT_JUMP;
	co_wake(sh);
}

void co_take_seal(struct co_shard *sh)
{
	struct co_history *h = &sh->history;

	for (uint8_t i = 0; h->clean >> i; i++) {
		if (!(h->clean >> i & 1))
			continue;
		if (sh->replica[i].dirty.was_marked && XBD_RULE(K2_CLEAN)) {
			h->clean &= (uint8_t)~bit8(i);
			h->look_at = sh->co->now;
		} else if (co_inflight_commit_point(sh, i) >= h->taken) {
			h->clean &= (uint8_t)~bit8(i);
			co_cuts_order(sh, &co_cuts_find(sh, h->taken)->seal, bit8(i));
		}
	}
}

/* The sequence still jumps, so that no later cut has the same version. */
static void abandon_attempt(struct co *co)
{
	FOR_TAKEN_SHARDS (co, sh) {
		if (!sh->history.taken)
			continue;
		jump(sh);
		co_cuts_remove(sh, co_cuts_find(sh, sh->history.taken));
	}
	co->taking.nshards = 0;
}

static void end_take(struct co *co, int res)
{
	if (res)
		abandon_attempt(co);
	co->taking.take->res = res;
	co->taking.take = NULL;
	co->taking.paused_until = 0;
	co->taking.nshards = 0;
}

static void begin_attempt(struct co *co)
{
	struct co_taking *t = &co->taking;

	if (co->cfg.nshards > XBD_BOOK_SHARDS) {
		end_take(co, -E2BIG);
		return;
	}
	t->has_jumped = t->take->is_announced = false;
	t->jump_at = 0;
	while (t->nshards < co->cfg.nshards) {
		struct co_shard *sh = &co->shards[t->nshards];
		struct co_history *h = &sh->history;
		uint64_t cut = XBD_VER(sh->epoch, sh->writes.seq + CUT_JUMP);

		/* after a declared loss, the book may name a cut from an epoch that is used again
		 */
		for (; co_cuts_find(sh, cut); cut += CUT_JUMP)
			sh->writes.seq += CUT_JUMP;
		if (!co_cuts_insert(sh, cut)) {
			end_take(co, -ENOSPC);
			return;
		}
		if (h->clean) {
			h->look_at = co->now;
			co_wake(sh);
		}
		h->taken = t->take->cut[t->nshards++] = cut;
		h->clean = h->full = 0;
		h->has_jumped = false;
	}
}

/* A new epoch has ended the cut, the sequence has run into it, or too few stores stayed clean. */
static bool has_failed(const struct co_shard *sh)
{
	const struct co_history *h = &sh->history;
	const struct co_cut *c = co_cuts_find(sh, h->taken);

	if (!c)
		return true;
	if (!h->has_jumped)
		return XBD_VER(sh->epoch, sh->writes.seq) > h->taken;
	return !is_quorum(sh, h->clean | c->seal | c->whole);
}

static void continue_announcing(struct co *co)
{
	struct co_taking *t = &co->taking;
	bool has_enough = true, has_all = true;

	FOR_TAKEN_SHARDS (co, sh) {
		struct co_history *h = &sh->history;
		struct co_cut *c = co_cuts_find(sh, h->taken);
		uint8_t able = find_clean_slots(sh) & (uint8_t)~h->full;
		uint8_t confirmed = XBD_RULE(K1_CONFIRMED) ? able & c->present : able;

		if (!is_quorum(sh, (uint8_t)~h->full) && h->full) {
			end_take(co, -ENOSPC);
			return;
		}
		co_cuts_order(sh, &c->add, able & (uint8_t)~c->present);
		has_enough &= h->has_jumped || is_quorum(sh, confirmed);
		has_all &= confirmed == able;
		if (!XBD_RULE(K4_JUMP) && is_quorum(sh, confirmed))
			jump(sh);
	}
	t->jump_at = has_enough ? t->jump_at ?: co->now + CONFIRM_NS : 0;
	t->take->is_announced = has_enough && (has_all || co->now >= t->jump_at);
	if (!t->take->is_announced || (t->take->in_group && !t->paused_until))
		return;
	FOR_TAKEN_SHARDS (co, sh)
		jump(sh);
	t->has_jumped = true;
	t->jump_at = 0;
	t->take->nshards = t->nshards;
	t->take->size = co->cfg.size;
}

static bool is_sealed(const struct co *co)
{
	FOR_TAKEN_SHARDS (co, sh)
		if (!is_quorum(sh, co_cuts_find(sh, sh->history.taken)->whole) &&
		    XBD_RULE(K7_SEALED))
			return false;
	return true;
}

/* A volume without a book has no cuts, also if a mark turns up later. */
static void note_cuts_known(struct co *co)
{
	if (co->taking.knows_cuts || !co_cuts_are_known(co))
		return;
	co->taking.knows_cuts = true;
	for (struct co_shard *sh = co->shards; sh < co->shards + co->cfg.nshards; sh++)
		if (co_has_history(sh))
			co_wake(sh);
}

void co_take_tick(struct co *co)
{
	struct co_taking *t = &co->taking;
	bool failed;

	note_cuts_known(co);
	if (!t->take)
		return;
	if (co->fenced || co->now >= t->ends_at) {
		end_take(co, co->fenced ? -XBD_EFENCED : -ETIMEDOUT);
		return;
	}
	co_disturb(co);
	failed = t->nshards != co->cfg.nshards && !t->has_jumped;
	FOR_TAKEN_SHARDS (co, sh)
		failed |= has_failed(sh);
	/* New cuts would not be of the group's instant. */
	if (t->paused_until ? failed || co->now >= t->paused_until
			    : failed && t->take->in_group && t->has_jumped) {
		end_take(co, -EAGAIN);
		return;
	}
	if (failed)
		abandon_attempt(co);
	if (!t->nshards && co_is_serving(co))
		begin_attempt(co);
	if (t->nshards && !t->has_jumped)
		continue_announcing(co);
	if (t->nshards && t->has_jumped && !t->paused_until && is_sealed(co))
		end_take(co, 0);
}

uint64_t co_take_deadline(const struct co *co)
{
	const struct co_taking *t = &co->taking;

	if (!t->take)
		return UINT64_MAX;
	if (co->fenced || (!t->nshards && co_is_serving(co)))
		return 0;
	if (t->paused_until)
		return t->paused_until;
	return t->nshards && t->jump_at && !t->take->is_announced ? min_u64(t->jump_at, t->ends_at)
								  : t->ends_at;
}

void co_take_cuts(struct co *co, uint64_t now_ns, struct co_take *take)
{
	XBD_ASSERT(now_ns >= co->now && !co->taking.take && co->taking.knows_cuts);
	co->now = now_ns;
	take->res = -EINPROGRESS;
	take->is_announced = co->taking.has_jumped = false;
	co->taking.take = take;
	co->taking.ends_at = now_ns + TAKE_NS;
}

void co_take_jump(struct co *co, uint64_t now_ns)
{
	struct co_taking *t = &co->taking;

	XBD_ASSERT(now_ns >= co->now && t->take && t->take->in_group);
	co->now = now_ns;
	if (t->has_jumped)
		return;
	t->paused_until = now_ns + CO_PAUSE_MS * NS_MS;
	co_take_tick(co);
	if (t->take && !t->has_jumped)
		end_take(co, -EAGAIN);
	if (!XBD_RULE(O6_PAUSE))
		t->paused_until = 0;
}

void co_take_release(struct co *co, bool is_valid)
{
	XBD_ASSERT(co->taking.take && co->taking.take->in_group);
	co->taking.paused_until = 0;
	if (!is_valid || !co->taking.has_jumped)
		end_take(co, -EAGAIN);
}
