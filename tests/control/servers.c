/* SPDX-License-Identifier: BSD-2-Clause */
/* Servers with several disks. None may hold a majority of a shard, in any version of a record. */
#include "sim.h"

#define SERVERS 3u /* the first nodes have one each, so that three replicas fit */

static PER_SEED bool is_shared;
static PER_SEED struct buffer excused; /* UUIDs of volumes */

static unsigned server_of(unsigned node)
{
	return world.machine[node].server ?: node + 1;
}

void servers_share(void)
{
	for (unsigned node = SERVERS; node < sim.daemons; node++) {
		world.machine[node].server = 1 + random_below(SERVERS);
		trace("== %s is on the server of node%u", world.machine[node].name,
		      server_of(node));
	}
	is_shared = true;
}

unsigned servers_count_without(unsigned node)
{
	unsigned servers = 0;

	for (unsigned i = 0; i < sim.nodes; i++)
		servers |= (unsigned)(i != node) << server_of(i);
	return (unsigned)__builtin_popcount(servers);
}

struct votes {
	unsigned all, most, of[NODES_MAX + 1];
};

static void add_vote(struct votes *v, const json_t *member)
{
	const char *name = json_string_value(json_object_get(member, "node"));

	v->all += name != NULL;
	for (unsigned node = 0; name && node < sim.daemons; node++)
		if (!strcmp(name, world.machine[node].name))
			v->most = (unsigned)max_u64(v->most, ++v->of[server_of(node)]);
}

/* without: the members that have no vote before a move, or after it. */
static void check_shard(const json_t *volume, const json_t *shard, const char *without)
{
	const char *uuid = json_string_value(json_object_get(volume, "uuid"));
	const json_t *members = json_object_get(shard, "members");
	struct votes v = {0};
	bool is_dropping;

	for (size_t i = 0; i < json_array_size(members); i++) {
		const json_t *m = json_array_get(members, i);

		if (strcmp(json_string_value(json_object_get(m, "move")) ?: "", without))
			add_vote(&v, m);
	}
	is_dropping = v.all > json_integer_value(json_object_get(volume, "replicas"));
	if (v.all == 2)
		add_vote(&v, json_object_get(volume, "witness"));
	if (v.most < 2 || 2 * v.most <= v.all || (excused.len && strstr(excused.bytes, uuid)))
		return;
	if (!is_dropping) /* an absent replica must be dropped first, and the user may stop there */
		violation("one-server", "a server has %u of %u votes of volume %s", v.most, v.all,
			  json_string_value(json_object_get(volume, "name")));
	buffer_append(&excused, uuid, strlen(uuid));
}

/* Restored metadata lacks later moves, so it misleads until it is rebuilt. */
void servers_check_record(const char *record)
{
	json_auto_t *volume = is_shared && !sim.restored_at ? json_loads(record, 0, NULL) : NULL;
	const json_t *shards = json_object_get(volume, "shards");

	for (size_t i = 0; i < json_array_size(shards); i++) {
		check_shard(volume, json_array_get(shards, i), "joining");
		check_shard(volume, json_array_get(shards, i), "leaving");
	}
}
