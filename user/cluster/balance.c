/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/balance.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "cluster/copies.h"
#include "cluster/domains.h"
#include "placement/moves.h"

static const char *reason_word(enum place_reason why)
{
	static const char *const words[] = {
#define X(name, word, text) word,
		PLACE_REASONS(X)
#undef X
	};

	XBD_ASSERT(why < sizeof(words) / sizeof(words[0]));
	return words[why];
}

/* All shards of the cluster, as user/placement sees them. */
struct shards {
	struct place_shard *shard;
	struct place_move *moves;
	uint32_t n;
};

/* The node in the first of these slots. NULL = there is none, or it is not known. */
static const struct meta_node *find_in_slots(const struct nodes *nodes, const struct meta_shard *s,
					     uint8_t slots)
{
	return slots ? nodes_find(nodes, s->member[__builtin_ctz(slots)].node) : NULL;
}

/* Where the copies will be when moves that were begun have ended. False = a node is not known. */
static bool list_copies(const struct nodes *nodes, const struct meta_shard *s,
			struct place_shard *out)
{
	META_MEMBERS (s, i) {
		const struct meta_node *n = nodes_find(nodes, s->member[i].node);

		if (s->leaving >> i & 1)
			continue;
		if (!n)
			return false;
		out->store[out->copies++] = (uint32_t)(n - nodes->node);
	}
	return true;
}

static struct balance_step *find_step(struct balance *b, const struct meta_volume *v,
				      const struct meta_node *from, const struct meta_node *to,
				      const char *why)
{
	struct balance_step *s;

	for (uint32_t i = 0; i < b->nsteps; i++) {
		s = &b->steps[i];
		if (s->volume == v && s->from == from && s->to == to)
			return s;
	}
	s = realloc(b->steps, (b->nsteps + 1) * sizeof(*s));
	if (!s)
		return NULL;
	b->steps = s;
	s += b->nsteps;
	*s = (struct balance_step){
		.volume = v, .from = from, .to = to, .why = why, .only = calloc(v->nshards, 1)};
	if (!s->only)
		return NULL;
	b->nsteps++;
	return s;
}

static int add_shard(struct balance *b, const struct meta_volume *v, uint32_t index,
		     const struct meta_node *from, const struct meta_node *to, const char *why)
{
	struct balance_step *s = find_step(b, v, from, to, why);

	if (!s)
		return -ENOMEM;
	if (s->only[index])
		return 0;
	s->only[index] = true;
	s->shards++;
	s->blocks += meta_shard_blocks(v, index);
	return 0;
}

/* Moves that were begun are steps as they are. */
static int add_begun_moves(struct balance *b, const struct nodes *nodes)
{
	for (size_t k = 0; k < b->nvolumes; k++) {
		const struct meta_volume *v = &b->volumes[k];

		for (uint32_t i = 0; i < v->nshards; i++) {
			const struct meta_shard *s = &v->shards[i];
			const struct meta_node *from = find_in_slots(nodes, s, s->leaving);
			const struct meta_node *to = find_in_slots(nodes, s, s->joining);

			if (from && to && add_shard(b, v, i, from, to, "begun"))
				return -ENOMEM;
		}
	}
	return 0;
}

/* Copies of a closed volume that lack something are steps, too. */
static int add_repairs_of(struct balance *b, struct cluster *cl, const struct nodes *nodes,
			  const struct meta_volume *v)
{
	struct copies copies;
	int err = copies_ask(&copies, cl, nodes, v);

	if (err || copies_are_owned(&copies)) {
		copies_free(&copies);
		return err;
	}
	for (uint32_t i = 0; i < v->nshards && !err; i++)
		META_MEMBERS (&v->shards[i], k) {
			const struct meta_node *n = nodes_find(nodes, v->shards[i].member[k].node);

			if (n && !v->shards[i].joining && copies_lacks(&copies, i, k) &&
			    add_shard(b, v, i, NULL, n, "repair"))
				err = cluster_fail(cl, -ENOMEM, "out of memory");
		}
	copies_free(&copies);
	return err;
}

static int add_repairs(struct balance *b, struct cluster *cl, const struct nodes *nodes)
{
	int err = 0;

	for (size_t k = 0; k < b->nvolumes && !err; k++)
		err = add_repairs_of(b, cl, nodes, &b->volumes[k]);
	return err;
}

static int list_shards(struct cluster *cl, const struct balance *b, const struct nodes *nodes,
		       struct shards *all)
{
	size_t n = 0;

	for (size_t k = 0; k < b->nvolumes; k++)
		n += b->volumes[k].nshards;
	all->shard = calloc(n + 1, sizeof(*all->shard));
	all->moves = calloc(n + 1, XBD_REPLICAS_MAX * sizeof(*all->moves));
	if (!all->shard || !all->moves)
		return cluster_fail(cl, -ENOMEM, "out of memory");
	for (size_t k = 0; k < b->nvolumes; k++) {
		const struct meta_volume *v = &b->volumes[k];

		for (uint32_t i = 0; i < v->nshards; i++) {
			struct place_shard *s = &all->shard[all->n++];

			*s = (struct place_shard){.volume = &v->uuid,
						  .volume_no = (uint32_t)k,
						  .index = i,
						  .blocks = meta_shard_blocks(v, i)};
			if (!list_copies(nodes, &v->shards[i], s))
				return cluster_fail(cl, -ENOENT,
						    "volume %s has replicas on a node that is not "
						    "in the metadata: see \"xbd volume info %s\"",
						    v->name, v->name);
		}
	}
	return 0;
}

static void count_stores(const struct nodes *nodes, const struct shards *all,
			 struct place_store *stores)
{
	domains_fill(nodes, NULL, 0, stores);
	for (uint32_t i = 0; i < all->n; i++)
		for (uint32_t k = 0; k < all->shard[i].copies; k++)
			stores[all->shard[i].store[k]].used += all->shard[i].blocks;
}

static bool is_moving(const struct balance *b, const struct meta_volume *v, uint32_t index)
{
	for (uint32_t i = 0; i < b->nsteps; i++)
		if (b->steps[i].volume == v && b->steps[i].only[index])
			return true;
	return false;
}

static int plan_moves(struct balance *b, struct cluster *cl, const struct nodes *nodes,
		      struct shards *all, bool level)
{
	struct place_task task = {.shards = all->shard,
				  .nstores = (uint32_t)nodes->n,
				  .nshards = all->n,
				  .nvolumes = (uint32_t)b->nvolumes,
				  .level = level};
	int n = -ENOMEM;

	task.stores = calloc(nodes->n + 1, sizeof(*task.stores));
	if (task.stores) {
		count_stores(nodes, all, task.stores);
		n = place_plan_moves(&task, all->moves, all->n * XBD_REPLICAS_MAX, &b->stuck);
	}
	free(task.stores);
	for (int i = 0; i < n; i++) {
		const struct place_move *m = &all->moves[i];
		const struct place_shard *s = &all->shard[m->shard];
		const struct meta_volume *v = &b->volumes[s->volume_no];

		/* A shard moves one copy at a time: the next plan has the rest. */
		if (is_moving(b, v, s->index))
			continue;
		if (add_shard(b, v, s->index, &nodes->node[m->from], &nodes->node[m->to],
			      reason_word(m->why)))
			n = -ENOMEM;
	}
	return n < 0 ? cluster_fail(cl, n, "out of memory") : 0;
}

/* Blocks that were never written are not copied. A node's shards are taken for alike. */
static int estimate_bytes(struct balance *b, struct cluster *cl, const struct nodes *nodes)
{
	struct place_store *placed = calloc(nodes->n + 1, sizeof(*placed));

	if (!placed)
		return cluster_fail(cl, -ENOMEM, "out of memory");
	if (b->nsteps)
		domains_fill(nodes, b->volumes, b->nvolumes, placed);
	for (uint32_t i = 0; i < b->nsteps; i++) {
		struct balance_step *s = &b->steps[i];
		size_t node = (size_t)((s->from ? s->from : s->to) - nodes->node);
		const struct node_live *live = nodes->live ? &nodes->live[node] : NULL;
		uint64_t blocks = s->blocks, of = placed[node].used;

		if (live && live->here && live->blocks - live->free < of)
			blocks = (uint64_t)((unsigned __int128)blocks *
					    (live->blocks - live->free) / of);
		s->bytes = blocks * XBD_BLOCK_SIZE;
	}
	free(placed);
	return 0;
}

int balance_plan(struct balance *b, struct cluster *cl, const struct nodes *nodes, unsigned wanted)
{
	struct shards all = {0};
	int err;

	*b = (struct balance){0};
	err = meta_volume_list(cl->meta, &b->volumes, &b->nvolumes);
	if (err)
		return cluster_fail_meta(cl, err);
	err = list_shards(cl, b, nodes, &all);
	if (!err && wanted & BALANCE_REPAIR)
		err = add_repairs(b, cl, nodes);
	if (!err && add_begun_moves(b, nodes))
		err = cluster_fail(cl, -ENOMEM, "out of memory");
	if (!err)
		err = plan_moves(b, cl, nodes, &all, wanted & BALANCE_LEVEL);
	if (!err)
		err = estimate_bytes(b, cl, nodes);
	free(all.shard);
	free(all.moves);
	return err;
}

void balance_free(struct balance *b)
{
	for (uint32_t i = 0; i < b->nsteps; i++)
		free(b->steps[i].only);
	free(b->steps);
	meta_volume_list_free(b->volumes, b->nvolumes);
	*b = (struct balance){0};
}

int balance_set_drained(struct cluster *cl, const char *node, bool drained)
{
	struct meta_node n;
	int err = meta_node_get(cl->meta, node, &n);

	if (err)
		return cluster_fail_meta(cl, err);
	if (n.witness)
		return cluster_fail(cl, -EINVAL, "node %s is a witness: it holds no data", node);
	if (n.drained == drained)
		return 0;
	n.drained = drained;
	err = meta_node_put(cl->meta, &n);
	return err ? cluster_fail_meta(cl, err) : 0;
}
