/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A large request arrives as a burst of writes of XBD_OP_BLOCKS each. If the first of them were
 * committed at once, the others would wait for that and then for a commit of their own. So on a
 * slow disk the journal waits until the burst has as many parts as the previous one had. Their data
 * is written meanwhile.
 *
 * The wait also ends after half a commit's time without a new part, after a whole one in all, and
 * as soon as the store has any other change.
 */
#include "engine/replica/internal.h"

#define SLOW_COMMIT_NS NS_MS /* a faster disk has committed a part before the burst has arrived */

static uint64_t get_commit_ns(const struct replica *r)
{
	const struct disk_watch *w = r->cfg.disk;

	return w ? max_u64(w->kind[DISK_WRITE].latency_ns, w->kind[DISK_FLUSH].latency_ns) : 0;
}

static void end_wait(struct replica *r)
{
	if (r->burst.waits_until != UINT64_MAX && r->ops.hold_journal)
		r->ops.hold_journal(r->store, 0);
	r->burst.waits_until = UINT64_MAX;
}

void replica_begin_part(struct replica *r)
{
	struct replica_burst *b = &r->burst;
	uint64_t commit_ns = get_commit_ns(r);

	if (!b->running++) {
		b->parts = 0;
		b->began_at = r->now;
	}
	if (++b->parts >= b->expected || commit_ns < SLOW_COMMIT_NS || !r->ops.hold_journal ||
	    r->fair.depth != UINT32_MAX || (b->parts > 1 && b->waits_until == UINT64_MAX)) {
		end_wait(r);
		return;
	}
	b->waits_until = min_u64(r->now + commit_ns / 2, b->began_at + commit_ns);
	r->ops.hold_journal(r->store, b->parts);
}

void replica_end_part(struct replica *r)
{
	XBD_ASSERT(r->burst.running);
	end_wait(r);
	if (!--r->burst.running)
		r->burst.expected = r->burst.parts;
}

void replica_tick_burst(struct replica *r)
{
	if (r->now >= r->burst.waits_until)
		end_wait(r);
}
