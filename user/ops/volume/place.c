/* SPDX-License-Identifier: BSD-2-Clause */
#include "base/guard.h"
#include "ops/volume/shards.h"

#include "base/minmax.h"
#include "base/plural.h"
#include "control/query/ancestry.h"
#include "control/query/domains.h"
#include "control/query/hosts.h"
#include "engine/placement/capacity.h"
#include "engine/placement/majority.h"
#include "engine/placement/placement.h"
#include "ops/volume/class.h"
#include "ops/volume/promise.h"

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
	/* By node, unless the volume is thin: its blocks before and now, and those that may be
	 * added. */
	uint64_t *had, *own, *room;
	bool *can_reserve; /* the next shard */
};

static void candidates_free(struct candidates *c)
{
	meta_volumes_free(&c->volumes);
	meta_intents_free(&c->intents);
	free(c->store);
	free(c->allowed);
	free(c->had);
	free(c->own);
	free(c->room);
	free(c->can_reserve);
}

/* Nodes that get new shards only if there are too few others. */
enum avoid { AVOID_NONE, AVOID_MAJORITY, AVOID_DOWN, AVOID_MAINTENANCE };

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

static uint32_t count_fitting(const struct candidates *c, uint32_t replicas)
{
	return place_count_fitting(c->store, (uint32_t)c->nodes->n, c->allowed, replicas);
}

static bool is_beside_witness(const struct candidates *c, const struct meta_node *witness,
			      uint32_t store)
{
	uint32_t at = (uint32_t)(witness - c->nodes->node);

	return place_has_majority(c->store, store, &at, 1, 3);
}

static void close_stores(struct candidates *c, const struct meta_volume *v, enum avoid avoid)
{
	const struct meta_node *witness =
		v->replicas == 2 ? nodes_find(c->nodes, v->witness.node) : NULL;

	for (size_t i = 0; i < c->nodes->n; i++) {
		const struct meta_node *n = &c->nodes->node[i];

		c->store[i].closed =
			n->drained || !class_admits(v->class, n) ||
			(avoid >= AVOID_MAJORITY && witness &&
			 is_beside_witness(c, witness, (uint32_t)i)) ||
			(avoid >= AVOID_DOWN && c->nodes->live &&
			 !node_works(&c->nodes->live[i])) ||
			(avoid >= AVOID_MAINTENANCE &&
			 meta_intents_find(&c->intents, INTENT_MAINTENANCE, &n->store));
	}
}

/* Those with which no further replica would fit. */
static void close_useless_stores(struct candidates *c, const struct meta_volume *v)
{
	uint32_t before = count_fitting(c, v->replicas);

	for (size_t i = 0; i < c->nodes->n; i++) {
		if (c->allowed[i] || c->store[i].closed)
			continue;
		c->allowed[i] = true;
		c->store[i].closed = count_fitting(c, v->replicas) == before;
		c->allowed[i] = false;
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

static bool is_third_machine(const struct candidates *c, const struct meta_node *witness)
{
	for (uint32_t i = 0; i < c->nodes->n; i++)
		if (c->allowed[i] && is_beside_witness(c, witness, i))
			return false;
	return true;
}

/* Two servers need a witness for what three replicas would give. */
static const char *advise_fewer(const struct candidates *c, const struct meta_volume *v,
				char text[FEWER_TEXT])
{
	if (count_fitting(c, 2) != 2 || count_fitting(c, 3) != 2 || v->replicas < 3)
		return "--replicas";
	for (const struct meta_node *n = c->nodes->node; n < c->nodes->node + c->nodes->n; n++)
		if (n->witness && !n->drained && is_third_machine(c, n)) {
			snprintf(text, FEWER_TEXT, "--replicas 2 --witness %s", n->name);
			return text;
		}
	return "--replicas 2, with a witness on a third machine: see xbd-witness-run(1)";
}

static int add_candidates(struct cluster *cl, struct candidates *c, const struct meta_volume *v,
			  const char *among, uint32_t enough)
{
	c->enough = enough;
	if (among)
		return add_named_nodes(cl, c, among);
	choose_nodes(c, v);
	return 0;
}

static int refuse_majority(struct cluster *cl, const struct candidates *c,
			   const struct meta_volume *v, const char *among)
{
	char fewer[FEWER_TEXT];

	if (*v->witness.node && count_fitting(c, v->replicas) == v->replicas)
		return cluster_fail(cl, -ENOSPC,
				    "the machine of witness %s would also hold a replica, and so a "
				    "majority: add a machine, or use another --witness or none",
				    v->witness.node);
	return cluster_fail(cl, -ENOSPC,
			    "one machine would hold a majority of the %u replicas of volume %s, "
			    "because the nodes %s%s are on too few machines: add one, or use %s%s",
			    v->replicas, v->name,
			    among	? "in --nodes"
			    : *v->class ? "of class "
					: "of the cluster",
			    among ? "" : v->class, v->version ? "xbd volume set " : "",
			    advise_fewer(c, v, fewer));
}

static int refuse_nodes(struct cluster *cl, struct candidates *c, const struct meta_volume *v,
			const char *among)
{
	AUTO(cluster_hosts) hosts = {0};
	char fewer[FEWER_TEXT];
	int err;

	close_stores(c, v, AVOID_NONE);
	err = add_candidates(cl, c, v, among, UINT32_MAX);
	if (err || count_disks(c) >= v->replicas)
		return err ?: refuse_majority(cl, c, v, among);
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

/* A volume can use only so many nodes, so some are left for machines that are down. */
static uint32_t limit_running(const struct candidates *c, const struct meta_volume *v)
{
	for (size_t i = 0; i < c->nodes->n; i++)
		if (c->store[i].closed && !c->nodes->node[i].drained &&
		    class_admits(v->class, &c->nodes->node[i]))
			return PLACE_VOLUME_STORES_MAX - XBD_REPLICAS_MAX;
	return UINT32_MAX;
}

/* As few nodes as possible are down, so that the others are a majority of each shard. */
static int find_candidates(struct cluster *cl, struct candidates *c, const struct meta_volume *v,
			   const char *among)
{
	for (int avoid = AVOID_MAINTENANCE; avoid >= AVOID_MAJORITY;) {
		uint32_t before = c->n, enough;
		int err;

		close_stores(c, v, (enum avoid)avoid);
		enough = among || v->nshards ? UINT32_MAX : limit_running(c, v);
		if (avoid == AVOID_MAJORITY) {
			close_useless_stores(c, v);
			enough = c->n + 1;
		}
		err = add_candidates(cl, c, v, among, enough);
		if (err || count_fitting(c, v->replicas) == v->replicas)
			return err;
		avoid -= avoid != AVOID_MAJORITY || c->n == before;
	}
	return refuse_nodes(cl, c, v, among);
}

static uint64_t count_need(const struct candidates *c, size_t node)
{
	return c->own[node] - min_u64(c->own[node], c->had[node]);
}

/* False: too few candidates can reserve so many blocks. */
static bool find_reserving(struct candidates *c, uint64_t blocks, uint32_t replicas)
{
	for (size_t i = 0; i < c->nodes->n; i++)
		c->can_reserve[i] = c->allowed[i] && count_need(c, i) + blocks <= c->room[i];
	return place_count_fitting(c->store, (uint32_t)c->nodes->n, c->can_reserve, replicas) ==
	       replicas;
}

static void place_shard(struct candidates *c, struct meta_volume *v, uint32_t index)
{
	struct place_demand d = {&v->uuid, index, meta_shard_blocks(v, index), c->allowed};
	struct meta_shard *s = &v->shards[index];
	uint32_t chosen[XBD_REPLICAS_MAX];
	int err;

	if (!v->thin && GUARD(PROMISE_CHOOSES_NODES, find_reserving(c, d.blocks, v->replicas)))
		d.allowed = c->can_reserve;
	err = place_shard_copies(c->store, (uint32_t)c->nodes->n, &d, v->replicas, chosen);
	XBD_ASSERT(!err); /* find_candidates() has counted them */
	for (uint32_t i = 0; i < v->replicas; i++) {
		s->member[i] = node_member(&c->nodes->node[chosen[i]]);
		if (!v->thin)
			c->own[chosen[i]] += d.blocks;
	}
}

/* v has its new size, and its new shards have no members yet. */
static int find_room(struct cluster *cl, struct candidates *c, const struct meta_volume *v)
{
	const struct meta_volume *was = ancestry_find(c->volumes.at, c->volumes.n, &v->uuid);

	c->had = domains_count_promised(c->nodes, was, was != NULL);
	c->own = domains_count_promised(c->nodes, v, 1);
	c->can_reserve = calloc(c->nodes->n + 1, sizeof(*c->can_reserve));
	if (!c->had || !c->own || !c->can_reserve)
		return cluster_fail_memory(cl);
	return promise_find_room(cl, c->nodes, &c->volumes, v->size / XBD_BLOCK_SIZE, &c->room);
}

/* A promise that a store cannot keep would take the space of earlier ones. */
static int check_promises(struct cluster *cl, const struct candidates *c,
			  const struct meta_volume *v)
{
	const char *remedy = v->version
				     ? "free space, add nodes, or use --thin, which also ends the "
				       "reservation of the present size"
			     : meta_is_clone(v) ? "free space, add nodes, or omit --reserve"
						: "free space, add nodes, or use --thin";

	for (size_t i = 0; i < c->nodes->n; i++)
		if (count_need(c, i) > c->room[i])
			return promise_refuse(cl, v, c->nodes->node[i].name, count_need(c, i),
					      c->room[i], remedy);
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
	if (!v->thin && (err = find_room(cl, c, v)))
		return err;
	for (uint32_t i = had; i < want; i++)
		place_shard(c, v, i);
	for (size_t i = 0; i < c->nodes->n && !err; i++) {
		const struct meta_node *n = &c->nodes->node[i];

		if (n->blocks)
			err = node_check_size(cl, n->name, n->blocks, v,
					      "add nodes, or use --thin to overcommit");
	}
	if (err)
		return -EFBIG;
	return v->thin ? 0 : GUARD(PROMISE_FITS, check_promises(cl, c, v));
}

static void note_shared_machine(struct cluster *cl, const struct nodes *nodes,
				const struct meta_volume *v)
{
	const struct meta_node *a, *b;

	if (domains_find_pair(nodes, v, &a, &b))
		cluster_note(cl,
			     "nodes %s and %s are on the same machine and hold replicas of the "
			     "same shard: if that machine fails, the volume loses both",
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
	err = want > v->nshards ? find_candidates(cl, &c, v, among) : 0;
	/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): nor here */
	err = err ?: add_shards(cl, &c, v, want);
	if (!err)
		note_shared_machine(cl, nodes, v);
	return among ? err : plan_name_drained(cl, err);
}
