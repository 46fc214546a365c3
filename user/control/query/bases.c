/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/bases.h"

#include "base/guard.h"
#include "base/minmax.h"
#include "control/query/ancestry.h"

/* One step along all chains: it concerns the links from `first` to `end`. */
struct walk {
	struct bases *b;
	const struct meta_volume *all;
	size_t nvolumes, first, end;
};

/* A round of queries. Each link names the book block that it needs, and returns how many parts. */
struct round {
	unsigned (*plan)(const struct base_link *l, uint32_t *block);
	void (*take)(struct walk *w, struct base_link *l, const struct book_block *b,
		     const struct book_query *q);
};

static void set_name(struct base_link *l, const char *snapshot)
{
	snprintf(l->name, sizeof(l->name), "%s@%s", l->v ? l->v->name : UUID_TEXT(&l->volume),
		 snapshot);
}

static struct base_link *append_link(struct bases *b, const struct meta_volume *v,
				     const struct xbd_uuid *volume, uint32_t block)
{
	struct base_link **at = realloc(b->at, (b->n + 1) * sizeof(struct base_link *));
	struct base_link *l = at ? malloc(sizeof(*l)) : NULL;

	b->at = at ?: b->at;
	if (!l) {
		b->err = cluster_fail_memory(b->cl);
		return NULL;
	}
	*l = (struct base_link){v, *volume, .block = block, .index = b->n};
	b->at[b->n++] = l;
	return l;
}

struct base_link *bases_add(struct bases *b, const struct meta_volume *v,
			    const struct book_block *snapshot)
{
	struct base_link *l =
		append_link(b, v, &v->uuid, snapshot ? snapshot->block : XBD_BOOK_HEAD);

	if (l && snapshot) {
		l->record = snapshot->snapshot;
		set_name(l, snapshot->snapshot.name);
	}
	return l;
}

struct base_link *bases_add_origin(struct bases *b, const struct meta_volume *v)
{
	struct base_link *l = append_link(b, v, &v->uuid, XBD_BOOK_BASES);

	XBD_ASSERT(meta_is_clone(v));
	if (l)
		l->record.base = XBD_BOOK_BASES;
	return l;
}

/* Of a record that ends with one version for each shard, from byte `offset` on. */
static unsigned count_parts(const struct meta_volume *v, size_t offset)
{
	size_t bytes = offset + sizeof(uint64_t) * min_u64(v->nshards, XBD_BOOK_SHARDS);

	return (unsigned)((bytes + XBD_BOOK_PART - 1) / XBD_BOOK_PART);
}

static unsigned plan_record(const struct base_link *l, uint32_t *block)
{
	*block = l->block;
	if (!l->v || !l->v->has_book || l->record.magic || l->record.base)
		return 0;
	if (l->block == XBD_BOOK_HEAD)
		return 1;
	return count_parts(l->v, offsetof(struct xbd_book_snapshot, cut));
}

static void take_record(struct walk *w, struct base_link *l, const struct book_block *b,
			const struct book_query *q)
{
	if (l->block == XBD_BOOK_HEAD) {
		l->record.base = b->head.base % XBD_BOOK_BLOCKS;
	} else if (book_is_snapshot(b) && uuid_equal(&b->snapshot.id, &l->record.id)) {
		l->record = b->snapshot;
		l->health.state = SNAPSHOT_COMPLETE;
		set_name(l, b->snapshot.name);
	} else if (book_is_certain(q) || book_is_lost(q)) {
		l->health.state = SNAPSHOT_LOST;
	}
}

static unsigned plan_base(const struct base_link *l, uint32_t *block)
{
	*block = l->record.base;
	return *block ? count_parts(l->v, offsetof(struct xbd_book_base, upto)) : 0;
}

static struct base_link *find_or_add(struct walk *w, const struct xbd_book_base *base,
				     const struct meta_origin *origin)
{
	struct base_link *l;

	for (size_t i = w->b->n; i--;) {
		l = w->b->at[i];
		if (uuid_equal(&l->record.id, &base->snapshot) &&
		    uuid_equal(&l->volume, &base->volume))
			return l;
	}
	l = append_link(w->b, ancestry_find(w->all, w->nvolumes, &base->volume), &base->volume,
			base->block % XBD_BOOK_BLOCKS);
	if (l) {
		l->record.id = base->snapshot;
		l->health.state = SNAPSHOT_UNAVAILABLE;
		set_name(l, uuid_equal(&origin->id, &base->snapshot) ? origin->snapshot
								     : UUID_TEXT(&base->snapshot));
	}
	return l;
}

/* A base that is certainly gone was freed after the record was read. */
static void take_base(struct walk *w, struct base_link *l, const struct book_block *b,
		      const struct book_query *q)
{
	memcpy(l->upto, b->base.upto, sizeof(l->upto));
	if (b->base.magic == XBD_BOOK_BASE_MAGIC)
		l->base = find_or_add(w, &b->base, &l->v->origin);
	else if (!book_is_certain(q))
		l->health.state = book_is_lost(q) ? SNAPSHOT_LOST : SNAPSHOT_UNAVAILABLE;
	/* Its block may also have been reused, which can close a loop. */
	for (const struct base_link *below = l->base; below; below = below->base)
		if (below == l)
			l->base = NULL;
}

static int run_round(struct walk *w, const struct round *r)
{
	struct book_query *q = calloc(w->end - w->first, XBD_BOOK_PARTS * sizeof(*q));
	struct bases *b = w->b;
	uint32_t block;
	size_t n = 0;
	int err;

	if (!q)
		return cluster_fail_memory(b->cl);
	for (size_t i = w->first; i < w->end; i++)
		for (uint32_t part = 0; part < r->plan(b->at[i], &block); part++)
			q[n++] = (struct book_query){block, part, b->at[i]->v};
	err = book_read_quickly(b->cl, b->nodes, q, n);
	n = 0;
	for (size_t i = w->first; !err && i < w->end; i++) {
		size_t parts = r->plan(b->at[i], &block);
		struct book_block got = {0};

		for (size_t k = 0; k < parts; k++)
			memcpy(got.data + k * XBD_BOOK_PART, q[n + k].data, XBD_BOOK_PART);
		if (parts)
			r->take(w, b->at[i], &got, &q[n]);
		n += parts;
	}
	free(q);
	return err ?: b->err;
}

/* The entry of the volume, or the first unused one. */
static struct cuts *find_cuts(struct cuts *c, const struct meta_volume *v)
{
	while (c->v && c->v != v)
		c++;
	return c;
}

static bool is_cut_damaged(const struct cuts *cuts, uint32_t shard, uint64_t cut)
{
	bool is_whole = false;

	for (uint32_t k = 0; k < XBD_REPLICAS_MAX; k++) {
		const struct xbd_cut *held = cuts_find_whole(cuts, shard, k, cut);

		if (held && !(held->flags & XBD_CUT_F_DAMAGED))
			return false;
		is_whole |= held != NULL;
	}
	return is_whole;
}

static void judge_link(struct base_link *l, const struct cuts *cuts)
{
	l->health = cuts_judge(cuts, &l->record);
	for (uint32_t i = 0; i < l->record.nshards && i < cuts->v->nshards; i++)
		if (is_cut_damaged(cuts, i, l->record.cut[i]))
			bitmap_set(l->damaged, i);
}

static void note_replies(struct nodes *replied, const struct cuts *c)
{
	FOR_ALL_MEMBERS (c->v, i, k) {
		const struct meta_node *n = nodes_find(replied, node_in(c->v, i, k));

		if (n && c->of[i][k].is_known)
			replied->live[n - replied->node].answers = true;
	}
}

static int judge_links(struct bases *b)
{
	struct cuts *all = calloc(b->n + 1, sizeof(*all));
	int err;

	if (!all)
		return cluster_fail_memory(b->cl);
	for (size_t i = 0; i < b->n; i++)
		if (b->at[i]->record.magic)
			find_cuts(all, b->at[i]->v)->v = b->at[i]->v;
	b->replied = (struct nodes){b->nodes->node, b->nodes->n,
				    calloc(b->nodes->n + 1, sizeof(*b->replied.live))};
	err = cuts_ask_all(all, (size_t)(find_cuts(all, NULL) - all), b->cl, b->nodes);
	for (size_t i = 0; !err && i < b->n; i++) {
		struct base_link *l = b->at[i];

		if (l->record.magic && l->health.state == SNAPSHOT_COMPLETE)
			judge_link(l, find_cuts(all, l->v));
	}
	for (const struct cuts *c = all; !err && b->replied.live && c->v; c++)
		note_replies(&b->replied, c);
	for (struct cuts *c = all; c->v; c++)
		cuts_release(c);
	free(all);
	return err;
}

int bases_resolve(struct bases *b, const struct meta_volume *all, size_t n)
{
	static const struct round records = {plan_record, take_record};
	static const struct round bases = {plan_base, take_base};
	int err = b->err;

	for (struct walk w = {b, all, n}; !err && w.first < b->n; w.first = w.end) {
		w.end = b->n;
		err = run_round(&w, &records) ?: run_round(&w, &bases);
	}
	return err ?: judge_links(b);
}

/* Its base has been searched. */
static int search_link(struct bases *b, struct base_link *l, const struct copies *c)
{
	struct damage_search d = {b->cl, b->nodes, c, DAMAGE_REGIONS - b->listed};
	uint32_t nshards = l->block == XBD_BOOK_HEAD ? XBD_BOOK_SHARDS : l->record.nshards;
	const struct lost_blocks *base = l->base ? &l->base->lost : NULL;
	int err = 0;

	l->lost.ranges.is_partial = base && base->ranges.is_partial;
	for (uint32_t i = 0; !err && i < nshards && i < c->v->nshards; i++) {
		struct damage_view view = {i, l->record.cut[i], bitmap_test(l->damaged, i), base,
					   l->upto[i]};

		err = damage_find(&d, &view, &l->lost);
	}
	b->listed = DAMAGE_REGIONS - d.budget;
	if (l->lost.n && l->record.magic && l->health.state < SNAPSHOT_DAMAGED)
		l->health.state = SNAPSHOT_DAMAGED;
	return err;
}

static const struct copies *find_copies(const struct copies *c, size_t n, const struct base_link *l)
{
	for (size_t i = 0; i < n; i++)
		if (c[i].v == l->v)
			return &c[i];
	return NULL;
}

int bases_find_lost(struct bases *b, struct base_link *l, const struct copies *c, size_t n)
{
	int err = 0;

	while (!err && !l->is_searched) {
		struct base_link *lowest = l;
		const struct copies *own;

		while (lowest->base && !lowest->base->is_searched)
			lowest = lowest->base;
		lowest->is_searched = true;
		own = find_copies(c, n, lowest);
		if (own && (lowest->base || lowest->record.magic))
			err = search_link(b, lowest, own);
	}
	return err;
}

int bases_find_all_lost(struct bases *b)
{
	struct copies *c = calloc(b->n + 1, sizeof(*c));
	size_t n = 0;
	int err = 0;

	if (!c)
		return cluster_fail_memory(b->cl);
	for (size_t i = 0; !err && i < b->n; i++)
		if (b->at[i]->v && !find_copies(c, n, b->at[i]))
			err = copies_ask(&c[n++], b->cl, &b->replied, b->at[i]->v);
	for (size_t i = 0; !err && i < b->n; i++)
		err = bases_find_lost(b, b->at[i], c, n);
	while (n)
		copies_free(&c[--n]);
	free(c);
	return err;
}

/* The base has lost blocks, but all of them were overwritten in l. */
static bool is_mended(const struct base_link *l, const struct base_link *base)
{
	return base->health.state == SNAPSHOT_DAMAGED && base->lost.n && l->is_searched &&
	       !l->lost.has_inherited && !l->lost.ranges.is_partial;
}

static bool is_worse(const struct snapshot_health *a, const struct snapshot_health *b)
{
	return a->state == b->state ? a->replicas < b->replicas : a->state > b->state;
}

const struct base_link *bases_find_worst(const struct base_link *l)
{
	const struct base_link *worst = NULL;

	for (const struct base_link *base = l ? l->base : NULL; base; base = base->base)
		if (base->health.state != SNAPSHOT_COMPLETE && !is_mended(l, base) &&
		    (!worst || is_worse(&base->health, &worst->health)))
			worst = base;
	return worst;
}

enum snapshot_state bases_judge(const struct base_link *l)
{
	const struct base_link *worst = bases_find_worst(l);

	XBD_ASSERT(l);
	return (worst && is_worse(&worst->health, &l->health) ? worst : l)->health.state;
}

const struct base_link *bases_find_weakest(const struct base_link *l)
{
	const struct base_link *weakest = NULL;
	unsigned fewest = l->v->replicas;

	for (const struct base_link *base = l->base; base && base->v; base = base->base)
		if (!uuid_equal(&base->volume, &l->volume) &&
		    ancestry_count_replicas(base->v) < fewest) {
			fewest = ancestry_count_replicas(base->v);
			weakest = base;
		}
	return weakest;
}

struct snapshot_health bases_summarize(const struct base_link *l)
{
	struct snapshot_health h = l->health;

	h.state = bases_judge(l);
	if (!l->record.magic)
		h.replicas = l->v->replicas;
	for (const struct base_link *base = l->base; base; base = base->base)
		if (GUARD(BASE_REPLICAS_COUNT, base->health.replicas < h.replicas))
			h.replicas = base->health.replicas;
	if (h.state == SNAPSHOT_COMPLETE && h.replicas < l->v->replicas)
		h.state = SNAPSHOT_DEGRADED;
	return h;
}

void bases_free(struct bases *b)
{
	while (b->n) {
		free(b->at[--b->n]->lost.at);
		free(b->at[b->n]);
	}
	free(b->at);
	free(b->replied.live);
	b->at = NULL;
	b->replied.live = NULL;
}
