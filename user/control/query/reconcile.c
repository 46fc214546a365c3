/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/reconcile.h"

#include "control/query/lost.h"
#include "core/record.h"

/* What all stores hold of one shard. */
struct group {
	const struct holding *first, *end;
	const struct xbd_record *rec; /* the newest */
	uint8_t marks;		      /* of all records: a mark can be added without a new ballot */
};

struct work {
	struct meta_volume *v;
	const struct nodes *nodes;
	struct reconcile_report *report;
	struct group *group; /* of this volume, by number */
	size_t ngroups;
	uint32_t replicas; /* the stores have more than the record wants */
	bool changed;
};

#define FOR_HOLDINGS(g, h) for (const struct holding *h = (g)->first; (h) < (g)->end; (h)++)

static void find_groups(struct work *w, const struct holdings *all)
{
	struct group *g = NULL;

	for (size_t i = 0; i < all->n; i++) {
		const struct holding *h = &all->all[i];

		if (!uuid_equal(&h->rec.volume, &w->v->uuid))
			continue;
		if (!g || g->first->id != h->id) {
			XBD_ASSERT(!g || g->first->id < h->id);
			g = &w->group[w->ngroups++];
			*g = (struct group){.first = h, .rec = &h->rec};
		}
		g->end = h + 1;
		g->marks |= h->rec.marks;
		if (rec_is_newer(&h->rec, g->rec))
			g->rec = &h->rec;
	}
}

static int compare_id(const void *id, const void *group)
{
	return (int)*(const uint32_t *)id - (int)((const struct group *)group)->first->id;
}

static const struct group *find_group(const struct work *w, uint32_t id)
{
	return bsearch(&id, w->group, w->ngroups, sizeof(*w->group), compare_id);
}

/* A tombstone whose record still names the store is an administrator's work. A node that was away
 * then still has the shard. */
static bool is_deleted(const struct group *g)
{
	unsigned dropped = 0, kept = 0;
	uint32_t newest_kept = 0;

	FOR_HOLDINGS (g, h) {
		if (h->retired)
			continue;
		kept += rec_names(g->rec, &h->name);
		newest_kept = h->rec.bal > newest_kept ? h->rec.bal : newest_kept;
	}
	FOR_HOLDINGS (g, h)
		dropped += h->retired && h->rec.bal >= newest_kept && rec_names(&h->rec, &h->name);
	return dropped && dropped >= kept;
}

static const struct holding *find_holding(const struct work *w, const struct group *g,
					  const struct meta_node *n)
{
	FOR_HOLDINGS (g, h)
		if (&w->nodes->node[h->node] == n)
			return h;
	return NULL;
}

/* The name stands for a store that was down when the shard was created. */
static bool is_awaited(const struct meta_node *n, const struct xbd_uuid *name)
{
	const struct xbd_uuid store = uuid_xor(name, &(struct xbd_uuid){{0xff}});

	return uuid_equal(&n->store, &store);
}

/* Under its own name, an awaited store would refuse to be filled. */
static struct meta_member make_member(const struct meta_node *n, const struct xbd_uuid *name)
{
	struct meta_member m = node_member(n);

	m.store = is_awaited(n, name) ? *name : m.store;
	return m;
}

/* The node that says that it has the copy of this name, or else whose store has the name. */
static const struct meta_node *find_node(const struct work *w, const struct group *g,
					 const struct xbd_uuid *name)
{
	FOR_HOLDINGS (g, h)
		if (!h->retired && uuid_equal(&h->name, name))
			return &w->nodes->node[h->node];
	for (size_t i = 0; i < w->nodes->n; i++)
		if (uuid_equal(&w->nodes->node[i].store, name) ||
		    is_awaited(&w->nodes->node[i], name))
			return &w->nodes->node[i];
	return NULL;
}

/* The stores name the copy on node `theirs`, the record has another node in its slot. Is that one
 * about to take the place? */
static bool is_successor(const struct work *w, const struct group *g, const struct meta_member *m,
			 const struct meta_node *theirs, const struct xbd_uuid *name)
{
	const struct holding *ours = find_holding(w, g, nodes_find(w->nodes, m->node));
	const struct holding *other = find_holding(w, g, theirs);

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
			       *theirs = find_node(w, g, name);
	const struct holding *h = find_holding(w, g, ours);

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
			(before & ~now) >> i & 1 ? find_node(w, g, &g->rec->base[i]) : NULL;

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

	if (!lost_may_precede(g->rec->epoch)) /* replicas were dropped: the planner adds others */
		return;
	META_MEMBERS (old, i) {
		if (n >= replicas || s->member[i].node[0] || count_slots_on(s, old->member[i].node))
			continue;
		s->member[i] = old->member[i];
		n++;
	}
}

static bool note_unknown(struct work *w, const struct xbd_uuid *name, bool votes)
{
	w->report->unknown = *name;
	w->report->unknown_votes = votes;
	return false;
}

/* False = a member is unknown. */
static bool correct_members(struct work *w, const struct group *g, struct meta_shard *s)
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
			return note_unknown(w, &g->rec->member[i], false);
		if (strcmp(n->name, s->member[i].node)) {
			same = false;
			theirs.member[i] = make_member(n, &g->rec->member[i]);
		} else {
			theirs.member[i] = s->member[i];
		}
	}
	if (same)
		return true;
	META_MEMBERS (&theirs, i) /* a node that was kept for want of a better one is elsewhere */
		if (count_slots_on(&theirs, theirs.member[i].node) > 1 &&
		    find_node(w, g, &g->rec->member[i]) !=
			    nodes_find(w->nodes, theirs.member[i].node))
			return note_unknown(w, &g->rec->member[i], false);
	if (g->rec->n > w->v->replicas && w->v->nshards) /* else the planner would drop some */
		w->replicas = (uint32_t)max_u64(w->replicas, rec_wanted_replicas(g->rec));
	keep_vacant(g, s, &theirs, w->v->replicas);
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

/*
 * Without metadata, nothing names the disks that were declared lost. Their slots get stores whose
 * UUIDs follow from the volume's, the same for all shards. False = such a store has no node yet.
 */
static bool fill_vacant(struct work *w, const struct group *g, struct meta_shard *s)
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
		const struct meta_node *n = find_node(w, g, &name);

		if (s->member[i].node[0])
			continue;
		w->report->unknown_lost = !n;
		if (!n)
			return note_unknown(w, &name, false);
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

/* The same for a shard that the record has: it stays unless the stores are sure. */
static bool check_members(struct work *w, const struct group *g, struct meta_shard *s)
{
	struct meta_shard copy = *s;
	struct work trial = *w;

	if (is_current(g))
		return correct_members(w, g, s);
	trial.changed = false;
	if (!correct_members(&trial, g, &copy) || trial.changed)
		w->report->doubt = true;
	return true;
}

static bool lacks_replica(const struct work *w, const struct group *g)
{
	for (const struct meta_node *n = w->nodes->node; n < w->nodes->node + w->nodes->n; n++)
		if (rec_names(g->rec, &n->store) && !find_holding(w, g, n))
			return true;
	return false;
}

static bool has_successor(const struct group *g)
{
	return g && rec_knows_extent(g->rec) && g->rec->marks & XBD_MARK_MORE;
}

static bool is_listed(const struct meta_volume *v, const struct group *g)
{
	if (g->rec->place)
		return g->rec->place <= v->nshards;
	for (uint32_t i = 0; i < v->nshards; i++)
		if (v->shards[i].id == g->first->id)
			return true;
	return false;
}

/*
 * The shards that the record lacks, by index; returns how many there are in all. Behind those that
 * it has, one that was never opened holds nothing, and may be left from a resize that failed.
 * Stores of an older version do not know the index: numbers were given out upwards.
 */
static uint32_t place_groups(struct work *w, const struct group **at)
{
	uint32_t n = w->v->nshards, next = n;

	for (int placed = 1; placed >= 0; placed--) {
		for (const struct group *g = w->group; g < w->group + w->ngroups; g++) {
			bool counts =
				g->rec->bal > 1 ||
				(!w->v->nshards && (g->rec->place < 2 || !lacks_replica(w, g)));
			uint32_t index;

			if (!!g->rec->place != placed || is_deleted(g) || is_listed(w->v, g) ||
			    !rec_slots(g->rec) || (!placed && !counts))
				continue;
			while (!placed && at[next])
				next++;
			index = placed ? g->rec->place - 1u : next;
			if (!at[index] || g->rec->bal >= at[index]->rec->bal)
				at[index] = g;
			w->report->guessed |= !placed && index;
			n = counts && index >= n ? index + 1 : n;
		}
	}
	/* An export may have announced a new shard, and ended before it opened it. */
	while (n && at[n] &&
	       has_successor(n > w->v->nshards ? at[n - 1] : find_group(w, w->v->shards[n - 1].id)))
		n++;
	return n;
}

static bool take_settings(struct work *w, const struct group *g)
{
	struct meta_volume *v = w->v;
	const struct meta_node *witness = find_node(w, g, &g->rec->witness);

	v->gen = g->rec->gen;
	v->shard_blocks = g->rec->blocks;
	v->mode = g->rec->mode;
	v->min_copies = g->rec->min_copies;
	v->table_no = g->rec->table_no;
	if (!rec_has_witness(g->rec))
		return true;
	if (!witness)
		return note_unknown(w, &g->rec->witness, true);
	v->witness = make_member(witness, &g->rec->witness);
	return true;
}

/* The last shard tells the size. It never falls. */
static void correct_size(struct work *w, const struct group *last, bool is_new)
{
	struct meta_volume *v = w->v;
	bool known = rec_knows_extent(last->rec) && last->rec->used <= v->shard_blocks;
	uint64_t blocks = (uint64_t)(v->nshards - 1) * v->shard_blocks +
			  (known ? last->rec->used : v->shard_blocks);

	if ((!known && !is_new) || blocks * XBD_BLOCK_SIZE <= v->size)
		return;
	v->size = blocks * XBD_BLOCK_SIZE;
	v->thin |= !known || last->rec->marks & XBD_MARK_THIN;
	w->report->guessed |= !known;
	w->changed = true;
}

static enum reconcile_outcome add_shards(struct work *w, const struct group **at)
{
	struct meta_volume *v = w->v;
	uint32_t n = place_groups(w, at);
	struct meta_shard *shards;

	if (n == v->nshards)
		return n ? RECONCILE_SAME : RECONCILE_DELETED;
	/* the deletion did not know of shards that a resize had added */
	for (size_t i = 0; !v->nshards && !at[0] && i < w->ngroups; i++)
		if (w->group[i].rec->place == 1 && is_deleted(&w->group[i]))
			return RECONCILE_DELETED;
	for (uint32_t i = v->nshards; i < n; i++)
		if (!at[i] || !at[i]->rec->blocks)
			return RECONCILE_INCOMPLETE;
	if (!v->nshards && !take_settings(w, at[0]))
		return RECONCILE_UNKNOWN_STORE;
	shards = realloc(v->shards, n * sizeof(*shards));
	if (!shards)
		return RECONCILE_NO_MEMORY;
	v->shards = shards;
	for (uint32_t i = v->nshards; i < n; i++) {
		memset(&shards[i], 0, sizeof(*shards));
		w->report->lacks_replica |= lacks_replica(w, at[i]);
		if (!correct_members(w, at[i], &shards[i]))
			return RECONCILE_UNKNOWN_STORE;
		if (rec_wanted_replicas(at[i]->rec) > v->replicas)
			v->replicas = rec_wanted_replicas(at[i]->rec);
	}
	for (uint32_t i = 0; i < n && !v->nshards; i++)
		if (!fill_vacant(w, at[i], &shards[i]))
			return RECONCILE_UNKNOWN_STORE;
	v->nshards = n;
	correct_size(w, at[n - 1], true);
	return RECONCILE_SAME;
}

static void correct_marks(struct work *w)
{
	struct meta_volume *v = w->v;

	for (uint32_t i = 0; i < v->nshards; i++) {
		const struct group *g = find_group(w, v->shards[i].id);
		bool encrypted = g && g->marks & XBD_MARK_ENCRYPTED;

		if (!g || !(g->marks & XBD_MARK_BOOK))
			continue;
		w->changed |= !v->has_book || (encrypted && !v->encrypted);
		v->has_book = true;
		v->encrypted |= encrypted;
	}
}

static enum reconcile_outcome correct_volume(struct work *w, const struct group **at)
{
	struct meta_volume *v = w->v;
	enum reconcile_outcome outcome;
	const struct group *g;
	uint32_t deleted = 0, alive = 0;

	for (uint32_t i = 0; i < v->nshards; i++) {
		g = find_group(w, v->shards[i].id);
		if (g && is_deleted(g))
			deleted++;
		else if (g && !check_members(w, g, &v->shards[i]))
			return RECONCILE_UNKNOWN_STORE;
		else
			alive += g != NULL;
	}
	if (deleted && !alive)
		return RECONCILE_DELETED;
	v->replicas = (uint32_t)max_u64(v->replicas, w->replicas);
	outcome = add_shards(w, at);
	if (outcome != RECONCILE_SAME)
		return outcome;
	g = find_group(w, v->shards[v->nshards - 1].id);
	if (has_successor(g))
		return RECONCILE_INCOMPLETE;
	if (g)
		correct_size(w, g, false);
	correct_marks(w);
	return w->changed ? RECONCILE_CORRECTED : RECONCILE_SAME;
}

enum reconcile_outcome reconcile_volume(struct meta_volume *v, const struct nodes *nodes,
					const struct holdings *h, struct reconcile_report *report)
{
	struct group *groups = calloc(h->n + 1, sizeof(*groups));
	struct work w = {.v = v, .nodes = nodes, .report = report, .group = groups};
	const struct group **at = calloc(XBD_SHARDS_MAX + h->n + 1, sizeof(const struct group *));
	enum reconcile_outcome outcome = RECONCILE_NO_MEMORY;

	*report = (struct reconcile_report){0};
	if (at && groups) {
		find_groups(&w, h);
		outcome = correct_volume(&w, at);
	}
	free(groups);
	free(at);
	return outcome;
}
