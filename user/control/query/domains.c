/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/domains.h"

#include "base/guard.h"
#include "base/uuid.h"
#include "engine/placement/capacity.h"
#include "engine/placement/majority.h"

/* The address without its port, "10.0.0.1" or "[fd00::1]". */
static size_t address_len(const struct meta_node *n)
{
	const char *colon = strrchr(n->addr, ':');

	return colon ? (size_t)(colon - n->addr) : strlen(n->addr);
}

bool node_shares_machine(const struct meta_node *a, const struct meta_node *b)
{
	size_t len = address_len(a);

	if (len == address_len(b) && !memcmp(a->addr, b->addr, len))
		return true;
	if (a->host[0] || b->host[0])
		return !strcmp(a->host, b->host);
	return a->machine && a->machine == b->machine;
}

bool node_shares_disk(const struct meta_node *a, const struct meta_node *b)
{
	uint64_t tag = uuid_get_tag(&a->store);

	return tag && tag == uuid_get_tag(&b->store) && node_shares_machine(a, b);
}

/* A drained node counts until it is removed, but not a placeholder for a lost disk. */
static bool has_one_machine(const struct nodes *nodes)
{
	const struct meta_node *first = NULL;

	for (const struct meta_node *n = nodes->node; n < nodes->node + nodes->n; n++) {
		if (n->witness || (n->drained && !n->blocks))
			continue;
		first = first ?: n;
		if (!node_shares_machine(first, n))
			return false;
	}
	return true;
}

/* Nodes that share a machine have the number of the first one; so have those that share one with
 * them. */
static void number_hosts(const struct nodes *nodes, struct place_store *stores)
{
	for (uint32_t i = 0; i < nodes->n; i++) {
		stores[i].host = i;
		for (uint32_t k = 0; k < i; k++) {
			uint32_t from = stores[i].host, to = stores[k].host;

			if (from == to || !node_shares_machine(&nodes->node[i], &nodes->node[k]))
				continue;
			for (uint32_t j = 0; j <= i; j++)
				if (stores[j].host == from)
					stores[j].host = to;
		}
	}
}

static void number_disks(const struct nodes *nodes, struct place_store *stores)
{
	for (uint32_t i = 0; i < nodes->n; i++)
		for (uint32_t k = 0; k < i && !stores[i].disk; k++)
			if (GUARD(DISKS_TOLD_APART,
				  node_shares_disk(&nodes->node[i], &nodes->node[k])))
				stores[i].disk = stores[k].disk = k + 1;
}

/* Nodes of which nothing is said are together: no distance is made up. A rack is one of its zone.
 */
static void number_racks_and_zones(const struct nodes *nodes, struct place_store *stores)
{
	for (uint32_t i = 0; i < nodes->n; i++) {
		const struct meta_node *n = &nodes->node[i];

		stores[i].rack = stores[i].zone = i;
		for (uint32_t k = i; k-- > 0;) {
			if (!strcmp(n->rack, nodes->node[k].rack) &&
			    !strcmp(n->zone, nodes->node[k].zone))
				stores[i].rack = stores[k].rack;
			if (!strcmp(n->zone, nodes->node[k].zone))
				stores[i].zone = stores[k].zone;
		}
	}
}

uint32_t domains_number_class(const struct nodes *nodes, const char *class)
{
	uint32_t i = 0;

	if (!*class)
		return 0;
	while (i < nodes->n && !class_equal(nodes->node[i].class, class))
		i++;
	return i + 1;
}

/* NULL if the replica is leaving, or its node is unknown. */
static const struct meta_node *find_staying(const struct nodes *nodes, const struct meta_shard *s,
					    uint32_t slot)
{
	return s->leaving >> slot & 1 ? NULL : nodes_find(nodes, s->member[slot].node);
}

void domains_fill(const struct nodes *nodes, const struct meta_volume *volumes, size_t nvolumes,
		  struct place_store *stores)
{
	bool is_only_machine = has_one_machine(nodes);

	for (size_t i = 0; i < nodes->n; i++) {
		const struct meta_node *n = &nodes->node[i];

		stores[i] = (struct place_store){.closed = n->drained,
						 .is_only_machine = is_only_machine,
						 .class = domains_number_class(nodes, n->class)};
		if (!n->witness)
			stores[i].weight = n->blocks ?: 1;
		stores[i].reserve = nodes->live ? nodes->live[i].reserve : 0;
		if (nodes->live)
			stores[i].filled = nodes->live[i].info.flags & XBD_INFO_NOSPACE
						   ? stores[i].weight
						   : nodes->live[i].blocks - nodes->live[i].free;
	}
	number_hosts(nodes, stores);
	number_disks(nodes, stores);
	number_racks_and_zones(nodes, stores);
	for (const struct meta_volume *v = volumes; v < volumes + nvolumes; v++)
		FOR_ALL_MEMBERS (v, s, k) {
			const struct meta_node *n = find_staying(nodes, &v->shards[s], k);

			if (n)
				stores[n - nodes->node].used += meta_shard_blocks(v, s);
		}
}

uint64_t *domains_count_promised(const struct nodes *nodes, const struct meta_volume *volumes,
				 size_t nvolumes)
{
	uint64_t *blocks = calloc(nodes->n + 1, sizeof(*blocks));

	for (const struct meta_volume *v = volumes; blocks && v < volumes + nvolumes; v++)
		FOR_ALL_MEMBERS (v, s, k) {
			const struct meta_node *n = find_staying(nodes, &v->shards[s], k);

			if (n && !v->thin)
				blocks[n - nodes->node] += meta_shard_blocks(v, s);
		}
	return blocks;
}

static bool find_pair(const struct nodes *nodes, const struct meta_volume *v,
		      bool (*share)(const struct meta_node *, const struct meta_node *),
		      const struct meta_node **a, const struct meta_node **b)
{
	FOR_ALL_MEMBERS (v, s, k) {
		*b = find_staying(nodes, &v->shards[s], k);
		for (uint32_t other = 0; *b && other < k; other++) {
			*a = find_staying(nodes, &v->shards[s], other);
			if (*a && share(*a, *b))
				return true;
		}
	}
	return false;
}

bool domains_find_pair(const struct nodes *nodes, const struct meta_volume *v,
		       const struct meta_node **a, const struct meta_node **b)
{
	return find_pair(nodes, v, node_shares_machine, a, b) &&
	       (find_pair(nodes, v, node_shares_disk, a, b) ||
		find_pair(nodes, v, node_shares_machine, a, b));
}

int domains_count_fitting(const struct nodes *nodes, const bool *allowed, uint32_t wanted)
{
	struct place_store *stores = calloc(nodes->n + 1, sizeof(*stores));
	uint32_t n;

	if (!stores)
		return -ENOMEM;
	domains_fill(nodes, NULL, 0, stores);
	n = place_count_fitting(stores, (uint32_t)nodes->n, allowed, wanted);
	free(stores);
	return (int)n;
}

/* Only the nodes of one shard are compared, so that a large cluster costs little more. */
struct voters {
	struct meta_node node[XBD_SLOTS + 2]; /* first the one that joins */
	uint32_t n, from;
};

static void add_voter(struct voters *all, const struct nodes *nodes, const char *name,
		      const char *from)
{
	const struct meta_node *n = nodes_find(nodes, name);

	XBD_ASSERT(all->n < XBD_SLOTS + 2);
	if (from && !strcmp(name, from))
		all->from = all->n;
	if (n)
		all->node[all->n] = *n;
	else /* it has a vote, on a machine of its own */
		snprintf(all->node[all->n].addr, sizeof(all->node->addr), "%u", all->n);
	all->n++;
}

static bool gains_majority(const struct nodes *nodes, struct voters *all)
{
	struct place_store stores[XBD_SLOTS + 2] = {{.is_only_machine = has_one_machine(nodes)}};
	uint32_t others[XBD_SLOTS + 2], n = 0;

	/* A replacement may keep the old node's label, which must not join their machines. */
	number_hosts(&(struct nodes){.node = all->node + 1, .n = all->n - 1}, stores + 1);
	stores->host = all->n;
	for (uint32_t i = 1; i < all->n; i++) {
		if (i == all->from)
			continue;
		others[n++] = i;
		if (node_shares_machine(all->node, &all->node[i]))
			stores->host = stores[i].host;
	}
	return place_gains_majority(stores, all->from, 0, others, n);
}

int domains_check_vote(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		       uint32_t shard, const char *from, const struct meta_node *to)
{
	const struct meta_shard *s = &v->shards[shard];
	struct voters all = {.node = {*to}, .n = 1, .from = PLACE_NONE};

	META_MEMBERS (s, k)
		if (!(s->leaving >> k & 1))
			add_voter(&all, nodes, s->member[k].node, from);
	if (*v->witness.node && all.n == 3 && from) /* a third replica replaces it */
		add_voter(&all, nodes, v->witness.node, from);
	if (!gains_majority(nodes, &all))
		return 0;
	return cluster_fail(
		cl, -EINVAL,
		"the machine of node %s would hold a majority of shard %u of volume %s, "
		"which would not survive its loss: choose a node on another machine",
		to->name, s->id, v->name);
}

/* Any replica may stay when a move is cancelled, or when others are dropped. */
int domains_check_witness(struct cluster *cl, const struct nodes *nodes,
			  const struct meta_volume *v, const struct meta_node *witness)
{
	for (const struct meta_node *n = nodes->node; n < nodes->node + nodes->n; n++) {
		struct voters all = {.node = {*witness, *n}, .n = 3, .from = PLACE_NONE};

		if (!n->witness && gains_majority(nodes, &all) && node_count_shards(n->name, v, 1))
			return cluster_fail(
				cl, -EINVAL,
				"witness %s is on the machine of node %s, which would hold a "
				"majority of volume %s: choose a witness on a third machine, or "
				"move that replica first",
				witness->name, n->name, v->name);
	}
	return 0;
}
