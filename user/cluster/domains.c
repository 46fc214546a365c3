/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/domains.h"

#include <stdlib.h>
#include <string.h>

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

static void count_volume(const struct nodes *nodes, const struct meta_volume *v,
			 struct place_store *stores)
{
	for (uint32_t s = 0; s < v->nshards; s++)
		META_MEMBERS (&v->shards[s], m) {
			const struct meta_node *n = nodes_find(nodes, v->shards[s].member[m].node);

			if (n && !(v->shards[s].leaving >> m & 1))
				stores[n - nodes->node].used += meta_shard_blocks(v, s);
		}
}

void domains_fill(const struct nodes *nodes, const struct meta_volume *volumes, size_t nvolumes,
		  struct place_store *stores)
{
	for (size_t i = 0; i < nodes->n; i++) {
		const struct meta_node *n = &nodes->node[i];

		stores[i] = (struct place_store){.weight = n->blocks, .closed = n->drained};
		if (n->witness)
			stores[i].weight = 0;
		else if (!n->blocks)
			stores[i].weight = 1;
		if (nodes->live)
			stores[i].filled = nodes->live[i].info.flags & XBD_INFO_NOSPACE
						   ? stores[i].weight
						   : nodes->live[i].blocks - nodes->live[i].free;
	}
	number_hosts(nodes, stores);
	number_racks_and_zones(nodes, stores);
	for (size_t i = 0; i < nvolumes; i++)
		count_volume(nodes, &volumes[i], stores);
}

uint64_t *domains_count_promised(const struct nodes *nodes, const struct meta_volume *volumes,
				 size_t nvolumes)
{
	uint64_t *blocks = calloc(nodes->n + 1, sizeof(*blocks));

	for (const struct meta_volume *v = volumes; blocks && v < volumes + nvolumes; v++)
		for (uint32_t s = 0; s < v->nshards && !v->thin; s++)
			META_MEMBERS (&v->shards[s], m) {
				const struct meta_node *n =
					nodes_find(nodes, v->shards[s].member[m].node);

				if (n && !(v->shards[s].leaving >> m & 1))
					blocks[n - nodes->node] += meta_shard_blocks(v, s);
			}
	return blocks;
}

static bool find_pair_of_shard(const struct nodes *nodes, const struct meta_shard *s,
			       const struct meta_node **a, const struct meta_node **b)
{
	const struct meta_node *copy[XBD_REPLICAS_MAX];
	unsigned n = 0;

	META_MEMBERS (s, i) {
		copy[n] = nodes_find(nodes, s->member[i].node);
		if (!copy[n] || s->leaving >> i & 1)
			continue;
		for (unsigned k = 0; k < n; k++)
			if (node_shares_machine(copy[k], copy[n])) {
				*a = copy[k];
				*b = copy[n];
				return true;
			}
		n++;
	}
	return false;
}

bool domains_find_pair(const struct nodes *nodes, const struct meta_volume *v,
		       const struct meta_node **a, const struct meta_node **b)
{
	for (uint32_t i = 0; i < v->nshards; i++)
		if (find_pair_of_shard(nodes, &v->shards[i], a, b))
			return true;
	return false;
}
