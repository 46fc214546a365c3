/* SPDX-License-Identifier: BSD-2-Clause */
/* Samples the I/O counters of exports and nodes for the page, which turns them into rates. */
#include "control/query/daemons.h"
#include "base/json_text.h"
#include "sys/io/clock.h"
#include "observe/metrics/page_query.h"
#include "observe/metrics/volume_rates.h"
#include "sys/net/net.h"

#define RELOAD_MS 30000
#define STATS_MS  500u

struct http_body *page_dump(json_t *o)
{
	char *text = o ? json_dumps(o, JSON_COMPACT) : NULL;

	json_decref(o);
	return text ? http_body_adopt(text, strlen(text)) : NULL;
}

/* operation: "read" or "write". A program that links libxbd measures no latency: "ns" is absent. */
static json_t *count_requests(const json_t *stats, const char *operation, const char *ops_key,
			      const char *bytes_key)
{
	const json_t *co = json_object_get(stats, "co"), *o, *count;
	json_int_t bytes = daemon_number(co, bytes_key), ops = 0;
	size_t i, k;

	json_array_foreach(json_object_get(json_object_get(stats, "latency"), "of"), i, o)
	{
		if (strcmp(get_text(o, "stage"), "whole") ||
		    strcmp(get_text(o, "operation"), operation))
			continue;
		json_array_foreach(json_object_get(o, "counts"), k, count)
		{
			ops += json_integer_value(count);
		}
		return json_pack("{s:I, s:I, s:I}", "ops", ops, "bytes", bytes, "ns",
				 (json_int_t)daemon_number(o, "sum_ns"));
	}
	return json_pack("{s:I, s:I}", "ops", (json_int_t)daemon_number(co, ops_key), "bytes",
			 bytes);
}

static json_t *sample_volumes(const char *run_dir)
{
	json_t *list = json_array();
	const char *cmd = "stats";
	struct reports daemons = {0};

	(void)daemons_query_all(&daemons, run_dir, NULL, &cmd, 1, STATS_MS);
	FOR_EACH (r, daemons)
		if (r->export && r->reply)
			json_array_append_new(
				list,
				json_pack("{s:s, s:O*, s:I, s:o, s:o}", "name", r->name, "clients",
					  json_object_get(r->reply, "clients"), "uptime_ms",
					  (json_int_t)daemon_number(r->reply, "uptime_ms"), "read",
					  count_requests(r->reply, "read", "reads", "read_bytes"),
					  "write",
					  count_requests(r->reply, "write", "writes",
							 "write_bytes")));
	reports_free(&daemons);
	return list;
}

/* The old list stays in use while the metadata is unavailable, which the status reports. */
static void reload_nodes(struct page_load *l)
{
	struct cluster *cl = &l->peers.cl;
	struct nodes fresh = {0};

	if (clock_now_ms() < l->reload_ms)
		return;
	if (cluster_open(cl, false) || nodes_load(cl, &fresh)) {
		nodes_free(&fresh);
	} else {
		nodes_free(&l->nodes);
		l->nodes = fresh;
	}
	l->reload_ms = clock_now_ms() + (l->nodes.n ? RELOAD_MS : RELOAD_MS / 3);
}

static json_t *describe_node(const struct meta_node *n, const struct wire_call *call)
{
	static const char *const datapaths[] = {
#define X(name, text) text,
		NET_LEVELS(X)
#undef X
	};
	json_t *o = json_pack("{s:s, s:s}", "name", n->name, "host", n->host);
	struct xbd_load load;

	if (call->err || !(call->info.flags & XBD_INFO_LOAD) ||
	    !uuid_equal(&call->info.store, &n->store))
		return o;
	memcpy(&load, (const char *)&call->info + XBD_LOAD_AT, sizeof(load));
	json_object_update_new(
		o,
		json_pack("{s:I, s:s*, s:{s:I, s:I}}", "uptime_ms", (json_int_t)call->info.alive_ms,
			  "datapath",
			  load.datapath <= NET_LEVEL_UDP ? datapaths[load.datapath] : NULL, "disk",
			  "ops", (json_int_t)load.disk_ops, "ns", (json_int_t)load.disk_ns));
	return o;
}

static json_t *sample_nodes(struct cluster *cl, const struct nodes *nodes)
{
	struct wire_call *calls = calloc(nodes->n + 1, sizeof(*calls));
	json_t *list;

	if (!calls)
		return NULL;
	for (size_t i = 0; i < nodes->n; i++) {
		calls[i] = node_info_call(&nodes->node[i], 0);
		calls[i].send.ver2 = XBD_INFO_LOAD;
	}
	ask_quickly(cl, calls, nodes->n);
	list = json_array();
	for (size_t i = 0; i < nodes->n; i++)
		json_array_append_new(list, describe_node(&nodes->node[i], &calls[i]));
	free(calls);
	return list;
}

struct page_result page_query_load(struct page_load *l)
{
	json_t *volumes = sample_volumes(l->peers.conf.run_dir);
	/* Without the metadata: a query would renew its lock, and so wait for etcd. */
	struct cluster cl = {.conf = &l->peers.conf};
	json_t *nodes;
	struct page_result r = {0};

	page_share_volumes(l, volumes);
	l->rates = volume_rates_update(l->rates, volumes);
	volume_rates_save(l->peers.conf.run_dir, l->rates);
	reload_nodes(l);
	nodes = sample_nodes(&cl, &l->nodes);
	r.body = page_dump(json_pack("{s:o, s:o}", "volumes", volumes, "nodes", nodes));
	if (!r.body)
		r.error = json_string("out of memory");
	return r;
}

void page_load_open(struct page_load *l, const struct xbd_conf *conf)
{
	peers_open(&l->peers, conf, "sampler", PEERS_PORT_SAMPLERS);
	l->remote = json_object();
}

void page_load_close(struct page_load *l)
{
	peers_close(&l->peers);
	if (l->rates)
		volume_rates_save(l->peers.conf.run_dir, NULL);
	json_decref(l->rates);
	json_decref(l->remote);
	nodes_free(&l->nodes);
}
