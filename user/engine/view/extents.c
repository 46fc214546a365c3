/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * EXTENTS. The stores name, from memory, the regions that may hold data, or that were written after
 * some version. For changes, both snapshots are listed in these candidates.
 */
#include "engine/view/private.h"

#define COMPARED_MAX 1024u /* regions in one request, so that it does not take long */
#define HOLE	     (CO_MAP_ZERO | CO_MAP_HOLE)

static const struct view_layer *older_of(const struct view *v, const struct view_op *op)
{
	return op->req->older && op->req->older != VIEW_EMPTY ? &v->layer[op->req->older] : NULL;
}

/* From op->at to `end`. False: there is no space for another run. */
static bool add_run(struct view_op *op, uint64_t end, uint32_t state)
{
	struct co_run *run = (struct co_run *)op->req->buf;

	end = min_u64(end, op->end);
	if (end <= op->at)
		return true;
	if (!op->nruns || run[op->nruns - 1].state != state) {
		if (op->nruns == CO_RUNS)
			return false;
		run[op->nruns++] = (struct co_run){0, state};
	}
	run[op->nruns - 1].blocks += (uint32_t)(end - op->at);
	op->at = end;
	return true;
}

static uint64_t cut_of(const struct view_layer *l, uint32_t index)
{
	return index < l->nshards ? l->part[index].cut : 0;
}

static bool have_same_base(const struct view_layer *a, const struct view_layer *b, uint32_t index)
{
	return a->base == b->base &&
	       (!a->base || (index < b->nshards && a->part[index].upto == b->part[index].upto));
}

/*
 * A rollback changes blocks without writing them. But a block that was last written before all
 * snapshots of this volume in the two chains is the same in both.
 */
static uint64_t find_since(const struct view_layer *newer, const struct view_layer *older,
			   uint32_t index)
{
	const struct view_layer *const chain[] = {newer, older};
	uint64_t since = cut_of(older, index);

	if (older->volume != newer->volume) /* the origin of a clone */
		return 0;
	if (have_same_base(newer, older, index))
		return since;
	for (unsigned i = 0; i < 2; i++)
		for (const struct view_layer *l = chain[i]; l && l->volume == newer->volume;
		     l = l->base)
			since = min_u64(since, cut_of(l, index));
	return since;
}

static uint64_t first_block(uint32_t region)
{
	return (uint64_t)(region & ~XBD_REGION_FULL) * XBD_REGION_BLOCKS;
}

static bool is_scanned(const struct view_scan *s, const struct view_op *op)
{
	return s->older == op->req->older && op->at >= s->from && op->at < s->to;
}

static void start_scan(struct view *v, struct view_op *op)
{
	const struct view_layer *older = older_of(v, op);

	op->phase = OP_SCANS;
	op->nlanes = 0;
	if (is_scanned(&v->scan, op))
		return;
	for (const struct view_layer *l = v->layer; l && op->at < l->blocks;
	     l = older ? NULL : l->base) {
		struct view_query *q = &op->lane[op->nlanes++].query;

		query_start(v, op, q, l, XBD_T_PEEK_REGIONS, op->at, 1);
		q->since = older ? find_since(l, older, q->index) : 0;
		q->asks = older ? 0 : XBD_REGIONS_DATA;
	}
}

/* In blocks of the volume. */
static uint64_t start_of(const struct view_query *q, uint32_t region)
{
	return (uint64_t)q->index * q->layer->volume->shard_blocks + first_block(region);
}

/* Merges the replies, as far as all of them reach. */
static void take_scan(struct view *v, const struct view_op *op)
{
	/* A newer layer may hide what is full in its base, and a rollback what is full in its own.
	 */
	uint32_t full = op->req->older || v->layer->base ? 0 : XBD_REGION_FULL;
	uint32_t used[VIEW_LANES] = {0};
	struct view_scan *s = &v->scan;

	*s = (struct view_scan){op->at, UINT64_MAX, op->req->older};
	for (uint32_t k = 0; k < op->nlanes; k++) {
		const struct view_query *q = &op->lane[k].query;

		s->to = min_u64(s->to, start_of(q, 0) + q->layer->volume->shard_blocks);
		if (q->more)
			s->to = min_u64(s->to,
					start_of(q, q->regions[q->count - 1]) + XBD_REGION_BLOCKS);
	}
	for (;;) {
		uint64_t least = s->to;
		uint32_t from = 0, named;

		for (uint32_t k = 0; k < op->nlanes; k++) {
			const struct view_query *q = &op->lane[k].query;

			if (used[k] < q->count && start_of(q, q->regions[used[k]]) < least) {
				least = start_of(q, q->regions[used[k]]);
				from = k;
			}
		}
		if (least == s->to)
			return;
		named = op->lane[from].query.regions[used[from]++];
		if (s->count && first_block(s->region[s->count - 1]) == least)
			continue;
		if (s->count == XBD_REGIONS_MAX)
			s->to = least;
		else
			s->region[s->count++] =
				(uint32_t)(least / XBD_REGION_BLOCKS) | (named & full);
	}
}

static void take_candidates(const struct view_scan *s, struct view_op *op)
{
	op->horizon = min_u64(op->end, s->to);
	op->ncandidates = op->next_candidate = 0;
	for (uint32_t i = 0; i < s->count && first_block(s->region[i]) < op->horizon; i++)
		if (first_block(s->region[i]) + XBD_REGION_BLOCKS > op->at)
			op->candidate[op->ncandidates++] = s->region[i];
}

static bool add_candidates(struct view_op *op)
{
	for (; op->next_candidate < op->ncandidates; op->next_candidate++) {
		uint32_t region = op->candidate[op->next_candidate];
		uint32_t state = region & XBD_REGION_FULL ? 0 : CO_MAP_ASK;

		if (!add_run(op, first_block(region), HOLE) ||
		    !add_run(op, first_block(region) + XBD_REGION_BLOCKS, state))
			return false;
	}
	return true;
}

static bool has_changed(const struct view *v, const struct view_op *op,
			const struct view_lane *lane, unsigned i)
{
	const struct view_search *n = &lane->newer, *o = &lane->older;
	bool new_is_zero = n->places.zero >> i & 1, old_is_zero = o->places.zero >> i & 1;

	if (new_is_zero || old_is_zero)
		return new_is_zero != old_is_zero;
	return n->ver[i] != o->ver[i] || n->unlisted >> i & 1 ||
	       view_descend(v->layer, n->places.depth[i])->volume !=
		       view_descend(older_of(v, op), o->places.depth[i])->volume;
}

static bool add_changes(const struct view *v, struct view_op *op)
{
	for (const struct view_lane *l = op->lane; l < op->lane + op->nlanes; l++) {
		uint64_t first = (uint64_t)l->region * XBD_REGION_BLOCKS;

		if (!add_run(op, first, 0))
			return false;
		for (unsigned i = 0; i < XBD_REGION_BLOCKS; i++) {
			uint32_t state = CO_MAP_CHANGED | locate_state(&l->newer.places, i);

			if (!add_run(op, first + i + 1, has_changed(v, op, l, i) ? state : 0))
				return false;
		}
	}
	op->compared += op->nlanes;
	return op->compared < COMPARED_MAX;
}

static void start_comparing(struct view *v, struct view_op *op)
{
	op->phase = OP_COMPARES;
	for (op->nlanes = 0; op->nlanes < VIEW_LANES && op->next_candidate < op->ncandidates;)
		locate_begin(v, &op->lane[op->nlanes++], op->candidate[op->next_candidate++],
			     older_of(v, op));
}

/* Uses what the queries have found. False: the runs are complete. */
static bool take_results(struct view *v, struct view_op *op)
{
	if (op->phase == OP_SCANS) {
		if (!is_scanned(&v->scan, op))
			take_scan(v, op);
		take_candidates(&v->scan, op);
		return op->req->older || add_candidates(op);
	}
	for (uint32_t k = 0; k < op->nlanes; k++)
		(void)locate_continue(v, op, &op->lane[k]);
	return op->pending || add_changes(v, op);
}

bool extents_continue(struct view *v, struct view_op *op)
{
	if (op->phase == OP_NEW) {
		op->at = op->req->offset >> XBD_BLOCK_SHIFT;
		op->end = op->at + (op->req->len >> XBD_BLOCK_SHIFT);
		op->nruns = op->compared = 0;
		start_scan(v, op);
	}
	while (!op->pending && take_results(v, op)) {
		if (op->pending)
			break;
		if (op->next_candidate < op->ncandidates)
			start_comparing(v, op);
		else if (add_run(op, op->horizon, op->req->older ? 0 : HOLE) && op->at < op->end)
			start_scan(v, op);
		else
			break;
	}
	if (!op->pending && op->nruns < CO_RUNS)
		((struct co_run *)op->req->buf)[op->nruns] = (struct co_run){0};
	return !op->pending;
}
