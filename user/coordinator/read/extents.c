/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Which blocks hold data. CO_MAP asks for the versions of a region (LIST). CO_EXTENTS puts one
 * question for many regions: a synced replica names those with data (REGIONS). It cannot know of
 * writes that it has not got yet, so regions written in this epoch are never taken for holes on its
 * word, and are left to CO_MAP, which compares versions. Zeroes that are not complete may still be
 * undone by a crash: the answer ends before them.
 */
#include <string.h>

#include "coordinator/read/answer.h"
#include "coordinator/state/content.h"

#define HOLE (CO_MAP_ZERO | CO_MAP_HOLE)

enum co_read_answer co_answer_take_list(struct co_op *op, const struct xbd_msg *m, bool *grows)
{
	struct xbd_list_entry list[XBD_REGION_BLOCKS];

	*grows = false;
	if (XBD_STATUS(m->h.stamp) != XBD_S_OK)
		return READ_USELESS;
	memcpy(list, m->body, sizeof(list));
	for (uint32_t i = 0; i < op->count; i++) {
		const struct xbd_list_entry *e = &list[(op->block + i) % XBD_REGION_BLOCKS];
		bool zero = e->ver == 0 || (e->flags & (XBD_F_ZERO | XBD_F_TRIM));

		if (!(e->flags & XBD_F_BAD) && !co_content_is_current(op, i, e->ver))
			return READ_USELESS;
		if (op->kind == CO_MAP)
			op->req->buf[i] = zero ? HOLE : 0;
		*grows |= zero;
	}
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
	uint32_t n, at, end; /* runs; blocks of the shard: answered up to, and to be answered */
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
static void add_gap(struct answer *a, const struct co_shard *sh, uint32_t from, uint32_t to)
{
	for (uint32_t r = from; r < to && a->at < a->end; r++) {
		uint64_t left = sh->content.written[r / 64] >> (r % 64);

		if (!left) { /* none up to the next word */
			r |= 63;
			continue;
		}
		r += (uint32_t)__builtin_ctzll(left);
		if (r >= to)
			break;
		add_run(a, r * XBD_REGION_BLOCKS, HOLE);
		add_run(a, (r + 1) * XBD_REGION_BLOCKS, CO_MAP_ASK);
	}
	add_run(a, to * XBD_REGION_BLOCKS, HOLE);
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
		add_gap(a, op->sh, next, region);
		next = region + 1;
		add_run(a, next * XBD_REGION_BLOCKS,
			exact && no & XBD_REGION_FULL ? 0 : CO_MAP_ASK);
	}
	if (!(m->h.flags & XBD_F_MORE))
		add_gap(a, op->sh, next, op->sh->nregions);
	return a->n > 0;
}

enum co_read_answer co_answer_take_extents(struct co_op *op, const struct xbd_msg *m)
{
	struct answer a = {(struct co_run *)op->req->buf, 0, op->block, find_unsettled(op)};

	if (a.end == a.at)
		return READ_TOO_EARLY;
	if (XBD_STATUS(m->h.stamp) != XBD_S_OK || !take_regions(&a, op, m))
		return READ_USELESS;
	if (a.n < CO_RUNS)
		a.run[a.n].blocks = 0;
	op->read.todo = 0;
	return READ_TAKEN;
}
