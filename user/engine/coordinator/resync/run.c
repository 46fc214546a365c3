/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/resync/run.h"

#include <string.h>

#include "base/crc32c.h"
#include "engine/coordinator/resync/route.h"
#include "engine/coordinator/state/awake.h"
#include "engine/coordinator/state/content.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/slots.h"

#define REORDER_NS (6 * NS_MS) /* longer than a target holds a reply */

static unsigned index_of(const struct co_repair_run *run, unsigned b)
{
	return count_bits(run->blocks & (bit64(b) - 1));
}

static uint8_t *buffer_of(const struct co_shard *sh, const struct co_repair_run *run, unsigned b)
{
	return sh->co->runs.buffers + (size_t)run->buffer[index_of(run, b)] * XBD_BLOCK_SIZE;
}

/* A block that gets none is read after the next timeout. */
static void take_buffers(struct co_runs *all, struct co_repair_run *run)
{
	FOR_BITS (b, co_run_unread(run) & ~run->has_buffer) {
		if (!all->nfree_buffers)
			return;
		run->buffer[index_of(run, b)] = all->free_buffers[--all->nfree_buffers];
		run->has_buffer |= bit64(b);
	}
}

static void release_blocks(struct co_shard *sh, struct co_repair_run *run, uint64_t blocks)
{
	struct co_runs *all = &sh->co->runs;

	FOR_BITS (b, blocks & run->has_buffer)
		all->free_buffers[all->nfree_buffers++] = run->buffer[index_of(run, b)];
	run->has_buffer &= ~blocks;
	run->pending &= ~blocks;
	all->start_at = sh->co->now;
}

static struct xbd_send make_message(const struct co_shard *sh, const struct co_repair_run *run,
				    uint8_t type, unsigned b)
{
	return (struct xbd_send){
		.type = type,
		.sender = XBD_SLOT_NONE,
		.count = 1,
		.shard = sh->id,
		.block = run->job->region * XBD_REGION_BLOCKS + b,
		.ver = run->request_number,
		.stamp = (run->sent_at + run->read_ns) & XBD_STAMP_MASK,
	};
}

/* Will the next block follow? The target then writes both together. */
static bool has_more(const struct co_repair_run *run, unsigned b)
{
	return run->has_buffer >> b & 2;
}

static void send_repair(struct co_shard *sh, const struct co_repair_run *run, unsigned b)
{
	struct xbd_send s = make_message(sh, run, XBD_T_REPAIR, b);

	s.flags = run->flags | (has_more(run, b) ? XBD_F_MORE : 0);
	s.ver2 = run->job->list[run->target][b].ver;
	s.commit = run->job->want[b];
	if (!run->flags) {
		s.body = buffer_of(sh, run, b);
		s.body_len = XBD_BLOCK_SIZE;
		s.crc = &run->crc[index_of(run, b)];
	}
	co_content_note_repair(sh, run->job->region, bit64(b));
	co_send_to(sh, bit8(run->target), &s);
}

/* Can the same REPAIR as for block `first` raise block b? */
static bool is_in_range(const struct co_repair_run *run, unsigned first, unsigned b)
{
	const struct co_job *j = run->job;
	const struct xbd_list_entry *held = j->list[run->target];

	return b < XBD_REGION_BLOCKS && run->pending >> b & 1 && j->want[b] == j->want[first] &&
	       held[b].ver < j->want[b] && !held[b].ver == !held[first].ver;
}

static void send_ranges(struct co_shard *sh, const struct co_repair_run *run)
{
	for (uint64_t left = run->pending, blocks; left; left &= ~blocks) {
		unsigned first = first_bit(left), end = first;
		struct xbd_send s = make_message(sh, run, XBD_T_REPAIR, first);

		for (; is_in_range(run, first, end); end++)
			s.ver2 = max_u64(s.ver2, run->job->list[run->target][end].ver);
		if (end == first) {
			blocks = bit64(first);
			send_repair(sh, run, first);
			continue;
		}
		blocks = bit_range(first, end - first);
		s.flags = run->flags;
		s.count = (uint16_t)(end - first);
		s.commit = run->job->want[first];
		co_content_note_repair(sh, run->job->region, blocks);
		co_send_to(sh, bit8(run->target), &s);
	}
}

static void send_reads(struct co_shard *sh, const struct co_repair_run *run)
{
	bool recovers = co_is_resolving(sh) || !co_is_synced(&sh->replica[run->source]);

	for (uint64_t left = co_run_unread(run) & run->has_buffer; left;) {
		uint64_t range = take_bit_range(&left);
		struct xbd_send s = make_message(sh, run, XBD_T_READ, first_bit(range));

		s.flags = recovers ? XBD_F_RECOVER : 0;
		s.count = (uint16_t)count_bits(range);
		co_send_to(sh, bit8(run->source), &s);
	}
}

static void send_copy(struct co_shard *sh, const struct co_repair_run *run)
{
	struct xbd_send s = make_message(sh, run, XBD_T_COPY, 0);
	const struct co_job *j = run->job;
	struct xbd_copy order = {.target = run->address};

	s.count = 0;
	FOR_BITS (b, run->pending)
		order.block[s.count++] =
			(struct xbd_copy_block){j->want[b], j->list[run->target][b].ver};
	s.commit = run->pending;
	s.body = &order;
	s.body_len = XBD_COPY_LEN(s.count);
	co_content_note_repair(sh, j->region, run->pending);
	co_send_optional(sh, bit8(run->source), &s); /* the source does not reply */
}

static void set_timer(struct co_shard *sh, struct co_repair_run *run)
{
	run->backoff_ns = co_route_timeout_ns(sh, run);
	run->at = sh->co->now + run->backoff_ns;
	sh->resync.timers_at = min_u64(sh->resync.timers_at, run->at);
	co_wake(sh);
}

static void send_pending(struct co_shard *sh, struct co_repair_run *run)
{
	run->sent_at = sh->co->now;
	run->read_ns = 0;
	set_timer(sh, run);
	if (run->direct) {
		send_copy(sh, run);
		return;
	}
	if (run->flags & XBD_F_ZERO) {
		send_ranges(sh, run);
		return;
	}
	FOR_BITS (b, run->pending & ~co_run_unread(run))
		send_repair(sh, run, b);
	take_buffers(&sh->co->runs, run);
	if (co_run_unread(run))
		send_reads(sh, run);
}

static struct co_repair_run *allocate_run(struct co_runs *all)
{
	struct co_repair_run *run = LIST_FIRST(struct co_repair_run, &all->free, link);

	XBD_ASSERT(all->used < all->size);
	all->used++;
	if (!run)
		return &all->pool[all->touched++];
	list_remove(&run->link);
	return run;
}

void co_run_start(struct co_shard *sh, struct co_job *j, const struct co_run_plan *plan)
{
	struct co_runs *all = &sh->co->runs;
	struct co_repair_run *run = allocate_run(all);
	struct co_resync *rs = &sh->resync;

	XBD_ASSERT(plan->blocks && count_bits(plan->blocks) <= XBD_OP_BLOCKS);
	*run = (struct co_repair_run){
		.job = j,
		.source = plan->source,
		.target = plan->target,
		.target_node = sh->replica[plan->target].node,
		.flags = plan->flags,
		.last_source = !plan->flags && (rs->silent >> plan->source & 1),
		.blocks = plan->blocks,
		.pending = plan->blocks,
		.request_number = co_new_request_number(sh),
		.progress_at = sh->co->now,
	};
	if (!plan->flags)
		co_route_choose_way(sh, run, plan->final);
	list_append(&rs->runs, &run->link);
	rs->nreading += !run->direct;
	rs->nruns[run->target]++;
	j->nruns++;
	co_route_note_start(sh, run);
	send_pending(sh, run);
}

void co_run_end(struct co_shard *sh, struct co_repair_run *run)
{
	struct co_runs *all = &sh->co->runs;
	struct co_resync *rs = &sh->resync;

	co_route_note_end(sh, run);
	release_blocks(sh, run, run->pending);
	run->job->nruns--;
	rs->nruns[run->target]--;
	rs->nreading -= !run->direct;
	rs->blocked = 0;
	list_remove(&run->link);
	list_prepend(&all->free, &run->link);
	all->used--;
	all->ended_at = sh->co->now;
}

void co_run_time_out(struct co_shard *sh, struct co_repair_run *run)
{
	co_route_note_timeout(sh, run);
	run->retransmitted = true;
	run->timeouts++;
	send_pending(sh, run);
}

static void note_progress(struct co_shard *sh, struct co_repair_run *run)
{
	run->progress_at = sh->co->now;
	run->timeouts = 0;
	run->backoff_ns = 0;
	set_timer(sh, run);
}

void co_run_settle(struct co_shard *sh, struct co_repair_run *run, uint64_t blocks, bool repaired)
{
	XBD_ASSERT(!(blocks & ~run->pending));
	co_route_release(sh, run, blocks, repaired);
	release_blocks(sh, run, blocks);
	note_progress(sh, run);
}

void co_run_note_overtaken(struct co_shard *sh, const struct co_repair_run *by)
{
	uint64_t at = sh->co->now + REORDER_NS + (sh->co->now - by->sent_at) / 4;

	LIST_FOR_EACH (struct co_repair_run, run, &sh->resync.runs, link) {
		if (run == by || by->retransmitted)
			return;
		if (run->retransmitted || run->target != by->target || run->source != by->source ||
		    run->direct != by->direct || run->at <= at)
			continue;
		run->at = at;
		sh->resync.timers_at = min_u64(sh->resync.timers_at, at);
	}
}

void co_run_take_fragment(struct co_shard *sh, struct co_repair_run *run, unsigned b,
			  const struct xbd_msg *m)
{
	struct frag_place at = frag_locate(m->h.frag, m->h.len);
	uint32_t block = run->job->region * XBD_REGION_BLOCKS + b;
	uint8_t *data = buffer_of(sh, run, b);

	at.block = index_of(run, b);
	(void)frag_set_add(&run->arrived, at, m->h.len);
	codec_copy_body(data + at.offset, m);
	if (!(run->arrived.complete >> at.block & 1))
		return;
	if (crc32c_block(sh->id, block, run->job->want[b], data) != m->h.crc &&
	    XBD_RULE(C12_SOURCE)) {
		frag_set_forget(&run->arrived, at.block); /* the timer asks again */
		return;
	}
	run->crc[at.block] = m->h.crc;
	run->buffered |= bit64(b);
	run->read_ns =
		min_u64(min_u64(m->h.commit, XBD_HELD_MAX_US * NS_US), sh->co->now - run->sent_at);
	sh->resync.silent &= (uint8_t)~bit8(run->source);
	note_progress(sh, run);
	send_repair(sh, run, b);
}

struct co_repair_run *co_run_find(struct co_shard *sh, uint64_t request_number)
{
	LIST_FOR_EACH (struct co_repair_run, run, &sh->resync.runs, link)
		if (run->request_number == request_number)
			return run;
	return NULL;
}
