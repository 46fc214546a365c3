/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/reconcile_group.h"

#include "control/query/lost.h"
#include "engine/core/record.h"

const struct holding *group_find_holding(const struct work *w, const struct group *g,
					 const struct meta_node *n)
{
	FOR_HOLDINGS (g, h)
		if (&w->nodes->node[h->node] == n)
			return h;
	return NULL;
}

bool group_is_awaited(const struct meta_node *n, const struct xbd_uuid *name)
{
	const struct xbd_uuid store = uuid_placeholder(name);

	return uuid_equal(&n->store, &store);
}

struct meta_member group_make_member(const struct meta_node *n, const struct xbd_uuid *name)
{
	struct meta_member m = node_member(n);

	m.store = group_is_awaited(n, name) ? *name : m.store;
	return m;
}

const struct meta_node *group_find_node(const struct work *w, const struct group *g,
					const struct xbd_uuid *name)
{
	FOR_HOLDINGS (g, h)
		if (!h->retired && uuid_equal(&h->name, name))
			return &w->nodes->node[h->node];
	for (size_t i = 0; i < w->nodes->n; i++)
		if (uuid_equal(&w->nodes->node[i].store, name) ||
		    group_is_awaited(&w->nodes->node[i], name))
			return &w->nodes->node[i];
	return NULL;
}

/* The stores name the copy on node `theirs`, the record has another node in its slot. Is that one
 * about to take the place? */
static bool is_successor(const struct work *w, const struct group *g, const struct meta_member *m,
			 const struct meta_node *theirs, const struct xbd_uuid *name)
{
	const struct holding *ours = group_find_holding(w, g, nodes_find(w->nodes, m->node));
	const struct holding *other = group_find_holding(w, g, theirs);

	if (other && other->retired)
		other = NULL;
	if (ours && !ours->retired &&
	    rec_names(g->rec, &ours->name)) /* it has another slot by now */
		return false;
	if (ours && !ours->retired && ours->promised >= g->rec->bal &&
	    (!other || ours->promised >= other->promised))
		return true;
	/* see meta_move_replace */
	return g->rec->n == XBD_REPLICAS_MAX && uuid_equal(&m->store, name) &&
	       !(other && other->rec.bal == g->rec->bal);
}

/* The node for a slot in which the stores have `name`, and the record m. NULL = none is known. */
static const struct meta_node *choose_node(struct work *w, const struct group *g,
					   const struct meta_member *m, const struct xbd_uuid *name)
{
	const struct meta_node *ours = nodes_find(w->nodes, m->node),
			       *theirs = group_find_node(w, g, name);
	const struct holding *h = group_find_holding(w, g, ours);

	if (!ours || ours == theirs)
		return theirs;
	/* A store that nobody has is a disk that was replaced, unless the replica has moved on. */
	if (!theirs && !(h && h->retired && !rec_names(&h->rec, &h->name))) {
		w->report->doubt |= !h && !uuid_equal(&m->store, name);
		return ours;
	}
	w->report->doubt = true;
	return theirs && is_successor(w, g, m, theirs, name) ? ours : theirs;
}

static unsigned count_slots_on(const struct meta_shard *s, const char *node)
{
	unsigned n = 0;

	META_MEMBERS (s, i)
		n += !strcmp(s->member[i].node, node);
	return n;
}

/* Until a change of members is agreed on, the former ones vote, too: a move under way. */
static void add_leaving(struct work *w, const struct group *g, struct meta_shard *s)
{
	uint8_t now = rec_slots(g->rec), before = rec_used(g->rec->base);
	uint8_t joining = now & (uint8_t)~before;

	for (unsigned i = 0; i < XBD_REPLICAS_MAX && joining; i++) {
		const struct meta_node *n =
			(before & ~now) >> i & 1 ? group_find_node(w, g, &g->rec->base[i]) : NULL;

		if (!n || count_slots_on(s, n->name))
			continue;
		s->member[i] = node_member(n);
		s->leaving |= (uint8_t)(1u << i);
		s->joining |= joining & (uint8_t)-joining;
		joining &= (uint8_t)(joining - 1);
	}
}

/* The stores' record lacks disks that were declared lost; their slots still have to be filled. */
static void keep_vacant(const struct group *g, const struct meta_shard *old, struct meta_shard *s,
			uint32_t replicas)
{
	uint32_t n = g->rec->n;

	META_MEMBERS (old, i) {
		if (n >= replicas || s->member[i].node[0] || count_slots_on(s, old->member[i].node))
			continue;
		s->member[i] = old->member[i];
		n++;
	}
}

bool group_note_unknown(struct work *w, const struct xbd_uuid *name, bool votes)
{
	w->report->unknown = *name;
	w->report->unknown_votes = votes;
	return false;
}

/* Does the record list a replica that was dropped since? One that is being added has no store. */
static bool has_dropped(struct work *w, const struct group *g, const struct meta_shard *s)
{
	uint8_t known = rec_slots(g->rec) | rec_used(g->rec->base) | s->joining | s->leaving;

	META_MEMBERS (s, i)
		if (!(known >> i & 1) && group_find_node(w, g, &s->member[i].store))
			return !lost_may_precede(g->rec->epoch);
	return false;
}

bool group_correct_members(struct work *w, const struct group *g, struct meta_shard *s)
{
	struct meta_shard theirs = {.id = g->first->id};
	/* A move swaps its two slots at once. If both are in use, a later move has reused one. */
	bool same = !(rec_slots(g->rec) & s->leaving && rec_slots(g->rec) & s->joining);

	for (unsigned i = 0; i < XBD_REPLICAS_MAX; i++) {
		const struct meta_node *n;

		if (uuid_zero(&g->rec->member[i]))
			continue;
		n = choose_node(w, g, &s->member[i], &g->rec->member[i]);
		if (!n)
			return group_note_unknown(w, &g->rec->member[i], false);
		if (strcmp(n->name, s->member[i].node)) {
			same = false;
			theirs.member[i] = group_make_member(n, &g->rec->member[i]);
		} else {
			theirs.member[i] = s->member[i];
		}
	}
	if (same && !has_dropped(w, g, s))
		return true;
	META_MEMBERS (&theirs, i) /* a node that was kept for want of a better one is elsewhere */
		if (count_slots_on(&theirs, theirs.member[i].node) > 1 &&
		    group_find_node(w, g, &g->rec->member[i]) !=
			    nodes_find(w->nodes, theirs.member[i].node))
			return group_note_unknown(w, &g->rec->member[i], false);
	if (g->rec->n > w->v->replicas && w->v->nshards) /* else the planner would drop some */
		w->replicas = (uint32_t)max_u64(w->replicas, rec_wanted_replicas(g->rec));
	keep_vacant(g, s, &theirs, lost_may_precede(g->rec->epoch) ? w->v->replicas : 0);
	add_leaving(w, g, &theirs);
	*s = theirs;
	w->changed = true;
	return true;
}

/* A disk that was declared lost and has returned. It can take only the slot that it had. */
static const struct meta_node *find_returned(const struct work *w, const struct group *g,
					     const struct meta_shard *s, unsigned slot)
{
	FOR_HOLDINGS (g, h)
		if (!h->retired && uuid_equal(&h->rec.member[slot], &h->name) &&
		    !count_slots_on(s, w->nodes->node[h->node].name))
			return &w->nodes->node[h->node];
	return NULL;
}

bool group_fill_vacant(struct work *w, const struct group *g, struct meta_shard *s)
{
	unsigned missing = rec_wanted_replicas(g->rec) - g->rec->n;
	bool may_be_lost = lost_may_precede(g->rec->epoch); /* else replicas were being added */

	for (unsigned i = 0; i < XBD_REPLICAS_MAX && missing; i++) {
		const struct meta_node *n = s->member[i].node[0] ? NULL : find_returned(w, g, s, i);

		s->member[i] = n ? node_member(n) : s->member[i];
		missing -= n != NULL;
	}
	for (unsigned i = 0; i < XBD_REPLICAS_MAX && missing && may_be_lost; i++) {
		const struct xbd_uuid name =
			uuid_xor(&w->v->uuid, &(struct xbd_uuid){{(uint8_t)missing}});
		const struct meta_node *n = group_find_node(w, g, &name);

		if (s->member[i].node[0])
			continue;
		w->report->unknown_lost = !n;
		if (!n)
			return group_note_unknown(w, &name, false);
		s->member[i] = node_member(n);
		missing--;
	}
	return true;
}

/* A later record needs a majority of this one's members: without one it may be a laggard's. */
static bool is_current(const struct group *g)
{
	unsigned heard = 0;

	FOR_HOLDINGS (g, h)
		heard += rec_names(g->rec, &h->name);
	return heard > (g->rec->n + (unsigned)rec_has_witness(g->rec)) / 2;
}

bool group_check_members(struct work *w, const struct group *g, struct meta_shard *s)
{
	struct meta_shard copy = *s;
	struct work trial = *w;

	if (is_current(g))
		return group_correct_members(w, g, s);
	trial.changed = false;
	if (!group_correct_members(&trial, g, &copy) || trial.changed)
		w->report->doubt = true;
	return true;
}

void group_check_witness(struct work *w, const struct group *g)
{
	enum witness_change change;
	const struct meta_node *ours = nodes_find_witness(w->nodes, w->v, &change), *theirs;
	struct meta_member m;

	if (change != WITNESS_IS_SETTLED || g->rec->bal <= 1)
		return;
	theirs = rec_has_witness(g->rec) ? group_find_node(w, g, &g->rec->witness) : NULL;
	if (theirs && theirs != ours && theirs->witness && g->rec->n == 2) {
		w->report->doubt = true;
		if (!is_current(g))
			return;
		w->changed = true;
		m = node_member(theirs);
		meta_witness_begin(w->v, &m); /* other shards may lack it */
	} else if (ours && w->changed &&
		   (!rec_has_witness(g->rec) || (g->rec->n == 2 && w->v->replicas == 3))) {
		m = node_member(ours);
		meta_witness_begin(w->v, &m);
	}
}
