/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/closing.h"

#include "engine/coordinator/history.h"
#include "engine/coordinator/liveness/rest.h"
#include "engine/coordinator/liveness/silence.h"
#include "engine/coordinator/standby/watch.h"
#include "engine/coordinator/state/awake.h"
#include "engine/coordinator/state/slots.h"

_Static_assert(CO_CLOSING_PROBE_NS > CTL_MAX_NS, "a store that is down is queried meanwhile");

/* Outstanding work, in steps of about one round trip: writes, regions and control messages. */
struct backlog {
	uint64_t steps, nodes;
	bool has_down_replica;
};

/* Each epoch starts with all replicas down. A distant or restarted one promises late. */
static bool is_reply_expected(const struct co_shard *sh, uint8_t slot, enum co_silence silence)
{
	const struct co_replica *r = &sh->replica[slot];

	return !r->link.alive && (silence == CO_SILENCE_BUSY ||
				  (!co_has_promised(r) && !co_silence_is_too_long(sh, slot)));
}

static uint64_t count_steps(const struct co_shard *sh, uint8_t slot,
			    const struct co_replica_status *s)
{
	const struct co_replica *r = &sh->replica[slot];
	uint64_t steps = (s->state != CO_REPLICA_SYNCED) + s->lag_regions;

	if (s->copy_paused && s->state != CO_REPLICA_SYNCED)
		return 0;
	if (slot != XBD_SLOT_WITNESS && !co_is_synced(r))
		steps += REPLICA_SYNCED_VOTER - r->state;
	/* Only the record tells a new member that it counts, and a majority does not wait for it.
	 */
	steps += !(sh->recovery.accepted >> slot & 1);
	/* A store takes the commit point of a RELEASE only after a LEASE of the same epoch. */
	return steps + !r->leased_at + (s->inflight_bytes != 0);
}

/* An opening that has sent nothing must not fence the present owner now. */
static bool has_contacted_stores(const struct co_shard *sh)
{
	FOR_SLOTS (sh, i)
		if (sh->replica[i].link.alive || sh->replica[i].link.asked_at)
			return true;
	return sh->recovery.served;
}

/* False: the shard cannot serve, so waiting achieves nothing. */
static bool add_shard(struct backlog *b, const struct co_shard *sh)
{
	uint64_t steps = sh->writes.count + (sh->phase != CO_SERVING), nodes = 0;
	unsigned members = 0, live = 0;
	struct co_shard_status st;

	if (sh->phase == CO_DEAD || !has_contacted_stores(sh) ||
	    !co_shard_status(sh->co, sh->index, &st))
		return false;
	FOR_SLOTS (sh, i) {
		const struct co_replica_status *s = &st.replica[i];
		uint64_t own;

		/* The target of a move is no replica yet, and its source is still complete. */
		if (s->state == CO_REPLICA_LEFT || sh->members.planned >> i & 1)
			continue;
		if (s->state == CO_REPLICA_DOWN && !is_reply_expected(sh, i, s->silence)) {
			members += !(sh->members.lost >> i & 1);
			b->has_down_replica = true;
			continue;
		}
		members++;
		live++;
		own = s->state == CO_REPLICA_FULL ? 0 : count_steps(sh, i, s);
		steps += own;
		nodes |= (uint64_t)(own != 0) << s->node;
	}
	if (st.phase != CO_SERVING && 2 * live <= members)
		return false;
	b->steps += steps;
	b->nodes |= nodes;
	return true;
}

static struct backlog measure_backlog(const struct co *co, bool is_book_busy)
{
	struct backlog b = {0};
	bool can_serve = true;

	if (co->fenced || co_watches(co))
		return b;
	for (uint32_t i = 0; i < co->cfg.nshards; i++)
		can_serve &= add_shard(&b, &co->shards[i]);
	if (can_serve)
		b.steps += is_book_busy || co->operations.used || co->waiting.first ||
			   co->done.first || co_is_syncing_cuts(co);
	return b;
}

bool co_has_backlog(const struct co *co, bool is_book_busy)
{
	return measure_backlog(co, is_book_busy).steps;
}

void co_pause(struct co *co)
{
	for (uint32_t i = 0; i < co->cfg.nshards; i++)
		if (co->shards[i].phase != CO_DEAD)
			co_rest_announce(&co->shards[i]);
}

void co_closing_begin(struct co_closing *c, struct co *co, uint64_t now_ns, uint64_t timeout_ns)
{
	XBD_ASSERT(now_ns >= co->now);
	co->now = now_ns;
	co->base.is_closing = true;
	co_disturb(co); /* an idle volume queries its stores only every few seconds */
	*c = (struct co_closing){.since = now_ns,
				 .until = now_ns + timeout_ns,
				 .window_until = now_ns + CO_CLOSING_WINDOW_NS};
}

/* The refill of a whole disk must not add the full timeout to each restart. */
static enum co_closing_state end_window(struct co_closing *c, uint64_t now_ns)
{
	uint64_t done = c->peak - c->backlog;
	uint64_t spent_ms = (now_ns - c->since) / NS_MS, left_ms = (c->until - now_ns) / NS_MS;

	if (!c->has_changed)
		return CO_CLOSING_STALLED;
	/* The estimate is generous: a resync starts slowly, and completes regions in batches. */
	if (c->backlog * spent_ms / (done + JOBS_MIN) > 4 * left_ms)
		return CO_CLOSING_TOO_SLOW;
	c->window_until = now_ns + CO_CLOSING_WINDOW_NS;
	c->has_changed = false;
	return CO_CLOSING_WAITS;
}

enum co_closing_state co_closing_step(struct co_closing *c, struct co *co, uint64_t now_ns,
				      bool is_book_busy)
{
	uint64_t repairs = co->n.repairs + co->n.kept_repairs;
	struct backlog b;

	XBD_ASSERT(now_ns >= co->now);
	co->now = now_ns;
	b = measure_backlog(co, is_book_busy);
	c->has_changed |= c->peak && (b.steps != c->backlog || repairs != c->repairs);
	c->peak = max_u64(c->peak, b.steps);
	c->backlog = b.steps;
	c->repairs = repairs;
	c->nodes = b.nodes;
	if (!b.steps)
		return b.has_down_replica && now_ns - c->since < CO_CLOSING_PROBE_NS
			       ? CO_CLOSING_WAITS
			       : CO_CLOSING_DONE;
	if (now_ns >= c->until)
		return CO_CLOSING_TOO_SLOW;
	return now_ns < c->window_until ? CO_CLOSING_WAITS : end_window(c, now_ns);
}
