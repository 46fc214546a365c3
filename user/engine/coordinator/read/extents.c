/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Which blocks hold data. CO_MAP asks for the versions of a region (LIST). CO_EXTENTS puts one
 * question for many regions: a synced replica names those with data (REGIONS). It cannot know of
 * writes that it has not got yet, so regions written in this epoch are never taken for holes on its
 * word, and are left to CO_MAP, which compares versions. Zeroes that are not complete may still be
 * undone by a crash: the answer ends before them.
 */
#include <string.h>

#include "engine/coordinator/read/answer.h"
#include "engine/coordinator/read/inherited.h"
#include "engine/coordinator/state/content.h"

/* Overwriting a version that a snapshot sees frees nothing. */
static bool is_kept(const struct co_op *op, uint64_t version)
{
	const struct co *co = op->sh->co;

	return !op->req->in_book && co->effects.next_cut && rec_has_book(&op->sh->record) &&
	       !co->base.is_expected && co->effects.next_cut(co->ctx, op->sh->index, version - 1);
}

/* A damaged table does not know the versions of its blocks. */
static bool has_version(const struct co_op *op, uint32_t idx, const struct xbd_list_entry *e)
{
	return (e->ver || !(e->flags & XBD_F_BAD)) && co_content_is_current(op, idx, e->ver);
}

static bool check_entry(struct co_op *op, uint32_t idx, const struct xbd_list_entry *e)
{
	if (has_version(op, idx, e))
		return true;
	if (!(e->flags & XBD_F_BAD))
		return false;
	if (op->req->step != REQ_FLATTENS)
		return true;
	co_answer_note_damage(op, 1u << idx, e->ver);
	return false;
}

/* For flattening. False = the block is known to need no copy. */
static bool note_stored(const struct co_op *op, uint32_t idx, const struct xbd_list_entry *e)
{
	struct co_copy *copy = container_of(op->req, struct co_copy, req);
	uint32_t at = (op->block + idx) % XBD_OP_BLOCKS;

	XBD_ASSERT(op->req->step == REQ_FLATTENS);
	copy->stored[at] = *e;
	return !(copy->equal >> at & 1);
}

/* A copy writes one run and starts again, so it fetches no more. A comparison takes all at once. */
static void keep_first_run(struct co_op *op)
{
	uint64_t rest = op->read.to_copy;

	op->read.inherited = op->read.to_copy = (uint32_t)take_bit_range(&rest);
	if (rest)
		op->req->count = first_bit(rest);
}

enum co_read_answer co_answer_take_list(struct co_op *op, const struct xbd_msg *m, bool *grows)
{
	struct xbd_list_entry list[XBD_REGION_BLOCKS];

	*grows = false;
	if (XBD_STATUS(m->h.stamp) != XBD_S_OK)
		return READ_USELESS;
	memcpy(list, m->body, sizeof(list));
	FOR_BITS (i, op->read.todo)
		if (!check_entry(op, i, &list[(op->block + i) % XBD_REGION_BLOCKS]))
			return READ_USELESS;
	FOR_BITS (i, op->read.todo) {
		const struct xbd_list_entry *e = &list[(op->block + i) % XBD_REGION_BLOCKS];
		bool zero = (!e->ver || e->flags & (XBD_F_ZERO | XBD_F_TRIM)) &&
			    !(e->flags & XBD_F_BAD);

		if (op->write.space == SPACE_ASKED) {
			*grows |= zero || (e->flags & XBD_F_BAD && !e->crc) || is_kept(op, e->ver);
			continue;
		}
		if (op->kind == CO_MAP)
			op->req->buf[i] = zero ? CO_HOLE : 0;
		else if (!note_stored(op, i, e))
			continue;
		op->read.held |= (uint32_t)!zero << i;
		if (op->kind == CO_WRITE && !zero && !is_kept(op, e->ver))
			op->read.in_place |= 1u << i;
		if (has_version(op, i, e) && co_inherited_note_version(op, i, e->ver))
			op->read.to_copy |= 1u << i;
	}
	if (op->req->step == REQ_FLATTENS && op->read.to_copy &&
	    !(op->read.to_copy & op->read.held))
		keep_first_run(op);
	op->read.todo = 0;
	return READ_TAKEN;
}

/* Slots that have all zeroes that are complete: what they call full is full. */
static uint8_t find_exact(const struct co_shard *sh, uint8_t slots)
{
	FOR_SLOTS (sh, i)
		if (sh->replica[i].dirty.count)
			slots &= (uint8_t)~bit8(i);
	FOR_WRITES (sh, op)
		if (op->phase == OP_COMPLETE && op->kind != CO_WRITE)
			slots &= op->write.acked;
	return slots;
}

uint8_t co_answer_choose_exact(struct co_op *op, uint8_t able)
{
	op->read.exact = find_exact(op->sh, able);
	return op->read.exact ? op->read.exact : able;
}

/* The answer as it grows. */
struct answer {
	struct co_run *run;
	const uint64_t *changed; /* regions (bits) of which the replica may lack a change */
	uint32_t n, at, end;	 /* runs; blocks of the shard: answered up to, and to be answered */
};

/* The first block of the range that is being zeroed, or its end. */
static uint32_t find_unsettled(const struct co_op *self)
{
	uint32_t end = self->block + self->count;

	FOR_WRITES (self->sh, op) {
		if (op->phase != OP_WRITES || op->kind == CO_WRITE || op->block >= end ||
		    op->block + op->count <= self->block)
			continue;
		end = max_u64(op->block, self->block);
	}
	return end;
}

/* The range up to block `to` is in this state. */
static void add_run(struct answer *a, uint32_t to, uint32_t state)
{
	to = min_u64(to, a->end);
	if (to <= a->at)
		return;
	if (!a->n || a->run[a->n - 1].state != state) {
		if (a->n == CO_RUNS) { /* no room: the answer ends here */
			a->end = a->at;
			return;
		}
		a->run[a->n++] = (struct co_run){0, state};
	}
	a->run[a->n - 1].blocks += to - a->at;
	a->at = to;
}

/* Regions up to `to` hold no data, says the replica. */
static void add_gap(struct answer *a, uint32_t from, uint32_t to)
{
	for (uint32_t r = from; r < to && a->at < a->end; r++) {
		uint64_t left = a->changed[r / 64] >> (r % 64);

		if (!left) { /* none up to the next word */
			r |= 63;
			continue;
		}
		r += (uint32_t)__builtin_ctzll(left);
		if (r >= to)
			break;
		add_run(a, r * XBD_REGION_BLOCKS, CO_HOLE);
		add_run(a, (r + 1) * XBD_REGION_BLOCKS, CO_MAP_ASK);
	}
	add_run(a, to * XBD_REGION_BLOCKS, CO_HOLE);
}

/* False = no correct replica says that. */
static bool take_regions(struct answer *a, const struct co_op *op, const struct xbd_msg *m)
{
	bool exact = op->read.exact >> op->read.from & 1;
	uint32_t next = op->block / XBD_REGION_BLOCKS, no;

	for (uint32_t k = 0; k < m->h.count && a->at < a->end; k++) {
		uint32_t region;

		memcpy(&no, m->body + k * sizeof(no), sizeof(no));
		region = no & ~XBD_REGION_FULL;
		if (region < next)
			return false;
		if (region >= op->sh->nregions) /* a damaged table knows no end of the shard */
			break;
		add_gap(a, next, region);
		next = region + 1;
		add_run(a, next * XBD_REGION_BLOCKS,
			exact && no & XBD_REGION_FULL ? 0 : CO_MAP_ASK);
	}
	if (!(m->h.flags & XBD_F_MORE))
		add_gap(a, next, op->sh->nregions);
	return a->n > 0;
}

enum co_read_answer co_answer_take_extents(struct co_op *op, const struct xbd_msg *m)
{
	const struct co_content *c = &op->sh->content;
	struct answer a = {.run = (struct co_run *)op->req->buf,
			   .changed = co_inherited_wants_changes(op) ? c->known : c->written,
			   .at = op->block,
			   .end = find_unsettled(op)};

	if (a.end == a.at)
		return READ_TOO_EARLY;
	if (XBD_STATUS(m->h.stamp) != XBD_S_OK || !take_regions(&a, op, m))
		return READ_USELESS;
	if (a.n < CO_RUNS)
		a.run[a.n].blocks = 0;
	op->read.todo = 0;
	op->read.inherited = co_has_base(op) && !co_inherited_wants_changes(op);
	return READ_TAKEN;
}

/* Only versions tell whether a hole was trimmed, or data is older than a rollback. */
static uint32_t merge_states(const struct co_op *op, uint32_t own, uint32_t base, bool hides)
{
	/* A store may call a region full that is not, so flattening does not rely on that. */
	if (op->req->step == REQ_FLATTENS)
		return base == CO_HOLE && (own == CO_HOLE || !hides) ? CO_HOLE : CO_MAP_ASK;
	if (own == CO_HOLE && base == CO_HOLE)
		return CO_HOLE;
	return !own && !hides ? 0 : CO_MAP_ASK;
}

void co_answer_add_base(struct co_op *op, const struct co_run *base, uint32_t n, bool hides)
{
	struct answer a = {.run = (struct co_run *)op->req->buf, .end = op->count};
	uint32_t i = 0, k = 0, own_at = 0, base_at = 0;
	struct co_run own[CO_RUNS];

	memcpy(own, a.run, sizeof(own));
	while (i < CO_RUNS && own[i].blocks && k < n) {
		uint32_t own_end = own_at + own[i].blocks, base_end = base_at + base[k].blocks;

		add_run(&a, (uint32_t)min_u64(own_end, base_end),
			merge_states(op, own[i].state, base[k].state, hides));
		if (own_end <= base_end) {
			own_at = own_end;
			i++;
		} else {
			base_at = base_end;
			k++;
		}
	}
	XBD_ASSERT(a.n > 0);
	if (a.n < CO_RUNS)
		a.run[a.n].blocks = 0;
}
