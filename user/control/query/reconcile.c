/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/reconcile.h"

#include "base/guard.h"
#include "control/query/reconcile_group.h"
#include "engine/core/record.h"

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

static bool lacks_replica(const struct work *w, const struct group *g)
{
	for (const struct meta_node *n = w->nodes->node; n < w->nodes->node + w->nodes->n; n++)
		if (rec_names(g->rec, &n->store) && !group_find_holding(w, g, n))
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
	const struct meta_node *witness = group_find_node(w, g, &g->rec->witness);

	v->gen = g->rec->gen;
	v->shard_blocks = g->rec->blocks;
	v->mode = g->rec->mode;
	v->min_copies = g->rec->min_copies;
	v->table_no = g->rec->table_no;
	if (!rec_has_witness(g->rec))
		return true;
	if (!witness)
		return group_note_unknown(w, &g->rec->witness, true);
	v->witness = group_make_member(witness, &g->rec->witness);
	return true;
}

/* A witness that was down at a resize gets the new shards only under its placeholder. */
static void take_placeholder(struct work *w, const struct group *g)
{
	const struct meta_node *n = nodes_find(w->nodes, w->v->witness.node);

	if (n && GUARD(REBUILD_AWAITS_WITNESS, group_is_awaited(n, &g->rec->witness)))
		w->v->witness.store = g->rec->witness;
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
		if (!group_correct_members(w, at[i], &shards[i]))
			return RECONCILE_UNKNOWN_STORE;
		take_placeholder(w, at[i]);
		if (rec_wanted_replicas(at[i]->rec) > v->replicas)
			v->replicas = rec_wanted_replicas(at[i]->rec);
	}
	for (uint32_t i = 0; i < n && !v->nshards; i++)
		if (!group_fill_vacant(w, at[i], &shards[i]))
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

/* was_pair: by the record as it was read. */
static void correct_witness(struct work *w, bool was_pair)
{
	struct meta_volume *v = w->v;

	for (uint32_t i = 0; i < v->nshards; i++) {
		const struct group *g = find_group(w, v->shards[i].id);

		if (g)
			group_check_witness(w, g);
		was_pair |= g && g->rec->n == 2 && v->replicas == 3 && w->changed;
	}
	if (!v->witness.node[0] || !was_pair || v->replicas <= 2)
		return;
	meta_witness_keep_mode(v);
	if (v->replicas > 3)
		meta_witness_remove(v);
}

static enum reconcile_outcome correct_volume(struct work *w, const struct group **at)
{
	struct meta_volume *v = w->v;
	enum reconcile_outcome outcome;
	const struct group *g;
	uint32_t deleted = 0, alive = 0;
	bool was_pair = v->replicas == 2;

	for (uint32_t i = 0; i < v->nshards; i++) {
		g = find_group(w, v->shards[i].id);
		if (g && is_deleted(g))
			deleted++;
		else if (g && !group_check_members(w, g, &v->shards[i]))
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
	correct_witness(w, was_pair);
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
