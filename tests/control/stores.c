/* SPDX-License-Identifier: BSD-2-Clause */
/* What the stores hold, read from their memory instead of through the product's queries. */
#include "sim.h"

#define SHARDS_MAX 128u

static const struct xbd_state *find_replica(unsigned node, uint32_t shard)
{
	const struct machine *m = &world.machine[node];
	const struct xbd_state *s = m->daemon->has_ended ? NULL : store_state(m->store, shard);

	return s && !s->retired ? s : NULL;
}

/* A replica that was never synced counts only while no other was. */
static unsigned count_replicas(uint32_t shard)
{
	unsigned held = 0, synced = 0;

	for (unsigned node = 0; node < sim.nodes; node++) {
		const struct xbd_state *s = find_replica(node, shard);

		held += s != NULL;
		synced += s && s->synced;
	}
	return synced ?: held;
}

unsigned stores_count_replicas(const struct volume_record *r)
{
	json_t *record = json_loads(r->text, 0, NULL), *shards = json_object_get(record, "shards");
	uint64_t fewest = NODES_MAX;

	XBD_ASSERT(json_array_size(shards));
	for (size_t i = 0; i < json_array_size(shards); i++) {
		json_t *id = json_object_get(json_array_get(shards, i), "id");

		fewest = min_u64(fewest, count_replicas((uint32_t)json_integer_value(id)));
	}
	json_decref(record);
	return (unsigned)fewest;
}

unsigned stores_count_data(const struct volume_record *r)
{
	json_auto_t *record = json_loads(r->text, 0, NULL);
	json_t *first = json_array_get(json_object_get(record, "shards"), 0);
	uint32_t id = (uint32_t)json_integer_value(json_object_get(first, "id"));
	uint64_t most = 0;

	for (unsigned node = 0; node < sim.nodes; node++)
		if (find_replica(node, id))
			most = max_u64(most, store_count_data(world.machine[node].store, id));
	return (unsigned)most;
}

unsigned stores_count_shards(unsigned node)
{
	uint32_t ids[SHARDS_MAX];
	unsigned n = 0;

	for (size_t i = store_list_shards(world.machine[node].store, ids, SHARDS_MAX); i--;)
		n += find_replica(node, ids[i]) != NULL;
	return n;
}

uint32_t stores_find_shard(unsigned node)
{
	uint32_t ids[SHARDS_MAX];

	for (size_t i = store_list_shards(world.machine[node].store, ids, SHARDS_MAX); i--;)
		if (find_replica(node, ids[i]))
			return ids[i];
	return 0;
}

const char *stores_find_leftover(void)
{
	for (unsigned node = 0; node < sim.daemons; node++)
		if (stores_find_shard(node))
			return format("%s holds shard %u", world.machine[node].name,
				      stores_find_shard(node));
	return NULL;
}
