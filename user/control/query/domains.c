/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/domains.h"

#include "base/guard.h"
#include "base/uuid.h"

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
	for (size_t i = 0; i < nodes->n; i++) {
		const struct meta_node *n = &nodes->node[i];

		stores[i] = (struct place_store){.closed = n->drained,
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
