/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/resync/route.h"

#include "engine/coordinator/state/headroom.h"
#include "engine/coordinator/state/link.h"
#include "engine/coordinator/state/slots.h"
#include "engine/coordinator/write/relay_paths.h"

#define PROBE_FIRST_NS (250 * NS_MS)
#define PROBE_DOUBLES  5u /* up to 8 s */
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

uint64_t co_route_window_bytes(const struct co_shard *sh, uint8_t target)
{
	return route_to(sh, target)->congestion.window;
}

/* In flight whatever the controller says: about 2 MB/s. A slow disk looks like a queue
 * (XBD_HELD_MAX_US). */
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

	blocks = max_u64(blocks, RUN_MIN);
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
	at = max_u64(at, p->not_before);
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

	return max_u64(usual_ns, least_ns);
}

static bool find_route(const struct co_shard *sh, uint8_t source, uint8_t target,
		       struct xbd_copy_target *route)
{
	const struct co_replica *from = &sh->replica[source], *to = &sh->replica[target];
	const struct co *co = sh->co;

	return co->effects.locate && co->effects.locate(co->ctx, from->node, to->node, route);
}

uint8_t co_route_best_sources(const struct co_shard *sh, uint8_t sources, uint8_t target,
			      bool urgent)
{
	struct xbd_copy_target route;
	uint8_t direct = 0;

	FOR_BITS (i, sources) {
		const struct co_relay_path *path = co_relay_paths_find(sh, i, target);

		if (!find_route(sh, i, target, &route))
			continue;
		if (!path->failed_runs)
			direct |= bit8(i);
		else if (!urgent && (path->needs_control || sh->co->now >= path->probe_at))
			return bit8(i);
	}
	return direct;
}

static void delay_probe(struct co_relay_path *path, uint64_t now)
{
	path->probe_at = now + (PROBE_FIRST_NS << (path->failed_runs - 1));
}

void co_route_choose_way(struct co_shard *sh, struct co_repair_run *run, bool final)
{
	struct co_relay_path *path = co_relay_paths_find(sh, run->source, run->target);

	run->path = path;
	if (!final || !find_route(sh, run->source, run->target, &run->address))
		return;
	run->address.slot = run->target;
	run->control = path->needs_control;
	path->needs_control = false;
	run->direct = !run->control && (!path->failed_runs || sh->co->now >= path->probe_at);
	if (run->direct && path->failed_runs) {
		path->failed_runs += path->failed_runs <= PROBE_DOUBLES;
		delay_probe(path, sh->co->now);
	}
}

/* A full link also loses a run twice, but not all others with it. */
bool co_route_seems_cut(const struct co_shard *sh, const struct co_repair_run *run)
{
	const struct co_route *p = route_of(sh, run);

	if (!run->direct || (!run->timeouts && run->path->lost < BROKEN_LOSSES))
		return false;
	return p->direct_node != sh->replica[run->source].node ||
	       p->direct_at <= run->progress_at || run->timeouts >= DIRECT_TRIES;
}

/* The timeouts that led here have said nothing about the link. */
void co_route_note_bad_source(struct co_shard *sh, const struct co_repair_run *run)
{
	struct co_relay_path *path = run->path;

	path->needs_control = run->direct && path->lost < BROKEN_LOSSES;
	if (run->direct && path->failed_runs)
		return;
	congestion_restart(&route_of(sh, run)->congestion);
	if (!run->direct)
		return;
	path->failed_runs = 1;
	delay_probe(path, sh->co->now);
}

void co_route_note_start(struct co_shard *sh, const struct co_repair_run *run)
{
	struct co_route *p = route_of(sh, run);

	p->nruns++;
	congestion_sent(&p->congestion, sh->co->now, blocks_bytes(run->blocks));
	co_headroom_use(sh->co, blocks_bytes(run->blocks));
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
		run->path->failed_runs = run->path->lost = 0;
		run->path->needs_control = false;
	}
	/* Both nodes work, and the block had not arrived before: the path is at fault. */
	if (run->control && !run->retransmitted && XBD_STATUS(h->stamp) == XBD_S_OK &&
	    run->path->failed_runs)
		run->path->lost += run->path->lost < BROKEN_LOSSES;
	if (p->congestion.window > (uint64_t)FLOOR_BLOCKS * XBD_BLOCK_SIZE / 2)
		p->healthy_at = now;
	if (run->retransmitted)
		return;
	p->answered_sent_at = max_u64(p->answered_sent_at, run->sent_at);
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

	if (run->direct && run->path->failed_runs)
		return;
	if (p->answered_sent_at >= run->sent_at || run->timeouts)
		congestion_lost(&p->congestion, sh->co->now, blocks_bytes(run->pending),
				run->sent_at);
}

void co_route_note_refusal(struct co_shard *sh, uint8_t target)
{
	route_to(sh, target)->not_before = sh->co->now + REFUSED_NS;
}

void co_route_release(struct co_shard *sh, const struct co_repair_run *run, uint64_t blocks,
		      bool repaired)
{
	struct congestion *c = &route_of(sh, run)->congestion;

	if (repaired)
		congestion_acked(c, sh->co->now, blocks_bytes(blocks));
	else
		congestion_forget(c, blocks_bytes(blocks));
}

void co_route_note_end(struct co_shard *sh, const struct co_repair_run *run)
{
	co_route_release(sh, run, run->pending, false);
	route_of(sh, run)->nruns--;
}
