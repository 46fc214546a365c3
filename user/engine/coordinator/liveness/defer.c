/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/liveness/defer.h"

#include "engine/coordinator/liveness/rest.h"

#define RETIRE_NS      (50 * NS_MS) /* also delays the retransmission to a replica that lacks it */
#define SKIPS	       3u	    /* renewals in a row */
#define LIGHT_REQUESTS 16u /* per round: with more, the renewals are a small part of the cost */

/* Up to when the stores' replies to the last round allow skipping; 0 = they do not. */
static uint64_t find_limit(const struct co *co)
{
	uint64_t ns = (SKIPS + 1) * co->lease_every_ns;

	for (const struct co_shard *sh = co->shards; sh < co->shards + co->cfg.nshards; sh++) {
		FOR_SLOTS (sh, i) {
			if (!(sh->leases.unwatched >> i & 1))
				return 0;
			ns = min_u64(ns, sh->replica[i].grant_ns * 2 / 3);
		}
	}
	return co->deferral.round_at + ns;
}

uint64_t co_defer_find_deadline(const struct co *co)
{
	if (co->rest.busy_at >= co->renew_at || !list_is_empty(&co->awake) || !co_is_quiet(co))
		return co->renew_at;
	return max_u64(co->renew_at, min_u64(find_limit(co), co->rest.busy_at + co->rest_after_ns));
}

/* Nothing else is in flight, and nothing waits for the end of a write. */
static bool is_only_work(const struct co_shard *sh)
{
	const struct co *co = sh->co;

	return co->operations.used == 1 && sh == LIST_LAST(struct co_shard, &co->awake, awake) &&
	       sh->due_at == sh->writes.timers_at && !sh->resync.njobs && !co->taking.take &&
	       !co->asked.until && !co->base.is_closing;
}

uint64_t co_defer_find_retirement(const struct co *co)
{
	const struct co_shard *sh = LIST_FIRST(struct co_shard, &co->awake, awake);
	const struct co_op *op = sh ? LIST_FIRST(struct co_op, &sh->writes.list, link) : NULL;

	if (!op || op->phase != OP_COMPLETE || op->block >= XBD_BOOK_AT || !is_only_work(sh))
		return 0;
	if (!op->write.aggregate || op->write.aggregate->urgent || op->write.waiting ||
	    op->write.lagged || op->write.issued_at + RETIRE_NS <= sh->due_at)
		return 0;
	return min_u64(op->write.issued_at + RETIRE_NS, max_u64(co->renew_at, find_limit(co)));
}

void co_defer_note_round(struct co *co)
{
	struct co_deferral *d = &co->deferral;
	uint64_t until = d->allowed ? min_u64(find_limit(co), co->now) : 0;

	if (until > co->renew_at)
		d->skipped_at = until - co->lease_every_ns;
	d->allowed = !co_rests(co) && co->operations.arrivals - d->arrivals <= LIGHT_REQUESTS;
	d->arrivals = co->operations.arrivals;
	d->round_at = co->now;
}
