/* SPDX-License-Identifier: BSD-2-Clause */
#include "base/guard.h"
#include "ops/volume/shards.h"

#include "base/minmax.h"
#include "base/plural.h"
#include "control/query/ancestry.h"
#include "control/query/domains.h"
#include "control/query/hosts.h"
#include "engine/core/epochs.h"
#include "engine/placement/placement.h"
#include "ops/volume/class.h"

#define FEWER_TEXT (XBD_NAME_MAX + 32)

/* The nodes, and which of them may hold a replica. */
struct candidates {
	const struct nodes *nodes;
	struct place_store *store; /* in the order of the nodes */
	bool *allowed;		   /* the same */
	uint32_t n;		   /* allowed ones */
	uint32_t enough;	   /* no more are added */
	struct meta_intents intents;
	struct meta_volumes volumes;
};

static void candidates_free(struct candidates *c)
{
	meta_volumes_free(&c->volumes);
	meta_intents_free(&c->intents);
	free(c->store);
	free(c->allowed);
}

/* Nodes that get new shards only if there are too few others. */
enum avoid { AVOID_NONE, AVOID_DOWN, AVOID_MAINTENANCE };

static void add_candidate(struct candidates *c, const struct meta_node *n)
{
	bool *allowed;

	if (c->store[n - c->nodes->node].closed || c->n >= c->enough)
		return;
	XBD_ASSERT(c->allowed && n >= c->nodes->node);
	allowed = &c->allowed[n - c->nodes->node];
	c->n += !*allowed;
	*allowed = true;
}

static int add_named_nodes(struct cluster *cl, struct candidates *c, const char *among)
{
	while (*among) {
		const struct meta_node *n = nodes_next(cl, c->nodes, "nodes", &among);

		if (!n)
			return -EINVAL;
		if (n->witness)
			return cluster_fail(cl, -EINVAL,
					    "--nodes: node %s is a witness: it holds no data",
					    n->name);
		if (n->drained)
			return cluster_fail(cl, -EINVAL,
					    "--nodes: node %s is drained and accepts no new "
					    "replicas: \"xbd node undrain %s\" reverts that",
					    n->name, n->name);
		add_candidate(c, n);
	}
	if (c->n <= PLACE_VOLUME_STORES_MAX)
		return 0;
	return cluster_fail(cl, -E2BIG, "--nodes lists %u nodes, but a volume can use at most %u",
			    c->n, PLACE_VOLUME_STORES_MAX);
}

/* Drained nodes that the volume lies on: it has to be able to use them until they are empty. */
static uint32_t count_drained(const struct candidates *c, const struct meta_volume *v)
{
	uint32_t n = 0;

	for (size_t i = 0; i < c->nodes->n; i++)
		n += c->store[i].closed && node_count_shards(c->nodes->node[i].name, v, 1);
	return n;
}

/* Those that hold the volume already, and others up to the limit. */
static void choose_nodes(struct candidates *c, const struct meta_volume *v)
{
	uint32_t drained = count_drained(c, v), max = v->replicas;

	FOR_ALL_MEMBERS (v, s, m) {
		const struct meta_node *n = nodes_find(c->nodes, v->shards[s].member[m].node);

		if (n && !n->drained)
			add_candidate(c, n);
	}
	if (drained + max < PLACE_VOLUME_STORES_MAX)
		max = PLACE_VOLUME_STORES_MAX - drained;
	c->n = place_volume_stores(c->store, (uint32_t)c->nodes->n, &v->uuid, c->allowed,
				   (uint32_t)min_u64(max, c->enough));
}

static void close_stores(struct candidates *c, const struct meta_volume *v, enum avoid avoid)
{
	for (size_t i = 0; i < c->nodes->n; i++) {
		const struct meta_node *n = &c->nodes->node[i];

		c->store[i].closed =
			n->drained || !class_admits(v->class, n) ||
			(avoid >= AVOID_DOWN && c->nodes->live &&
			 !node_works(&c->nodes->live[i])) ||
			(avoid >= AVOID_MAINTENANCE &&
			 meta_intents_find(&c->intents, INTENT_MAINTENANCE, &n->store));
	}
}

static uint32_t count_disks(const struct candidates *c)
{
	uint32_t disks = 0;

	for (size_t i = 0; i < c->nodes->n; i++) {
		bool is_first = c->allowed[i];

		for (size_t k = 0; is_first && c->store[i].disk && k < i; k++)
			is_first = !c->allowed[k] || !place_shares_disk(&c->store[i], &c->store[k]);
		disks += is_first;
	}
	return disks;
}

/* Two servers need a witness for what three replicas would give. */
static const char *advise_fewer(const struct candidates *c, const struct meta_volume *v,
				char text[FEWER_TEXT])
{
	if (count_disks(c) != 2 || v->replicas < 3)
		return "--replicas";
	for (const struct meta_node *n = c->nodes->node; n < c->nodes->node + c->nodes->n; n++)
		if (n->witness && !n->drained) {
			snprintf(text, FEWER_TEXT, "--replicas 2 --witness %s", n->name);
			return text;
		}
	return "--replicas 2, with a witness on a third machine: see xbd-witness-run(1)";
}

/* As few nodes as possible are down, so that the others are a majority of each shard. */
static int find_candidates(struct cluster *cl, struct candidates *c, const struct meta_volume *v,
			   const char *among)
{
	AUTO(cluster_hosts) hosts = {0};
	char fewer[FEWER_TEXT];

	for (int avoid = AVOID_MAINTENANCE; avoid >= AVOID_NONE;) {
		uint32_t before = c->n;
		int err;

		c->enough = avoid == AVOID_NONE ? c->n + v->replicas - count_disks(c) : UINT32_MAX;
		close_stores(c, v, (enum avoid)avoid);
		err = among ? add_named_nodes(cl, c, among) : 0;
		if (!among)
			choose_nodes(c, v);
		if (err || count_disks(c) >= v->replicas)
			return err;
		avoid -= avoid != AVOID_NONE || c->n == before;
	}
	if (count_disks(c) < c->n)
		return cluster_fail(
			cl, -ENOSPC,
			"%u replicas need %u disks, but the %u nodes %s are on only %u; "
			"add disks or use %s",
			v->replicas, v->replicas, c->n, among ? "in --nodes" : "of the cluster",
			count_disks(c), advise_fewer(c, v, fewer));
	(void)cluster_hosts_load(cl, &hosts); /* only for the advice */
	return cluster_fail(
		cl, -ENOSPC,
		"%u %s %u node%s, but %s %u for new replicas; add nodes with \"xbd %s\" or use %s",
		v->replicas, PLURAL_OF(v->replicas, "replica needs", "replicas need"), v->replicas,
		PLURAL(v->replicas), among ? "--nodes lists" : "the cluster has", c->n,
		hosts.n ? "cluster join" : "node add", advise_fewer(c, v, fewer));
}

static void place_shard(struct candidates *c, struct meta_volume *v, uint32_t index)
{
	struct place_demand d = {&v->uuid, index, meta_shard_blocks(v, index), c->allowed};
	struct meta_shard *s = &v->shards[index];
	uint32_t chosen[XBD_REPLICAS_MAX];
	int err = place_shard_copies(c->store, (uint32_t)c->nodes->n, &d, v->replicas, chosen);

	XBD_ASSERT(!err); /* there are as many candidates as replicas */
	for (uint32_t i = 0; i < v->replicas; i++)
		s->member[i] = node_member(&c->nodes->node[chosen[i]]);
}

/*
 * Shards with reused numbers start above every epoch that any store has retired, so that nothing
 * sent to the old ones fits them.
 */
static int find_first_epoch(struct cluster *cl, uint32_t *epoch)
{
	AUTO(nodes) now = {0};
	int err = nodes_query(cl, &now);

	*epoch = 2;
	for (size_t i = 0; !err && i < now.n; i++) {
		const struct node_live *live = &now.live[i];

		*epoch = (uint32_t)max_u64(*epoch, live->info.ended + 1);
		if (!(live->info.flags & XBD_INFO_REUSES))
			err = cluster_fail(
				cl, -ENOTCONN,
				"all shard numbers are allocated; reusing those of deleted "
				"volumes requires all nodes, but node %s (%s) %s",
				now.node[i].name, now.node[i].addr,
				live->answers ? "is out of service after a disk error" : live->why);
		else if (*epoch >= EPOCH_READ_ONLY)
			err = cluster_fail(
				cl, -ENOSPC,
				"node %s (%s) held a shard that has exhausted its epochs",
				now.node[i].name, now.node[i].addr);
	}
	return err;
}

/* All numbers were given out: use those of deleted volumes again. */
static int reuse_numbers(struct cluster *cl, struct meta_volume *v, uint32_t first)
{
	uint32_t *ids;
	int err;

	XBD_ASSERT(v->nshards > first);
	ids = calloc(v->nshards - first, sizeof(*ids));
	if (!ids)
		return cluster_fail_memory(cl);
	err = find_first_epoch(cl, &v->since);
	err = err ?: cluster_result(cl, meta_shard_ids_again(cl->meta, v->nshards - first, ids));
	for (uint32_t i = first; !err && i < v->nshards; i++)
		v->shards[i].id = ids[i - first];
	free(ids);
	return err;
}

/* Old records would give out numbers again that volumes have got since. */
static int skip_numbers_in_use(struct cluster *cl, const struct nodes *nodes)
{
	uint32_t highest = 0;
	int err;

	for (size_t i = 0; nodes->live && i < nodes->n; i++)
		highest = max_u64(nodes->live[i].highest, highest);
	err = highest ? meta_shard_ids_skip(cl->meta, highest) : 0;
	return err == -XBD_ENOTFOUND ? 0 : err;
}

int plan_numbers(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
		 uint32_t first)
{
	uint32_t id = 0;
	int err = GUARD(FRESH_SHARD_NUMBERS, skip_numbers_in_use(cl, nodes));

	err = err ?: meta_shard_ids(cl->meta, v->nshards - first, &id);
	if (err == -ENOSPC)
		return reuse_numbers(cl, v, first);
	if (err)
		return cluster_result(cl, err);
	for (uint32_t i = first; i < v->nshards; i++)
		v->shards[i].id = id++;
	return 0;
}

static int add_shards(struct cluster *cl, struct candidates *c, struct meta_volume *v,
		      uint32_t want)
{
	struct meta_shard *shards = realloc(v->shards, want * sizeof(*shards));
	uint32_t had = v->nshards;
	int err = 0;

	if (!shards)
		return cluster_fail_memory(cl);
	v->shards = shards;
	memset(shards + had, 0, (want - had) * sizeof(*shards));
	v->nshards = want;
	for (uint32_t i = had; i < want; i++)
		place_shard(c, v, i);
	for (size_t i = 0; i < c->nodes->n && !err; i++) {
		const struct meta_node *n = &c->nodes->node[i];

		if (n->blocks)
			err = node_check_size(cl, n->name, n->blocks, v,
					      "add nodes, or use --thin to overcommit");
	}
	return err ? -EFBIG : 0;
}

/* By the metadata, which also covers a node that is down, and by the node's own figures. */
static uint64_t find_unpromised(const struct nodes *nodes, size_t i, uint64_t promised)
{
	const struct node_live *live = nodes->live ? &nodes->live[i] : NULL;
	uint64_t blocks = nodes->node[i].blocks;
	uint64_t left = blocks ? blocks - min_u64(blocks, promised) : UINT64_MAX;

	if (live && node_works(live))
		left = min_u64(left, live->free - min_u64(live->free, live->reserve));
	return left;
}

/*
 * A promise that a store cannot keep would take the space of earlier ones, and stop its thin
 * volumes at once. Released commands may overcommit, so the volume becomes thin instead.
 */
static int limit_promise(struct cluster *cl, const struct candidates *c, struct meta_volume *v)
{
	const struct meta_volume *was = ancestry_find(c->volumes.at, c->volumes.n, &v->uuid);
	uint64_t *all = domains_count_promised(c->nodes, c->volumes.at, c->volumes.n);
	uint64_t *had = domains_count_promised(c->nodes, was, was != NULL);
	uint64_t *own = domains_count_promised(c->nodes, v, 1);
	int err = all && had && own ? 0 : cluster_fail_memory(cl);

	for (size_t i = 0; all && had && own && i < c->nodes->n && !v->thin; i++) {
		uint64_t need = own[i] - min_u64(own[i], had[i]);
		uint64_t left = find_unpromised(c->nodes, i, all[i]);

		if (!GUARD(PROMISE_FITS, need > left))
			continue;
		v->thin = v->lacked_space = true;
		cluster_note(cl,
			     "volume %s is thin, and its writes can run out of space: it needs %s "
			     "on node %s, which can reserve only %s; see \"xbd df\"",
			     v->name, SIZE_TEXT(need * XBD_BLOCK_SIZE), c->nodes->node[i].name,
			     SIZE_TEXT(left * XBD_BLOCK_SIZE));
	}
	free(all);
	free(had);
	free(own);
	return err;
}

static void note_shared_machine(struct cluster *cl, const struct nodes *nodes,
				const struct meta_volume *v)
{
	const struct meta_node *a, *b;

	if (domains_find_pair(nodes, v, &a, &b))
		cluster_note(cl,
			     "nodes %s and %s are on the same machine and hold replicas of the "
			     "same shard: if that machine fails, the volume becomes unavailable",
			     a->name, b->name);
}

/* A placeholder for a lost disk is drained too, but has no size. */
int plan_name_drained(struct cluster *cl, int err)
{
	struct meta_node *nodes;
	size_t n, i = 0;

	if ((err != -ENOSPC && err != -EFBIG) || meta_node_list(cl->meta, &nodes, &n))
		return err;
	while (i < n && !(nodes[i].drained && nodes[i].blocks))
		i++;
	if (i < n)
		cluster_fail(cl, err,
			     "%s; node %s is drained and accepts no new replicas: \"xbd node "
			     "undrain %s\" reverts that",
			     cl->why, nodes[i].name, nodes[i].name);
	free(nodes);
	return err;
}

int plan_shards(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
		const char *among)
{
	AUTO(candidates) c = {.nodes = nodes};
	uint32_t want;
	int err = place_count_shards(v->size, v->shard_blocks, &want);

	if (err == -E2BIG)
		return cluster_fail(cl, -EFBIG, "%s in shards of %s exceeds the limit of %u shards",
				    SIZE_TEXT(v->size),
				    SIZE_TEXT((uint64_t)v->shard_blocks * XBD_BLOCK_SIZE),
				    XBD_SHARDS_MAX);
	XBD_ASSERT(!err); /* the caller has checked the sizes */
	XBD_ASSERT(want >= v->nshards);
	c.store = calloc(nodes->n + 1, sizeof(*c.store));
	c.allowed = calloc(nodes->n + 1, sizeof(*c.allowed));
	if (!c.store || !c.allowed)
		/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): it does not see the cleanup */
		return cluster_fail_memory(cl);
	err = cluster_list_volumes(cl, &c.volumes) ?: cluster_list_intents(cl, &c.intents);
	if (err)
		return err;
	/* What all volumes have placed on each node decides where there is space. */
	domains_fill(nodes, c.volumes.at, c.volumes.n, c.store);
	err = find_candidates(cl, &c, v, among) ?: add_shards(cl, &c, v, want);
	err = err ?: limit_promise(cl, &c, v);
	if (!err)
		note_shared_machine(cl, nodes, v);
	return among ? err : plan_name_drained(cl, err);
}
