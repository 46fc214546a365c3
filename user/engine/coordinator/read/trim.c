/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/read/trim.h"

#include <string.h>

#include "base/guard.h"
#include "engine/coordinator/read/answer.h"
#include "engine/coordinator/read/fetch.h"
#include "engine/coordinator/state/awake.h"
#include "engine/coordinator/state/content.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/operation.h"
#include "engine/coordinator/state/slots.h"
#include "engine/coordinator/write/inflight.h"
#include "engine/coordinator/write/write.h"

static uint32_t first_region(const struct co_op *op)
{
	return op->block / XBD_REGION_BLOCKS;
}

static uint32_t end_region(const struct co_op *op)
{
	return (op->block + op->count - 1) / XBD_REGION_BLOCKS + 1;
}

/* Smaller ones are sent as they are: that costs less than the question. */
static bool covers_region(const struct co_op *op)
{
	uint32_t first = (op->block + XBD_REGION_BLOCKS - 1) / XBD_REGION_BLOCKS;

	return (first + 1) * XBD_REGION_BLOCKS <= op->block + op->count;
}

static bool is_known(const struct co_op *op)
{
	return co_content_is_known(op->sh, first_region(op), end_region(op));
}

/* The first block from `at` on that may have data, here or in the base; `end` if there is none. */
static uint32_t find_data(const struct co_op *op, uint32_t at, uint32_t end)
{
	if (at < op->read.base_to)
		end = (uint32_t)min_u64(end, max_u64(at, op->read.base_from));
	while (at < end && co_content_is_empty(op->sh, at / XBD_REGION_BLOCKS))
		at += XBD_REGION_BLOCKS - at % XBD_REGION_BLOCKS;
	return (uint32_t)min_u64(at, end);
}

/*
 * The stores would keep a version for each block of a gap. So the operation covers the first
 * stretch of data, and another one the rest. False = there is no data.
 */
static bool narrow(struct co_op *op)
{
	uint32_t end = op->block + op->count;
	uint32_t limit = (uint32_t)clamp_u64(op->read.base_end ?: end, op->block, end);
	uint32_t first = find_data(op, op->block, limit), next = first, to = first;

	while (next < limit && next - to < CO_GAP_BLOCKS) {
		to = (uint32_t)min_u64(limit, next + XBD_REGION_BLOCKS - next % XBD_REGION_BLOCKS);
		next = find_data(op, to, limit);
	}
	if (next < end && GUARD(TRIM_CONTINUES, next == op->block || !co_op_split(op, next)))
		to = end;
	if (first == to)
		return false;
	op->block = first;
	op->count = to - first;
	return true;
}

/* Inherited data must be trimmed too. True = the base has still to say where it has some. */
static bool waits_for_base(struct co_op *op)
{
	struct co_op_read *r = &op->read;

	if (!co_has_base(op) || !XBD_RULE(K13_TRIM))
		return false;
	if (!r->base_asked) {
		r->base_from = op->block;
		r->base_to = op->block + op->count;
		if (!covers_region(op))
			return false;
		co_fetch_start(op);
		r->base_asked = r->fetch;
	}
	if (r->base_asked && !r->fetch)
		return false;
	co_op_block(op);
	return true;
}

/* All its blocks read as zeroes already. */
static void end_without_change(struct co_op *op)
{
	struct co *co = op->sh->co;

	co->n.zeroes++;
	co->n.idle_zeroes++;
	if (co_op_is_linked(op))
		co_op_unlink(op);
	co_finish(co, op->req, 0);
	co_op_put(co, op);
}

/* Like a read, it ends only while no other owner can have written. */
static bool may_end(const struct co_op *op)
{
	return co_has_lease(op->sh, op->req->start_ns) || !XBD_RULE(E3_LEASE);
}

/* It is known where there is data. */
static void continue_trim(struct co_op *op)
{
	list_remove(&op->link);
	if (!narrow(op)) {
		end_without_change(op);
		return;
	}
	co_op_unlink(op);
	co_op_link(op);
	co_op_unblock(op->sh->co); /* others may have waited for what was left out */
	op->read.merged = true;
	co_write_issue(op);
}

static void set_timer(struct co_shard *sh, uint64_t wait_ns)
{
	sh->trims.at = sh->co->now + wait_ns;
	co_wake(sh);
}

static uint8_t find_able(const struct co_shard *sh)
{
	uint8_t synced = co_slots_counting(sh);

	return co_slots_usable(sh) & (XBD_RULE(E4_SYNCED) ? synced : 0xff);
}

/* Where is data, from the first region on that the oldest trim has to know about? */
static void ask(struct co_shard *sh)
{
	struct co_trims *t = &sh->trims;
	struct xbd_send s = {
		.type = XBD_T_REGIONS,
		.sender = XBD_SLOT_NONE,
		.shard = sh->id,
		.block = LIST_FIRST(struct co_op, &t->looking, link)->read.looked_to,
		.commit = XBD_REGIONS_DATA,
		.stamp = sh->co->now & XBD_STAMP_MASK,
	};
	uint64_t least_ns;

	t->ask = read_choose(&sh->sources, find_able(sh) & (uint8_t)~t->tried);
	if (t->ask == XBD_SLOT_NONE) {
		t->tried = 0;
		set_timer(sh, READ_FIRST_NS);
		return;
	}
	t->from = s.block;
	t->request_number = s.ver = co_new_request_number(sh);
	least_ns = READ_FIRST_NS + 2 * sh->replica[t->ask].link.rtt.rto_ns;
	/* least_ns overrides the maximum, or no reply over a slow path would ever count */
	t->backoff_ns = backoff_next(t->backoff_ns, least_ns, READ_MAX_NS);
	set_timer(sh, t->backoff_ns);
	co_send_to(sh, bit8(t->ask), &s);
}

/* Go on with those that have their answer, and ask for the others. */
static void continue_all(struct co_shard *sh)
{
	struct co_trims *t = &sh->trims;

	t->request_number = 0;
	LIST_FOR_EACH_SAFE (struct co_op, op, &t->looking, link)
		if (may_end(op) && (op->read.looked_to >= end_region(op) || is_known(op)))
			continue_trim(op);
	if (!list_is_empty(&t->looking) && !may_end(LIST_FIRST(struct co_op, &t->looking, link))) {
		set_timer(sh, READ_FIRST_NS);
		return;
	}
	if (!list_is_empty(&t->looking))
		ask(sh);
}

/*
 * Is something older under way to its blocks? What a store says may be the effect of a trim that is
 * not complete, and that a crash would undo. Nothing younger is: it waits for this operation.
 */
static bool comes_second(const struct co_op *op)
{
	struct co_overlap o = co_op_overlap(op->sh, op->block, op->count, op);

	return o.merging || (o.writing && XBD_RULE(E2_ORDER));
}

bool co_trim_start(struct co_op *op)
{
	struct co_shard *sh = op->sh;
	bool known;

	if (op->kind == CO_WRITE || sh->phase != CO_SERVING || op->phase == OP_LOOKS ||
	    op->req->step != REQ_OF_CLIENT || comes_second(op))
		return false;
	if (waits_for_base(op))
		return true;
	known = is_known(op);
	if (known ? narrow(op) : !covers_region(op))
		return false;
	if (known && may_end(op)) {
		end_without_change(op);
		return true;
	}
	co_op_enter(op, OP_LOOKS);
	op->read.looked_to = first_region(op);
	if (!co_op_is_linked(op))
		co_op_link(op);
	list_append(&sh->trims.looking, &op->link);
	if (!sh->trims.request_number)
		ask(sh);
	return true;
}

/* Region number k of the answer. */
static uint32_t get_region(const struct xbd_msg *m, uint32_t k)
{
	uint32_t no;

	memcpy(&no, m->body + k * sizeof(no), sizeof(no));
	return no & ~XBD_REGION_FULL;
}

/* The end of what the answer is about; 0 = no correct store says that. */
static uint32_t find_end(const struct co_shard *sh, const struct xbd_msg *m)
{
	uint32_t next = sh->trims.from;

	for (uint32_t k = 0; k < m->h.count; k++) {
		if (get_region(m, k) < next)
			return 0;
		next = get_region(m, k) + 1;
	}
	if (!(m->h.flags & XBD_F_MORE) || next > sh->nregions)
		return sh->nregions;
	return next == sh->trims.from ? 0 : next;
}

static bool take_regions(struct co_shard *sh, const struct xbd_msg *m)
{
	const struct co_trims *t = &sh->trims;
	uint32_t end = XBD_STATUS(m->h.stamp) == XBD_S_OK ? find_end(sh, m) : 0;

	if (!end)
		return false;
	co_content_note_empty(sh, t->from, end);
	for (uint32_t k = 0; k < m->h.count; k++)
		if (get_region(m, k) < end) /* a damaged table knows no end of the shard */
			co_content_note_data(sh, get_region(m, k));
	LIST_FOR_EACH (struct co_op, op, &t->looking, link)
		if (op->read.looked_to >= t->from && op->read.looked_to < end)
			op->read.looked_to = end;
	return true;
}

bool co_trim_receive_regions(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct co_trims *t = &sh->trims;

	if (!t->request_number || t->request_number != m->h.ver || t->ask != slot)
		return false;
	if (take_regions(sh, m)) {
		t->tried = 0;
		t->backoff_ns = 0;
	} else {
		t->tried |= bit8(slot);
	}
	continue_all(sh);
	return true;
}

void co_trim_end_epoch(struct co_shard *sh)
{
	struct co_trims *t = &sh->trims;

	LIST_FOR_EACH_SAFE (struct co_op, op, &t->looking, link) {
		list_remove(&op->link);
		co_op_unlink(op);
		co_op_enter(op, OP_BLOCKED);
		if (op->was_sent)
			co_inflight_start_over(op);
		else
			co_op_block(op);
	}
	t->request_number = 0;
	t->backoff_ns = 0;
	t->tried = 0;
}

static bool is_waiting(const struct co_shard *sh)
{
	return sh->phase == CO_SERVING && !list_is_empty(&sh->trims.looking);
}

void co_trim_tick(struct co_shard *sh)
{
	struct co_trims *t = &sh->trims;

	if (!is_waiting(sh) || sh->co->now < t->at)
		return;
	if (t->request_number) {
		sh->co->n.read_retries++;
		t->tried |= bit8(t->ask);
	}
	continue_all(sh);
}

uint64_t co_trim_deadline(const struct co_shard *sh)
{
	return is_waiting(sh) ? sh->trims.at : UINT64_MAX;
}
