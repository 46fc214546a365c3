/* SPDX-License-Identifier: BSD-2-Clause */
#include "coordinator/resync/route.h"

#include "coordinator/state/headroom.h"
#include "coordinator/state/link.h"
#include "coordinator/state/slots.h"

#define PROBE_FIRST_NS (250 * NS_MS)
#define PROBE_MAX_NS   (8000 * NS_MS)
#define REFUSED_NS     (20 * NS_MS)
#define DIRECT_TRIES   4u
#define RESTART_NS     (2000 * NS_MS)
#define RUN_MIN	       8u /* blocks: the messages for fewer would load the owner's link */
#define FLOOR_BLOCKS   16u
#define FLOOR_NS       (2 * NS_MS)
#define TIMEOUT_MAX_NS (2000 * NS_MS)

static struct co_route *route_to(const struct co_shard *sh, uint8_t slot)
{
	return &sh->co->runs.route[sh->replica[slot].node];
}

/* By node: the slot may have been given to another one since the run began. */
static struct co_route *route_of(const struct co_shard *sh, const struct co_repair_run *run)
{
	return &sh->co->runs.route[run->target_node];
}

static uint32_t bytes_of(uint64_t blocks)
{
	return count_bits(blocks) * XBD_BLOCK_SIZE;
}

uint64_t co_route_window_bytes(const struct co_shard *sh, uint8_t target)
{
	return route_to(sh, target)->congestion.window;
}

/* In flight whatever the controller says: about 2 MB/s. Older nodes do not report the time that
 * their disks take, and it looks like a queue. */
static uint64_t floor_bytes(const struct co_route *p)
{
	return min_u64(p->latency_ns / FLOOR_NS, FLOOR_BLOCKS) * XBD_BLOCK_SIZE;
}

/* After a pause, or if the window stays at its minimum, the least delay may be out of date: the
 * data can come from another source by now. */
static void refresh(struct co_route *p, uint64_t now)
{
	if (p->healthy_at && now - p->healthy_at < RESTART_NS)
		return;
	if (p->healthy_at)
		congestion_restart(&p->congestion);
	else
		congestion_init(&p->congestion, CONGESTION_BACKGROUND);
	p->healthy_at = now;
}

static uint32_t choose_run_blocks(const struct co *co, const struct co_route *p, bool urgent)
{
	uint32_t blocks = congestion_burst(&p->congestion) / XBD_BLOCK_SIZE;

	blocks = blocks > RUN_MIN ? blocks : RUN_MIN;
	return urgent ? blocks : (uint32_t)min_u64(blocks, co_headroom_run_blocks(co));
}

uint32_t co_route_room(struct co_shard *sh, uint8_t target, bool urgent)
{
	struct co_route *p = route_to(sh, target);
	struct co *co = sh->co;
	struct co_runs *all = &co->runs;
	uint64_t at = 0;
	uint32_t blocks;

	refresh(p, co->now);
	blocks = choose_run_blocks(co, p, urgent);
	if (all->used >= (urgent ? all->size : all->size * 3 / 4))
		return 0;
	/* an urgent shard gets one run: others may have filled the window of a node that hangs */
	if (!urgent || sh->resync.nruns[target]) {
		if (p->nruns >= all->size / 2 || all->nfree_buffers < blocks)
			return 0;
		if (p->congestion.in_flight >= floor_bytes(p))
			at = congestion_send_at(&p->congestion, blocks * XBD_BLOCK_SIZE, 0);
	}
	if (at < p->not_before)
		at = p->not_before;
	if (!urgent && at < co_headroom_next_at(co))
		at = co_headroom_next_at(co);
	if (co->now >= at)
		return blocks;
	all->start_at = min_u64(all->start_at, at);
	return 0;
}

uint64_t co_route_timeout_ns(const struct co_shard *sh, const struct co_repair_run *run)
{
	uint8_t slots = bit8(run->target) | (run->flags ? 0 : bit8(run->source));
	uint64_t least_ns = co_link_next_wait_ns(sh, slots, run->backoff_ns);
	/* an opening must notice in time that a replica takes no data */
	uint64_t usual_ns = min_u64(2 * route_of(sh, run)->latency_ns + CTL_FIRST_NS,
				    co_is_resolving(sh) ? RTO_MAX_NS : TIMEOUT_MAX_NS);

	return usual_ns > least_ns ? usual_ns : least_ns;
}

static bool find_route(const struct co_shard *sh, uint8_t source, uint8_t target,
		       struct xbd_copy_target *route)
{
	const struct co_replica *from = &sh->replica[source], *to = &sh->replica[target];
	const struct co *co = sh->co;

	return from->identity.copies && to->identity.copies && co->effects.locate &&
	       co->effects.locate(co->ctx, from->node, to->node, route);
}

static bool is_cut(const struct co_route *p, const struct co_shard *sh, uint8_t source)
{
	return p->cut >> sh->replica[source].node & 1;
}

uint8_t co_route_direct_sources(const struct co_shard *sh, uint8_t sources, uint8_t target)
{
	const struct co_route *p = route_to(sh, target);
	struct xbd_copy_target route;

	FOR_BITS (i, sources)
		if (is_cut(p, sh, i) || !find_route(sh, i, target, &route))
			sources &= (uint8_t)~bit8(i);
	return sources;
}

bool co_route_try_direct(struct co_shard *sh, struct co_repair_run *run)
{
	struct co_route *p = route_of(sh, run);

	if (!find_route(sh, run->source, run->target, &run->address))
		return false;
	run->address.slot = run->target;
	if (!is_cut(p, sh, run->source))
		return true;
	if (sh->co->now < p->probe_at)
		return false;
	p->probe_ns = min_u64(2 * p->probe_ns, PROBE_MAX_NS);
	p->probe_at = sh->co->now + p->probe_ns;
	return true;
}

/* A full link also loses a run twice, but not all others with it. */
bool co_route_seems_cut(const struct co_shard *sh, const struct co_repair_run *run)
{
	const struct co_route *p = route_of(sh, run);

	if (!run->direct || !run->timeouts)
		return false;
	return p->direct_node != sh->replica[run->source].node ||
	       p->direct_at <= run->progress_at || run->timeouts >= DIRECT_TRIES;
}

/* The timeouts that led here have said nothing about the link. */
void co_route_note_bad_source(struct co_shard *sh, const struct co_repair_run *run)
{
	struct co_route *p = route_of(sh, run);

	if (run->direct && is_cut(p, sh, run->source))
		return;
	congestion_restart(&p->congestion);
	if (!run->direct)
		return;
	p->cut |= bit64(sh->replica[run->source].node);
	p->probe_ns = PROBE_FIRST_NS;
	p->probe_at = sh->co->now + p->probe_ns;
}

void co_route_note_start(struct co_shard *sh, const struct co_repair_run *run)
{
	struct co_route *p = route_of(sh, run);

	p->nruns++;
	congestion_sent(&p->congestion, sh->co->now, bytes_of(run->blocks));
	co_headroom_use(sh->co, bytes_of(run->blocks));
}

void co_route_note_reply(struct co_shard *sh, const struct co_repair_run *run,
			 const struct xbd_hdr *h)
{
	struct co_route *p = route_of(sh, run);
	uint64_t now = sh->co->now, stamp_at = co_stamp_time(now, h->stamp & XBD_STAMP_MASK);
	uint64_t ns = min_u64(now - min_u64(stamp_at, run->sent_at), TIMEOUT_MAX_NS);

	p->latency_ns =
		ns > p->latency_ns ? (p->latency_ns + ns) / 2 : (15 * p->latency_ns + ns) / 16;
	if (run->direct) {
		p->direct_node = sh->replica[run->source].node;
		p->direct_at = now;
		p->cut &= ~bit64(p->direct_node);
	}
	if (p->congestion.window > (uint64_t)FLOOR_BLOCKS * XBD_BLOCK_SIZE / 2)
		p->healthy_at = now;
	if (run->retransmitted)
		return;
	if (p->answered_sent_at < run->sent_at)
		p->answered_sent_at = run->sent_at;
	/* Later blocks have waited behind the first, and zeroes take a shorter way. The source has
	 * added its own time to the stamp. */
	if (run->pending == run->blocks && !run->flags && stamp_at >= run->sent_at)
		(void)congestion_sample(&p->congestion, now, now - run->sent_at,
					stamp_at - run->sent_at + h->count * NS_US);
}

/* A stalled node also causes a timeout: it means a loss if newer data has arrived, or if it is not
 * the first. Nodes that do not reach each other are no sign of congestion. */
void co_route_note_timeout(struct co_shard *sh, const struct co_repair_run *run)
{
	struct co_route *p = route_of(sh, run);

	if (run->direct && is_cut(p, sh, run->source))
		return;
	if (p->answered_sent_at >= run->sent_at || run->timeouts)
		congestion_lost(&p->congestion, sh->co->now, bytes_of(run->pending), run->sent_at);
}

void co_route_note_refusal(struct co_shard *sh, const struct co_repair_run *run)
{
	route_of(sh, run)->not_before = sh->co->now + REFUSED_NS;
}

void co_route_release(struct co_shard *sh, const struct co_repair_run *run, uint64_t blocks,
		      bool repaired)
{
	struct congestion *c = &route_of(sh, run)->congestion;

	if (repaired)
		congestion_acked(c, sh->co->now, bytes_of(blocks));
	else
		congestion_forget(c, bytes_of(blocks));
}

void co_route_note_end(struct co_shard *sh, const struct co_repair_run *run)
{
	co_route_release(sh, run, run->pending, false);
	route_of(sh, run)->nruns--;
}
