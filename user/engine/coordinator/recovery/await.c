/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/recovery/await.h"

#include "engine/coordinator/liveness/silence.h"
#include "engine/coordinator/recovery/resolve.h"
#include "engine/coordinator/state/awake.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/link.h"
#include "engine/coordinator/state/slots.h"

#define PROBED_NS      (300 * NS_MS) /* the longest supported round trip, and a lost probe */
#define CATCH_UP_NS    (5 * NS_S)
#define ADMIT_FIRST_NS NS_S
#define ADMIT_MAX_NS   (30 * NS_S)

static bool is_alive(const struct co_shard *sh, uint8_t slot)
{
	const struct co *co = sh->co;
	const struct co_replica *r = &sh->replica[slot];
	const struct co_node *n = &co->node[r->node];

	if (n->disk.hung || n->disk.failed || r->link.failed_at || co->host[r->node].no_data)
		return false;
	return !(n->probed_at && co->now - n->probed_at >= PROBED_NS) &&
	       !co_link_is_unreachable(co, r->node) && !co_silence_has_no_daemon(sh, slot);
}

/*
 * A node waits for a whole lease after its start. Clients need not wait with it if the stores that
 * kept running are enough.
 */
static bool is_spare_after_restart(const struct co_shard *sh, uint8_t slot)
{
	const uint8_t restarted = sh->admission.restarted;

	return sh->recovery.served && (restarted >> slot & 1) &&
	       !(restarted & co_slots_promised(sh));
}

static bool owes_promise(const struct co_shard *sh, uint8_t slot)
{
	const struct co_replica *r = &sh->replica[slot];

	return !co_has_promised(r) && !r->identity.has_replied &&
	       !is_spare_after_restart(sh, slot) && XBD_RULE(W1_PROMISE);
}

/*
 * A record in in-sync mode counts only synced stores. A new witness needs all of them, and so may a
 * dropped replica. Any record names a store that was filled in the last epoch only if it is synced
 * again.
 */
static bool owes_sync(const struct co_shard *sh, uint8_t slot)
{
	const struct co_recovery *rc = &sh->recovery;
	const struct co_replica *r = &sh->replica[slot];

	if (slot == XBD_SLOT_WITNESS || co_is_synced(r) || !XBD_RULE(W2_SYNC))
		return false;
	if (!(co_slots_of_members(sh) >> slot & 1) && XBD_RULE(W7_LEFT))
		return false;
	return co_is_newcomer(sh, slot) ||
	       ((rec_in_sync(&rc->from) || co_has_new_witness(sh, &rc->from) ||
		 sh->members.dropping) &&
		co_is_member(sh, rc->from.member, &rc->from.witness, slot) &&
		r->identity.promised.synced == rc->newest);
}

static uint8_t find_awaited(const struct co_shard *sh)
{
	uint8_t slots = 0;

	FOR_SLOTS (sh, i)
		if (sh->phase == CO_OPENING ? owes_promise(sh, i)
					    : sh->phase == CO_RESOLVING && owes_sync(sh, i))
			slots |= is_alive(sh, i) ? bit8(i) : 0;
	return slots & (uint8_t)~sh->admission.too_slow;
}

/* A store that was declared lost gets every chance to reply, because its data would be erased. */
static uint64_t find_promise_timeout(const struct co_shard *sh)
{
	if (sh->members.lost)
		return AWAIT_NS;
	if (sh->admission.awaited)
		return max_u64(sh->co->cfg.gather_ms * NS_MS, sh->recovery.gather_ns);
	return sh->recovery.gather_ns;
}

bool co_awaits_promises(const struct co_shard *sh)
{
	XBD_ASSERT(sh->phase == CO_OPENING && sh->recovery.majority_at);
	if (sh->admission.needed)
		return true;
	FOR_SLOTS (sh, i)
		if (!co_has_promised(&sh->replica[i]))
			return sh->co->now < sh->recovery.majority_at + find_promise_timeout(sh);
	return false;
}

/* Under load a slow store has the last writes to catch up on, so each retry allows more time. */
static uint64_t find_sync_deadline(const struct co_shard *sh)
{
	const struct co_admission *a = &sh->admission;

	return sh->recovery.first_sync_at + AWAIT_NS +
	       (a->wanted ? min_u64(a->backoff_ns, CATCH_UP_NS) : 0);
}

bool co_awaits_syncs(const struct co_shard *sh)
{
	return sh->phase == CO_RESOLVING && sh->recovery.first_sync_at &&
	       sh->co->now < find_sync_deadline(sh) && sh->admission.awaited;
}

/* A node that is only a little late is worth no message. */
static void follow_needed(struct co_shard *sh)
{
	struct co_admission *a = &sh->admission;
	const uint64_t majority_at = sh->phase == CO_OPENING ? sh->recovery.majority_at : 0;

	a->needed = majority_at ? co_resolve_find_needed(sh) : 0;
	if (!a->needed || sh->co->now - majority_at < GATHER_MAX_NS)
		return;
	FOR_SLOTS (sh, i)
		if ((a->needed & ~a->reported) >> i & 1)
			co_report(sh, CO_EVENT_AWAITS, i, 0);
	a->reported = a->needed;
}

void co_await_tick(struct co_shard *sh)
{
	struct co_admission *a = &sh->admission;
	const uint64_t now = sh->co->now;

	follow_needed(sh);
	a->awaited = find_awaited(sh);
	a->look_at = now + GATHER_NS;
	FOR_BITS (i, a->awaited) {
		const uint8_t node = sh->replica[i].node;
		const struct co_node *n = &sh->co->node[node];

		if (n->unanswered_at && now >= max_u64(n->unanswered_at + GATHER_NS, n->probe_at))
			co_send_probe(sh, node);
	}
}

uint64_t co_await_deadline(const struct co_shard *sh)
{
	const struct co_recovery *rc = &sh->recovery;
	uint64_t at = UINT64_MAX;

	if (sh->phase == CO_OPENING && rc->majority_at && !sh->admission.needed &&
	    co_awaits_promises(sh))
		at = rc->majority_at + find_promise_timeout(sh);
	if (co_awaits_syncs(sh))
		at = find_sync_deadline(sh);
	return sh->admission.awaited ? min_u64(at, sh->admission.look_at) : at;
}

/* Of two standbys that race, the one with the majority must not wait for the other's store. */
void co_await_note_stale(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	if (XBD_VER_EPOCH(m->h.ver2) != sh->epoch || !XBD_RULE(W6_REFUSED))
		return;
	sh->replica[slot].identity.has_replied = true;
	co_wake(sh);
}

void co_await_note_restart(struct co_shard *sh, uint8_t slot)
{
	sh->admission.restarted |= bit8(slot);
}

static bool is_counted(const struct co_shard *sh, unsigned slot)
{
	const struct xbd_record *rec = &sh->record;

	return co_is_member(sh, rec->member, &rec->witness, (uint8_t)slot) &&
	       (slot == XBD_SLOT_WITNESS || rec->d_mask >> slot & 1);
}

/* Each attempt stalls the clients, so a store that is slower than supported gets fewer of them. */
void co_await_note_served(struct co_shard *sh)
{
	struct co_admission *a = &sh->admission;
	bool has_failed = false;

	FOR_BITS (i, a->wanted | a->too_slow)
		has_failed |= !is_counted(sh, i);
	a->wanted = a->too_slow = a->awaited = a->restarted = a->reported = 0;
	if (!has_failed)
		return;
	if (sh->co->now >= a->retry_at + 2 * ADMIT_MAX_NS)
		a->backoff_ns = 0;
	a->backoff_ns = backoff_next(a->backoff_ns, ADMIT_FIRST_NS, ADMIT_MAX_NS);
	a->retry_at = sh->co->now + a->backoff_ns;
}
