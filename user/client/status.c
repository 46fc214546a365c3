/* SPDX-License-Identifier: BSD-2-Clause */
/* What a process that uses a volume answers on its control socket. */
#include "admin/json.h"
#include "admin/keys.h"
#include "client/private.h"
#include "core/record.h"

#define ASK_NS 1000000000ull

static uint64_t uptime_ms(const struct client *c)
{
	return (client_now(c) - c->start_ns) / 1000000;
}

static const char *node_name(void *ctx, uint8_t node)
{
	const struct client *c = ctx;

	return node < c->nnodes ? c->node[node].name : NULL;
}

static json_t *volume_json(const struct client *c)
{
	const struct xbd_record *rec = &c->cfg->shards[0].rec;
	char uuid[XBD_UUID_TEXT];

	xbd_uuid_text(&c->cfg->uuid, uuid);
	return json_pack("{s:s,s:s,s:I,s:b,s:s,s:I}", "name", c->cfg->volume, "uuid", uuid, "size",
			 (json_int_t)c->cfg->size, "read_only", c->cfg->read_only, "mode",
			 rec_mode_text(rec), "min_copies", (json_int_t)rec_least_acks(rec));
}

/* What there is to say of a node that has moved; most have not. */
static void add_new_address(json_t *o, const struct client *c, uint32_t node)
{
	const struct node_address *n = &c->addresses.node[node];
	struct sockaddr_storage sa;
	char text[XBD_ADDR_TEXT];

	if (!uuid_zero(&n->store)) {
		xbd_uuid_text(&n->store, text);
		json_object_set_new(o, "store", json_string(text));
	}
	if (n->current == NODE_ADDRESS_NONE)
		json_object_set_new(o, "address", json_string(""));
	if (n->other[0])
		json_object_set_new(o, "stranger", json_string(n->other));
	if (n->reported == NODE_ADDRESS_NONE || !net_peer_addr(c->net, n->reported, &sa))
		return;
	text_addr_format((const struct sockaddr *)&sa, text, sizeof(text));
	json_object_set_new(o, "said_at", json_string(text));
	if (node_address_is_cloned(n, client_now(c)))
		json_object_set_new(o, "cloned", json_true());
}

/* Names of the nodes that the relayed writes or the repairs of this one do not reach. */
static json_t *unreached_json(const struct client *c, uint32_t node)
{
	json_t *j = json_array();

	for (uint32_t i = 0; i < c->nnodes; i++)
		if (co_is_path_broken(c->co, node, i))
			json_array_append_new(j, json_string(c->node[i].name));
	return j;
}

static json_t *nodes_json(const struct client *c)
{
	char text[XBD_ADDR_TEXT];
	json_t *j = json_array();
	struct net_pmtu p;

	for (uint32_t i = 0; i < c->nnodes; i++) {
		net_get_pmtu(c->net, c->peer[i], &p);
		text_addr_format((const struct sockaddr *)&c->node[i].addr, text, sizeof(text));
		json_array_append_new(
			j, json_pack("{s:s, s:s, s:I, s:s, s:b}", "name", c->node[i].name,
				     "address", text, "frag_len", (json_int_t)p.frag_len,
				     "frag_why", p.why, "frag_lost",
				     p.limit == NET_LIMIT_LOST || p.limit == NET_LIMIT_ALL_LOST));
	}
	for (uint32_t i = 0; i < c->nnodes; i++) {
		add_new_address(json_array_get(j, i), c, i);
		json_object_set_new(json_array_get(j, i), "cannot_reach", unreached_json(c, i));
	}
	return j;
}

static json_t *shards_json(struct client *c)
{
	json_t *j = json_array();
	struct co_shard_status s;

	for (uint32_t i = 0; i < c->cfg->nshards && co_shard_status(c->co, i, &s); i++)
		json_array_append_new(j, admin_json_shard(&s, node_name, c));
	return j;
}

/* limit: bytes per second, 0 = none */
static json_t *moves_json(const struct client *c)
{
	bool paused = c->move_rate == CO_MOVES_PAUSED;
	struct co_counters n;

	co_counters(c->co, &n);
	return json_pack("{s:I, s:I, s:I, s:b}", "bytes", (json_int_t)(n.moved * XBD_BLOCK_SIZE),
			 "repaired", (json_int_t)(n.repairs * XBD_BLOCK_SIZE), "limit",
			 paused ? 0 : (json_int_t)c->move_rate, "paused", paused);
}

/* While the volume rests nobody notices that a node is gone: ask before saying how they are. */
static bool knows_nodes(struct client *c)
{
	uint64_t now = client_now(c);

	if (!c->asked_at)
		c->asked_at = now;
	if (!co_has_heard_stores(c->co, now) && now - c->asked_at < ASK_NS) {
		c->has_input = true;
		return false;
	}
	c->asked_at = 0;
	return true;
}

static json_t *describe_client(struct client *c)
{
	json_t *j = admin_json_head("export", c->cfg->volume, uptime_ms(c));
	struct net_info net;

	net_get_info(c->net, &net);
	json_object_set_new(j, "volume", volume_json(c));
	json_object_set_new(j, "serving", json_boolean(client_is_serving(c)));
	json_object_set_new(j, "dead", json_boolean(co_is_fenced(c->co)));
	c->ops->add_status(c->ctx, j);
	json_object_set_new(j, "net", admin_json_net_info(&net));
	json_object_set_new(j, "nodes", nodes_json(c));
	json_object_set_new(j, "shards", shards_json(c));
	json_object_set_new(j, "moves", moves_json(c));
	return j;
}

static json_t *handle_status(void *ctx, const json_t *req)
{
	return knows_nodes(ctx) ? describe_client(ctx) : admin_later;
}

static json_t *loop_json(const struct client *c)
{
	json_t *j = json_object();

#define X(name, text) json_object_set_new(j, #name, json_integer((json_int_t)c->loop->stats.name));
	LOOP_COUNTERS(X)
#undef X
	return j;
}

static json_t *handle_stats(void *ctx, const json_t *req)
{
	struct client *c = ctx;
	json_t *j = admin_json_head("export", c->cfg->volume, uptime_ms(c)), *co, *net;
	struct co_counters cc;
	struct net_counters nc;
	struct net_info info;

	net_get_info(c->net, &info);
	net_get_counters(c->net, &nc);
	co_counters(c->co, &cc);
	net = admin_json_net(&info, &nc);
	json_object_set_new(net, "strangers", json_integer((json_int_t)c->strangers));
	co = admin_json_co(&cc);
	json_object_set_new(co, "mem_bytes", json_integer((json_int_t)co_mem_bytes(c->co)));
	json_object_set_new(j, "net", net);
	json_object_set_new(j, "co", co);
	c->ops->add_stats(c->ctx, j);
	json_object_set_new(j, "loop", loop_json(c));
	return j;
}

static json_t *handle_load_keys(void *ctx, const json_t *req)
{
	struct client *c = ctx;

	return admin_load_keys(c->cfg->conf, c->net);
}

/* A directory of records is read seldom while the volume rests. */
static json_t *handle_read_records(void *ctx, const json_t *req)
{
	struct client *c = ctx;

	record_watch_wake(c->records);
	return json_pack("{s:b}", "grows", c->records && c->ops->grown);
}

const struct admin_handler client_handlers[] = {
	{"status", handle_status},
	{"stats", handle_stats},
	{"load_keys", handle_load_keys},
	{"move", client_handle_move},
	{"pause_moves", client_handle_pause},
	{"cancel_moves", client_handle_cancel},
	{"read_records", handle_read_records},
	{"take", client_handle_take},
	{"node", client_handle_node},
	{NULL, NULL},
};

/* An answer by way of the records cannot wait for the nodes. */
static json_t *handle_status_now(void *ctx, const json_t *req)
{
	return describe_client(ctx);
}

const struct admin_handler client_relay_handlers[] = {
	{"status", handle_status_now},
	{"move", client_handle_move},
	{"pause_moves", client_handle_pause},
	{"cancel_moves", client_handle_cancel},
	{NULL, NULL},
};
