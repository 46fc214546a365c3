/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/write/space.h"

#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/operation.h"
#include "engine/coordinator/state/reserve.h"
#include "engine/coordinator/state/slots.h"
#include "engine/coordinator/write/inflight.h"
#include "engine/core/lease_list.h"

#define REPORT_NS (60000 * NS_MS) /* one report for a store that is around the limit */
#define SPARE_NS  (20000 * NS_MS) /* less than the usual timeout of a guest */
#define OTHERS_NS (90 * NS_S)	  /* without a manager, the backups' timer runs once a minute */
#define SPARE_OPS 8u		  /* for the change of the book that frees the space */

/* The fewest stores that a write has to be on. */
static unsigned fewest_copies(const struct co_shard *sh)
{
	return rec_in_sync(&sh->record) ? rec_min_copies(&sh->record) : sh->record.w;
}

void co_space_note_question(struct co_shard *sh, uint8_t slot, uint64_t request_number)
{
	struct co_space *s = &sh->replica[slot].space;

	s->request_number = request_number;
	s->had = sh->writes.new_bytes;
	FOR_WRITES (sh, op) {
		if ((op->write.acked | op->write.lagged) >> slot & 1)
			continue;
		s->had = op->write.new_bytes;
		break;
	}
}

bool co_space_is_full(const struct co_replica *r)
{
	return r->space.at && r->space.free_bytes < CO_CHUNK;
}

bool co_space_is_reserved(const struct co_replica *r)
{
	return co_space_is_full(r) &&
	       r->space.reserve == (uint64_t)XBD_LEASED_RESERVED * XBD_BLOCK_SIZE;
}

void co_space_note_answer(struct co_shard *sh, uint8_t slot, const struct xbd_hdr *leased,
			  uint64_t asked_at)
{
	struct co_replica *r = &sh->replica[slot];
	struct co_space *s = &r->space;
	bool was_full = co_space_is_full(r);

	if (leased->ver != s->request_number || !leased->commit)
		return;
	s->free_bytes = leased->commit;
	s->at = asked_at;
	s->counted = s->had;
	if (!(leased->flags & XBD_F_BAD))
		s->has_expendable = leased->ver2 & XBD_LEASED_EXPENDABLE;
	if (!s->has_expendable || !co_space_is_full(r))
		s->full_at = 0;
	else if (!s->full_at)
		s->full_at = sh->co->now;
	co_reserve_note_answer(sh, slot, leased);
	if (co_space_is_full(r) && !was_full &&
	    (!s->reported_at || sh->co->now - s->reported_at >= REPORT_NS)) {
		co_report(sh, CO_EVENT_FULL, slot, co_space_is_reserved(r));
		s->reported_at = sh->co->now;
	}
	co_op_unblock(sh->co);
}

/*
 * Would too few stores have room for the write? With `certain` only what they have said since the
 * client asked counts, not what may be on its way. Where too few stores are there, writes wait
 * anyway.
 */
static bool is_short(const struct co_op *op, bool certain)
{
	const struct co_shard *sh = op->sh;
	uint8_t there, full = 0;

	FOR_SLOTS_UNROLLED (sh, i) {
		const struct co_space *s = &sh->replica[i].space;
		uint64_t used = certain ? 0 : sh->writes.new_bytes - s->counted;

		if (s->at && s->free_bytes < used + co_op_bytes(op) &&
		    (!certain || s->at >= op->req->start_ns))
			full |= bit8(i);
	}
	if (!full)
		return false;
	there = co_slots_counting(sh) & co_slots_usable(sh);
	return count_bits(there) >= fewest_copies(sh) &&
	       count_bits(there & ~full) < fewest_copies(sh);
}

void co_offer_space(struct co *co, enum co_offer offer)
{
	co->spare.keeps_cuts = offer == CO_OFFER_NONE;
	if (co->spare.state != SPARE_WANTED)
		co->spare.state = offer == CO_OFFER_NOW ? SPARE_OFFERED : SPARE_NONE;
}

bool co_claim_offered_space(struct co *co)
{
	if (co->spare.state != SPARE_WANTED)
		return false;
	co->spare.state = SPARE_NONE;
	return true;
}

/*
 * Would enough stores have room if the snapshots that they report gave way? One that stays full has
 * a holder that does not, and so the wait ends for later writes too.
 */
static bool expects_space(const struct co_op *op)
{
	const struct co_shard *sh = op->sh;
	const uint64_t now = sh->co->now;
	uint8_t freeing = 0, able = 0;

	FOR_BITS (i, co_slots_counting(sh) & co_slots_usable(sh)) {
		const struct co_space *s = &sh->replica[i].space;

		if (s->free_bytes >= co_op_bytes(op) && !(op->write.refused >> i & 1))
			able |= bit8(i);
		else if (s->has_expendable && (!s->full_at || now - s->full_at < OTHERS_NS))
			freeing |= bit8(i);
	}
	return freeing && count_bits(able | freeing) >= fewest_copies(sh) &&
	       now - op->req->start_ns < OTHERS_NS && XBD_RULE(O9_AWAIT);
}

/* Instead of a refusal. */
static bool await_spare(const struct co_op *op)
{
	struct co *co = op->sh->co;

	if (op->req->in_book || op->req->step != REQ_OF_CLIENT)
		return false;
	if (co->spare.state == SPARE_OFFERED && XBD_RULE(O9_GIVE_WAY)) {
		co->spare.state = SPARE_WANTED;
		co->spare.until = co->now + SPARE_NS;
	}
	return (co->now < co->spare.until || expects_space(op)) &&
	       co->operations.used + SPARE_OPS <= co->cfg.ops_max;
}

static void refuse_write(struct co_op *op)
{
	struct co *co = op->sh->co;

	co->n.refused++;
	co_op_unlink(op);
	co_finish(co, op->req, -ENOSPC);
	co_op_put(co, op);
}

void co_space_note_list(struct co_op *op, bool grows)
{
	XBD_ASSERT(op->write.space == SPACE_ASKED);
	op->write.space = grows ? SPACE_GROWS : SPACE_HELD;
	co_op_enter(op, OP_BLOCKED);
}

/* Only the copy knows whether it needs space (read/copy.c). Onto an empty base it only trims. */
static enum co_space_answer check_copy(struct co_op *op)
{
	const struct co_fetches *fs = op->sh->co->base.fetches;

	if ((fs && !fs->base.size) || co_reserve_take_ahead(op->sh, co_op_bytes(op)))
		return SPACE_IS_THERE;
	co_op_block(op);
	return SPACE_IS_SHORT;
}

/* Stores keep blocks for the book and for a rollback, beyond the space that they report. */
static bool may_lead_out(const struct co_op *op)
{
	return (op->req->in_book || op->req->step == REQ_REWRITES) && XBD_RULE(O9_WAY_OUT);
}

enum co_space_answer co_space_check(struct co_op *op, bool writing)
{
	if (op->kind != CO_WRITE)
		return SPACE_IS_THERE;
	if (op->req->step == REQ_FLATTENS && !op->read.copied)
		return check_copy(op);
	if (op->write.space == SPACE_ASKED) /* in an epoch that is over */
		op->write.space = SPACE_UNKNOWN;
	if (op->write.refused) {
		refuse_write(op);
		return SPACE_IS_SHORT;
	}
	if (op->write.space == SPACE_HELD || !is_short(op, false) || may_lead_out(op))
		return SPACE_IS_THERE;
	if (op->write.space == SPACE_GROWS) {
		if (is_short(op, true) && !await_spare(op))
			refuse_write(op);
		else
			co_op_block(op);
		return SPACE_IS_SHORT;
	}
	if (writing || !op->sh->co->reads.nscratch) {
		co_op_block(op);
		return SPACE_IS_SHORT;
	}
	op->write.space = SPACE_ASKED;
	return SPACE_DEPENDS;
}

void co_space_use(struct co_op *op)
{
	struct co_writes *w = &op->sh->writes;

	op->write.new_bytes = w->new_bytes;
	if (op->write.space != SPACE_HELD)
		w->new_bytes += co_op_bytes(op);
}

/* Is there a write that only some stores have room for? An opening would have to give it to all. */
static bool is_divided(const struct co_shard *sh)
{
	FOR_WRITES (sh, op)
		if (op->phase == OP_WRITES && op->write.refused && op->write.acked)
			return true;
	return false;
}

bool co_space_waits_for(struct co_op *op, uint8_t slot)
{
	struct co_shard *sh = op->sh;
	uint8_t votes = co_slots_counting(sh), there = votes & co_slots_usable(sh);
	uint8_t able = there & (uint8_t)~(op->write.refused | bit8(slot));

	if (op->phase != OP_WRITES || !(votes >> slot & 1))
		return false;
	if (count_bits(op->write.voted | able) >= fewest_copies(sh))
		return false;
	op->write.refused |= bit8(slot);
	op->write.again_at[slot] = sh->co->now + RTO_MAX_NS;
	if (!op->write.acked && !(there & ~op->write.refused) && !is_divided(sh) &&
	    !await_spare(op))
		co_want_new_epoch(sh);
	return true;
}
