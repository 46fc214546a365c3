/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/resync/region.h"

#include <string.h>

#include "engine/coordinator/resync/check.h"
#include "engine/coordinator/resync/pace.h"
#include "engine/coordinator/resync/route.h"
#include "engine/coordinator/resync/run.h"
#include "engine/coordinator/resync/version.h"
#include "engine/coordinator/state/damaged.h"
#include "engine/coordinator/state/dirty.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/link.h"
#include "engine/coordinator/state/reserve.h"
#include "engine/coordinator/state/slots.h"
#include "engine/coordinator/state/torn.h"

#define NEAR_NS (2 * NS_MS) /* round trips that differ by less count as equal */

/* A request that is repeated keeps its number, so that the late reply of a slow disk counts. */
void co_region_ask(struct co_shard *sh, struct co_job *j)
{
	uint8_t awaited = j->ask & (uint8_t)~j->have;

	FOR_SLOTS (sh, i) {
		struct xbd_send s = {
			.type = XBD_T_LIST,
			.sender = XBD_SLOT_NONE,
			.shard = sh->id,
			.block = j->region * XBD_REGION_BLOCKS,
			.commit = j->checks ? XBD_LIST_SCRUB : 0,
			.stamp = sh->co->now & XBD_STAMP_MASK,
		};

		if (!(awaited >> i & 1))
			continue;
		if (!j->request_number[i])
			j->request_number[i] = co_new_request_number(sh);
		s.ver = j->request_number[i];
		co_send_to(sh, bit8(i), &s);
	}
	j->backoff_ns = co_link_next_wait_ns(sh, awaited, j->backoff_ns);
	j->at = sh->co->now + j->backoff_ns;
	sh->resync.timers_at = min_u64(sh->resync.timers_at, j->at);
}

void co_region_begin(struct co_shard *sh, struct co_job *j)
{
	j->step = JOB_LIST;
	j->step_at = sh->co->now;
	j->have = 0;
	j->backoff_ns = 0;
	memset(j->request_number, 0, sizeof(j->request_number));
	co_region_ask(sh, j);
}

void co_region_begin_check(struct co_shard *sh, struct co_job *j, uint8_t slots)
{
	j->ask = slots;
	co_check_begin(sh, j);
	co_region_begin(sh, j);
}

void co_region_ask_anew(struct co_shard *sh, struct co_job *j)
{
	XBD_ASSERT(j->step == JOB_STUCK);
	FOR_BITS (b, j->missing)
		co_damaged_remove_all(sh, j->region * XBD_REGION_BLOCKS + b);
	j->missing = j->reread = 0;
	j->ask = co_slots_voting(sh) | co_slots_usable(sh);
	co_region_begin(sh, j);
}

/* Next replica that has something else in block b, which becomes j->block; NONE = all equal. */
static uint8_t next_target(struct co_shard *sh, struct co_job *j, unsigned b)
{
	j->block = (uint8_t)b;
	FOR_BITS (i, (j->fix | j->damaged) & (uint8_t)~j->former) {
		uint64_t held = j->list[i][b].ver;

		if ((held == j->want[b] || !(j->fix >> i & 1)) && !co_version_is_damaged(sh, j, i))
			continue;
		if (held > j->want[b] && XBD_VER_EPOCH(held) == sh->epoch) { /* invariant 18 */
			j->again = true;
			continue;
		}
		if (held > j->want[b] && !XBD_RULE(A4_LOWER))
			continue;
		/* Of a lost block, a damaged copy stays: its disk may read it again. */
		if (j->lost >> b & 1 && (held == j->want[b] || !XBD_RULE(C15_PLACEHOLDER)))
			continue;
		return (uint8_t)i;
	}
	return XBD_SLOT_NONE;
}

/* These blocks have their version and are in no run: they wait for one if a replica needs it. */
static void queue_blocks(struct co_shard *sh, struct co_job *j, uint64_t blocks)
{
	j->ready &= ~blocks;
	FOR_BITS (b, blocks)
		if (next_target(sh, j, b) != XBD_SLOT_NONE)
			j->ready |= bit64(b);
}

/* Copies known as damaged that were overwritten since. */
static void forget_overwritten(struct co_shard *sh, const struct co_job *j)
{
	uint32_t block = co_job_block(j);

	for (uint8_t i = 0; i < XBD_REPLICAS_MAX && sh->co->ndamaged; i++)
		if ((j->ask >> i & 1) && co_damaged_has(sh, i, block, 0) &&
		    !co_damaged_has(sh, i, block, j->list[i][j->block].ver))
			co_damaged_remove(sh, i, block);
}

static void choose_versions(struct co_shard *sh, struct co_job *j, uint64_t blocks)
{
	j->ready &= ~blocks;
	j->lost &= ~blocks;
	FOR_BITS (b, blocks) {
		enum co_version_choice choice;

		j->block = (uint8_t)b;
		forget_overwritten(sh, j);
		choice = co_version_choose(sh, j);
		if (choice == VERSION_LOST)
			j->lost |= bit64(b);
		if (choice == VERSION_MISSING)
			j->missing |= bit64(b);
		else if (choice != VERSION_SKIP)
			queue_blocks(sh, j, bit64(b));
	}
}

/* Without its checksum, such a copy is not read even as a last resort. */
static void reject_odd_checksums(struct co_job *j, uint32_t blocks)
{
	for (uint32_t b = 0; b < blocks; b++) {
		j->block = (uint8_t)b;
		FOR_BITS (i, co_version_vote_on_checksums(j).outvoted) {
			j->list[i][b].crc = 0;
			j->list[i][b].flags = XBD_F_BAD;
		}
	}
}

void co_region_take_list(struct co_shard *sh, struct co_job *j, uint8_t slot,
			 const struct xbd_msg *m)
{
	uint32_t blocks = co_region_blocks(sh, j->region);

	if (XBD_STATUS(m->h.stamp) != XBD_S_OK)
		return;
	memcpy(j->list[slot], m->body, sizeof(j->list[slot]));
	j->have |= bit8(slot);
	if (j->checks)
		co_check_pause(sh->co, m->h.commit);
	if (j->have != j->ask)
		return;
	j->step = JOB_REPAIR;
	if (j->checks) {
		co_check_judge(sh, j);
		return;
	}
	reject_odd_checksums(j, blocks);
	choose_versions(sh, j, blocks ? bit_range(0, blocks) : 0);
}

static bool is_urgent(const struct co_shard *sh, const struct co_job *j)
{
	return j->urgent || co_is_resolving(sh);
}

static uint8_t prefer(uint8_t slots, uint8_t better)
{
	return slots & better ? slots & better : slots;
}

/* Preferably one that is responsive, then one that reaches the target, then a near one. */
static uint8_t choose_source(const struct co_shard *sh, const struct co_job *j, uint8_t copies,
			     uint8_t target)
{
	uint8_t best;

	copies = prefer(copies, (uint8_t)~sh->resync.silent);
	copies = prefer(copies, co_route_best_sources(sh, copies, target, is_urgent(sh, j)));
	best = (uint8_t)first_bit(copies);
	FOR_BITS (i, copies)
		if (2 * sh->replica[i].link.rtt.srtt_ns + NEAR_NS <
		    sh->replica[best].link.rtt.srtt_ns)
			best = (uint8_t)i;
	return best;
}

/* The flags of a REPAIR of j->block. */
static uint8_t find_flags(const struct co_job *j, uint8_t copies)
{
	uint32_t flags;

	if (j->lost >> j->block & 1)
		return XBD_F_BAD;
	flags = j->want[j->block] ? j->list[first_bit(copies)][j->block].flags : XBD_F_ZERO;
	return flags & (XBD_F_ZERO | XBD_F_TRIM) ? XBD_F_ZERO | (flags & XBD_F_TRIM) : 0;
}

/* Up to `room` ready blocks that can travel together. None if the first needs a new choice. */
static struct co_run_plan plan_run(struct co_shard *sh, struct co_job *j, uint8_t target,
				   uint32_t room)
{
	struct co_run_plan plan = {.source = XBD_SLOT_NONE, .target = target};

	FOR_BITS (b, j->ready) {
		bool needed = next_target(sh, j, b) == target;
		bool final = co_version_is_final(sh, j->want[b]);
		uint8_t copies = co_version_find_copies(sh, j);

		if (!needed || (j->want[b] && !copies && !(j->lost >> b & 1))) {
			if (plan.blocks)
				continue;
			break;
		}
		if (!plan.blocks) {
			plan.flags = find_flags(j, copies);
			plan.source =
				plan.flags ? XBD_SLOT_NONE : choose_source(sh, j, copies, target);
			plan.final = final;
			if (plan.flags & XBD_F_ZERO)
				room = XBD_OP_BLOCKS;
		} else if (find_flags(j, copies) != plan.flags ||
			   (!plan.flags && (!(copies >> plan.source & 1) || final != plan.final))) {
			continue;
		}
		plan.blocks |= bit64(b);
		if (!--room)
			break;
	}
	return plan;
}

/* Returns as co_reserve_take. Trims, and overwrites of blocks that no snapshot keeps, are free. */
static int take_space(struct co_shard *sh, const struct co_job *j, const struct co_run_plan *plan)
{
	const struct co_history *h = &sh->history;
	uint64_t kept = h->ncuts ? h->cut[h->ncuts - 1].version : 0, bytes = 0;

	if (plan->flags || j->urgent || !(j->fix >> plan->target & 1) ||
	    j->region >= XBD_BOOK_AT / XBD_REGION_BLOCKS)
		return 0;
	FOR_BITS (b, plan->blocks) {
		const struct xbd_list_entry *e = &j->list[plan->target][b];

		if (e->ver <= kept || e->flags & (XBD_F_ZERO | XBD_F_TRIM))
			bytes += XBD_BLOCK_SIZE;
	}
	return bytes ? co_reserve_take_to_heal(sh, plan->target, bytes, true) : 0;
}

/* The region stays marked for the target. */
static void postpone_target(struct co_shard *sh, struct co_job *j, uint8_t target)
{
	j->again = true;
	co_route_note_refusal(sh, target);
	co_region_skip_targets(sh, j, bit8(target));
}

uint8_t co_region_start_runs(struct co_shard *sh, struct co_job *j)
{
	while (j->ready) {
		unsigned b = first_bit(j->ready);
		uint8_t target = next_target(sh, j, b);
		struct co_run_plan plan;
		uint32_t room;
		int err;

		if (target == XBD_SLOT_NONE) {
			j->ready &= ~bit64(b);
			continue;
		}
		room = co_route_room(sh, target, is_urgent(sh, j));
		if (!room)
			return bit8(target);
		plan = plan_run(sh, j, target, room);
		err = take_space(sh, j, &plan);
		if (err == -EAGAIN)
			return bit8(target);
		if (err) {
			postpone_target(sh, j, target);
			continue;
		}
		j->ready &= ~plan.blocks;
		co_torn_report_erasure(sh, j, target, plan.blocks);
		if (plan.blocks)
			co_run_start(sh, j, &plan);
		else /* its copies have turned out to be damaged */
			choose_versions(sh, j, bit64(b));
	}
	return 0;
}

static void settle_blocks(struct co_shard *sh, struct co_repair_run *run, uint64_t blocks,
			  bool repaired)
{
	co_run_settle(sh, run, blocks, repaired);
	if (!run->pending)
		co_run_end(sh, run);
}

/* The source does not deliver these blocks: they are damaged there, or have been written. */
static void take_unavailable(struct co_shard *sh, struct co_repair_run *run, uint64_t blocks,
			     bool damaged)
{
	struct co_job *j = run->job;
	uint8_t source = run->source;

	blocks &= co_run_unread(run);
	if (!blocks)
		return;
	settle_blocks(sh, run, blocks, false);
	if (!damaged) {
		j->again = true;
		return;
	}
	j->damaged |= bit8(source);
	FOR_BITS (b, blocks) {
		sh->co->n.bad_blocks++;
		co_report(sh, CO_EVENT_BAD_BLOCK, source, j->region * XBD_REGION_BLOCKS + b);
		j->list[source][b].flags |= XBD_F_BAD;
	}
	choose_versions(sh, j, blocks);
}

static bool is_in_region(const struct co_job *j, uint32_t block)
{
	return block / XBD_REGION_BLOCKS == j->region;
}

void co_region_take_data(struct co_shard *sh, struct co_repair_run *run, const struct xbd_msg *m)
{
	unsigned b = m->h.block % XBD_REGION_BLOCKS;

	if (XBD_STATUS(m->h.stamp) != XBD_S_OK || !is_in_region(run->job, m->h.block) ||
	    b + m->h.count > XBD_REGION_BLOCKS)
		return;
	if (!m->h.nfrag) {
		take_unavailable(sh, run, bit_range(b, m->h.count), m->h.flags & XBD_F_BAD);
		return;
	}
	b += frag_locate(m->h.frag, m->h.len).block;
	if (m->h.ver2 != run->job->want[b])
		take_unavailable(sh, run, bit64(b), false);
	else if ((co_run_unread(run) & run->has_buffer) >> b & 1)
		co_run_take_fragment(sh, run, b, m);
}

void co_region_take_unsent(struct co_shard *sh, struct co_repair_run *run, const struct xbd_msg *m)
{
	uint8_t status = XBD_STATUS(m->h.stamp);

	if (status == XBD_S_INVALID && run->direct)
		co_region_skip_source(sh, run);
	else if (status == XBD_S_CONFLICT || m->h.flags & XBD_F_BAD)
		take_unavailable(sh, run, m->h.commit, m->h.flags & XBD_F_BAD);
}

static void note_repaired(struct co_shard *sh, const struct co_repair_run *run, unsigned b)
{
	struct co_job *j = run->job;

	j->list[run->target][b] = (struct xbd_list_entry){.ver = j->want[b], .flags = run->flags};
	co_damaged_remove(sh, run->target, j->region * XBD_REGION_BLOCKS + b);
	sh->co->n.repairs++;
	sh->co->n.direct_repairs += run->direct;
	sh->resync.progress_at = sh->co->now;
	if (!run->flags)
		co_pace_count(sh, j, run->target);
	co_dirty_count_repair(&sh->replica[run->target].dirty);
}

void co_region_take_repaired(struct co_shard *sh, struct co_repair_run *run,
			     const struct xbd_msg *m)
{
	uint8_t status = XBD_STATUS(m->h.stamp);
	unsigned b = m->h.block % XBD_REGION_BLOCKS;
	uint64_t blocks = (m->h.commit ? m->h.commit : bit64(b)) & run->pending;
	struct co_job *j = run->job;

	if (!blocks || !is_in_region(j, m->h.block))
		return;
	co_route_note_reply(sh, run, &m->h);
	co_run_note_overtaken(sh, run);
	if (status == XBD_S_OK || (status == XBD_S_CONFLICT && m->h.ver2 == j->want[b])) {
		FOR_BITS (i, blocks)
			note_repaired(sh, run, i);
		settle_blocks(sh, run, blocks, true);
		queue_blocks(sh, j, blocks); /* for the next target */
		return;
	}
	j->again |= status == XBD_S_CONFLICT || j->fix >> run->target & 1 || j->former;
	if (status == XBD_S_CONFLICT) {
		settle_blocks(sh, run, blocks, false);
		return;
	}
	postpone_target(sh, j, run->target);
}

/* Buffered blocks stay: they need no source any more. */
void co_region_skip_source(struct co_shard *sh, struct co_repair_run *run)
{
	struct co_job *j = run->job;
	uint64_t unread = co_run_unread(run);

	if (!run->direct)
		sh->resync.silent |= bit8(run->source);
	co_route_note_bad_source(sh, run);
	settle_blocks(sh, run, unread, false);
	queue_blocks(sh, j, unread);
}

void co_region_skip_targets(struct co_shard *sh, struct co_job *j, uint8_t slots)
{
	j->fix &= (uint8_t)~slots;
	j->damaged &= (uint8_t)~slots;
	LIST_FOR_EACH_SAFE (struct co_repair_run, run, &sh->resync.runs, link) {
		if (run->job != j || !(slots >> run->target & 1))
			continue;
		j->ready |= run->pending;
		co_run_end(sh, run);
	}
	queue_blocks(sh, j, j->ready);
}
