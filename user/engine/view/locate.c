/* SPDX-License-Identifier: BSD-2-Clause */
/* Lists a region in each snapshot of the chain, until all its blocks have been found. */
#include "engine/view/private.h"

const struct view_places *locate_cached(const struct view *v, uint32_t region)
{
	const struct view_cached *c = &v->cache[region % v->ncached];

	return c->key == region + 1ull ? &c->places : NULL;
}

uint8_t locate_state(const struct view_places *p, unsigned block)
{
	return (p->zero >> block & 1 ? CO_MAP_ZERO : 0) | (p->hole >> block & 1 ? CO_MAP_HOLE : 0);
}

/* Blocks that are found nowhere stay holes. */
static void begin_search(struct view_search *s, const struct view_layer *layer)
{
	*s = (struct view_search){.layer = layer,
				  .todo = UINT64_MAX,
				  .places = {.zero = UINT64_MAX, .hole = UINT64_MAX}};
}

void locate_begin(struct view *v, struct view_lane *lane, uint32_t region,
		  const struct view_layer *older)
{
	lane->region = region;
	lane->query.layer = NULL;
	begin_search(&lane->newer, &v->layer[0]);
	begin_search(&lane->older, older);
}

static void take_list(struct view_search *s, const struct view_query *q)
{
	s->unlisted |= q->unlisted;
	FOR_BITS (i, s->todo) {
		const struct xbd_list_entry *e = &q->list[i];
		bool is_bad = e->flags & XBD_F_BAD;

		if (s->layer->base && e->ver <= query_part(q)->upto && !(q->unlisted >> i & 1))
			continue;
		s->todo &= ~bit64((unsigned)i);
		s->ver[i] = e->ver;
		s->places.depth[i] = s->depth;
		if (is_bad || (e->ver && !(e->flags & (XBD_F_ZERO | XBD_F_TRIM))))
			s->places.zero &= ~bit64((unsigned)i);
		if (is_bad || (e->ver && !(e->flags & XBD_F_TRIM)))
			s->places.hole &= ~bit64((unsigned)i);
	}
	s->layer = s->layer->base;
	s->depth++;
}

/* False: the search is complete. */
static bool list_next(struct view *v, struct view_op *op, struct view_lane *lane,
		      struct view_search *s)
{
	uint64_t first = (uint64_t)lane->region * XBD_REGION_BLOCKS;

	if (!s->layer || s->layer->blocks <= first)
		s->todo = 0;
	else if (s->layer->blocks - first < XBD_REGION_BLOCKS)
		s->todo &= bit_range(0, (unsigned)(s->layer->blocks - first));
	if (!s->todo) {
		s->layer = NULL;
		return false;
	}
	v->counters.lists++;
	query_start(v, op, &lane->query, s->layer, XBD_T_PEEK_LIST, first, 1);
	lane->query.unlisted = s->todo;
	return true;
}

bool locate_continue(struct view *v, struct view_op *op, struct view_lane *lane)
{
	if (lane->query.layer)
		take_list(lane->newer.layer ? &lane->newer : &lane->older, &lane->query);
	lane->query.layer = NULL;
	if (list_next(v, op, lane, &lane->newer) || list_next(v, op, lane, &lane->older))
		return false;
	if ((v->layer[0].base || op->req->kind == CO_MAP) && !lane->newer.unlisted)
		v->cache[lane->region % v->ncached] =
			(struct view_cached){lane->region + 1ull, lane->newer.places};
	return true;
}
