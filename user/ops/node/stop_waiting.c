/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The stores that have crashed are the ones that make an opening wait, so the request goes to them.
 * It then reaches every kind of opener on every host, and ends with those stores' next crash.
 */
#include "base/guard.h"
#include "control/query/ask.h"
#include "control/query/awaited.h"
#include "ops/node/node.h"

static int take_reply(void *cl, struct wire_call *call)
{
	const struct meta_node *n = call->tag.subject;

	if (!call->err && !(call->info.flags & XBD_INFO_CRASHED))
		return 0;
	return cluster_fail(cl, -EAGAIN, "node %s %s: repeat the command", n->name,
			    call->err ? wire_call_error(call) : "has restarted meanwhile");
}

static bool waits_for(const struct copies *c, uint32_t shard, const char *absent)
{
	FOR_BITS (k, awaited_find_slots(c, shard))
		if (!strcmp(node_in(c->v, shard, k), absent))
			return true;
	return false;
}

/* A node of 0.1.6 ignores the request, and owners go on counting it as crashed. */
static int check_versions(struct cluster *cl, const struct nodes *nodes,
			  const struct meta_volume *v, const char *absent)
{
	AUTO(copies) c = {0};
	int err = copies_ask(&c, cl, nodes, v);

	if (err)
		return err;
	FOR_ALL_MEMBERS (v, i, k)
		if (c.of[i][k].is_old_restarted && waits_for(&c, i, absent))
			return cluster_fail(
				cl, -EOPNOTSUPP,
				"node %s runs 0.1.6 or earlier, and cannot end the wait "
				"of volume %s: upgrade it, and repeat the command",
				node_in(v, i, k), v->name);
	return 0;
}

/* False = the shard does not wait for that node. */
static bool add_calls(struct ask *a, const struct nodes *nodes, const struct copies *c,
		      uint32_t shard, const char *absent)
{
	const bool waits = waits_for(c, shard, absent);

	for (unsigned k = 0; waits && k < XBD_REPLICAS_MAX; k++) {
		const struct meta_node *n = nodes_find(nodes, node_in(c->v, shard, k));
		struct xbd_send send = {.type = XBD_T_INFO,
					.shard = c->v->shards[shard].id,
					.block = XBD_INFO_STOP_WAITING};

		if (!n || !c->of[shard][k].has_crashed)
			continue;
		send.commit = nodes->live[n - nodes->node].info.boot;
		ask_add(a, node_call(n, send, XBD_T_INFO_R, (struct call_tag){(void *)n}));
	}
	return waits;
}

static int release_volume(struct cluster *cl, const struct nodes *nodes,
			  const struct meta_volume *v, const char *absent, json_t *volumes)
{
	struct ask a = {.cl = cl, .timeout_ms = WIRE_TIMEOUT_MS, .take = take_reply, .ctx = cl};
	AUTO(copies) c = {0};
	bool waits = false;
	int err = copies_ask(&c, cl, nodes, v);

	for (uint32_t i = 0; !err && i < v->nshards; i++)
		waits |= add_calls(&a, nodes, &c, i, absent);
	err = ask_finish(&a) ?: err;
	if (err || !waits)
		return err;
	cl->has_changed = true;
	cluster_record(cl, "volume %s no longer waits for node %s", v->name, absent);
	return json_array_append_new(volumes, json_string(v->name)) ? cluster_fail_memory(cl) : 0;
}

int node_stop_waiting(struct cluster *cl, const char *name, json_t *volumes)
{
	AUTO(meta_volumes) all = {0};
	AUTO(nodes) nodes = {0};
	struct meta_node absent;
	int err = cluster_result(cl, meta_node_get(cl->meta, name, &absent))
			  ?: cluster_list_volumes(cl, &all) ?: nodes_query(cl, &nodes);

	FOR_EACH (v, all)
		if (!err && node_count_shards(name, v, 1))
			err = GUARD(STOP_WAITING_VERSION, check_versions(cl, &nodes, v, name));
	FOR_EACH (v, all)
		if (!err && node_count_shards(name, v, 1))
			err = release_volume(cl, &nodes, v, name, volumes);
	return err;
}
