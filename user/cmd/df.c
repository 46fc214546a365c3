/* SPDX-License-Identifier: BSD-2-Clause */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/view.h"
#include "cmd/cli.h"
#include "cmd/out.h"
#include "placement/capacity.h"

/* In bytes. Of a node that does not work, `used` and `free` are -1. */
struct space {
	int64_t size, used, free, provisioned;
};

static struct space measure_node(const struct cluster_view *w, size_t i)
{
	const struct node_live *live = &w->nodes.live[i];
	bool known = node_works(live);

	return (struct space){
		.size = (int64_t)w->nodes.node[i].blocks * XBD_BLOCK_SIZE,
		.used = known ? (int64_t)(live->blocks - live->free) * XBD_BLOCK_SIZE : -1,
		.free = known ? (int64_t)live->free * XBD_BLOCK_SIZE : -1,
		.provisioned = (int64_t)w->stores[i].used * XBD_BLOCK_SIZE,
	};
}

static void add_row(struct out *o, const char *name, const struct space *s)
{
	out_cell(o, "%s", name);
	out_cell(o, "%s", cli_cell((uint64_t)s->size));
	out_cell(o, "%s", s->used < 0 ? "" : cli_cell((uint64_t)s->used));
	out_cell(o, "%s", s->free < 0 ? "" : cli_cell((uint64_t)s->free));
	out_cell(o, s->used < 0 || !s->size ? "-" : "%.0f%%",
		 (double)s->used * 100 / (double)(s->size ?: 1));
	out_cell(o, "%s", cli_cell((uint64_t)s->provisioned));
}

static json_t *space_json(const char *name, const struct space *s)
{
	return json_pack("{s:s*, s:I, s:o, s:o, s:I}", "name", name, "size", (json_int_t)s->size,
			 "used", cli_used_json(s->used), "free", cli_used_json(s->free),
			 "provisioned", (json_int_t)s->provisioned);
}

/* Fills both the table and the JSON. */
static void list_nodes(const struct cluster_view *w, struct out *o, json_t *result)
{
	json_t *list = json_array();
	struct space total = {0};

	for (size_t i = 0; i < w->nodes.n; i++) {
		struct space s = measure_node(w, i);
		json_t *node;

		if (w->nodes.node[i].witness)
			continue;
		add_row(o, w->nodes.node[i].name, &s);
		node = space_json(w->nodes.node[i].name, &s);
		json_object_set_new(node, "drained", json_boolean(w->nodes.node[i].drained));
		json_array_append_new(list, node);
		total.provisioned += s.provisioned;
		if (s.used < 0)
			continue;
		total.size += s.size;
		total.used += s.used;
		total.free += s.free;
	}
	add_row(o, "total", &total);
	json_object_set_new(result, "total", space_json(NULL, &total));
	json_object_set_new(result, "nodes", list);
}

/* By the replicas that exist, which are not always as many as are wanted. */
static int64_t count_raw(const struct copies *c)
{
	int64_t blocks = 0;

	for (uint32_t i = 0; i < c->v->nshards; i++)
		META_MEMBERS (&c->v->shards[i], k)
			blocks += copies_used(c, i) + (int64_t)c->of[i][k].kept;
	return blocks * XBD_BLOCK_SIZE;
}

static void list_volumes(const struct cluster_view *w, struct out *o, json_t *result)
{
	json_t *list = json_array();

	for (size_t i = 0; i < w->nvolumes; i++) {
		const struct meta_volume *v = &w->volumes[i];
		int64_t used = copies_used_in_all(&w->copies[i]) * XBD_BLOCK_SIZE;
		int64_t raw = used < 0 ? -1 : count_raw(&w->copies[i]);
		uint64_t held = copies_kept(&w->copies[i], NULL) * XBD_BLOCK_SIZE;

		out_cell(o, "%s", v->name);
		out_cell(o, "%s", cli_cell(v->size));
		out_cell(o, "%s", used < 0 ? "" : cli_cell((uint64_t)used));
		out_cell(o, "%u", v->replicas);
		out_cell(o, "%s", used < 0 ? "" : cli_cell((uint64_t)raw));
		out_cell(o, "%s", v->thin ? "yes" : "no");
		out_cell(o, "%s", held ? cli_cell(held) : "");
		json_array_append_new(
			list, json_pack("{s:s, s:I, s:o, s:i, s:o, s:b, s:I}", "name", v->name,
					"size", (json_int_t)v->size, "used", cli_used_json(used),
					"replicas", (int)v->replicas, "raw", cli_used_json(raw),
					"thin", v->thin, "snapshots_held", (json_int_t)held));
	}
	json_object_set_new(result, "volumes", list);
}

/* Closes the stores that the list does not name. */
static int restrict_stores(struct cluster *cl, struct cluster_view *w, const char *list)
{
	for (size_t i = 0; i < w->nodes.n; i++)
		w->stores[i].closed = true;
	do {
		const struct meta_node *n = nodes_next(cl, &w->nodes, "nodes", &list);

		if (!n)
			return -ENOENT;
		w->stores[n - w->nodes.node].closed = n->drained;
	} while (*list);
	return 0;
}

/* In bytes, by the number of replicas - 1. */
static int count_usable(struct cluster *cl, struct cluster_view *w, const char *among,
			uint64_t usable[XBD_REPLICAS_MAX])
{
	struct place_room *stores;
	uint32_t count = 0;

	if (among && restrict_stores(cl, w, among))
		return -ENOENT;
	stores = calloc(w->nodes.n + 1, sizeof(*stores));
	if (!stores)
		return cluster_fail(cl, -ENOMEM, "out of memory");
	for (size_t i = 0; i < w->nodes.n; i++) {
		const struct node_live *live = &w->nodes.live[i];
		uint64_t blocks = live->info.flags & XBD_INFO_NOSPACE ? 0 : live->free;

		if (node_works(live) && !w->nodes.node[i].witness && !w->stores[i].closed)
			stores[count++] = (struct place_room){blocks, w->stores[i].host};
	}
	for (uint32_t i = 0; i < XBD_REPLICAS_MAX; i++)
		usable[i] = place_count_usable(stores, count, i + 1) * XBD_BLOCK_SIZE;
	free(stores);
	return 0;
}

static void list_usable(const uint64_t *usable, struct out *o, json_t *result)
{
	json_t *list = json_array();

	for (int i = 0; i < (int)XBD_REPLICAS_MAX; i++) {
		json_array_append_new(list, json_pack("{s:i, s:I}", "replicas", i + 1, "free",
						      (json_int_t)usable[i]));
		out_cell(o, "%d", i + 1);
		out_cell(o, "%s", cli_cell(usable[i]));
	}
	json_object_set_new(result, "usable", list);
}

int cmd_df(struct cli *c)
{
	static const char *const node_heads[] = {"NODE", ">SIZE",	 ">USED", ">FREE",
						 ">USE", ">PROVISIONED", NULL};
	static const char *const volume_heads[] = {"VOLUME", ">SIZE", ">USED",	    ">REPLICAS",
						   ">RAW",   "THIN",  ">SNAPSHOTS", NULL};
	static const char *const usable_heads[] = {">REPLICAS", ">USABLE", NULL};
	uint64_t usable[XBD_REPLICAS_MAX] = {0};
	struct out *nodes, *volumes, *capacity;
	struct cluster_view w = {0};
	json_t *result;

	if (cli_open(c) || cli_result(c, view_load(&w, &c->cluster, 0)) ||
	    cli_result(c, count_usable(&c->cluster, &w, cmd_opt(&c->line, "nodes"), usable))) {
		cluster_view_free(&w);
		return CMD_FAILED;
	}
	result = json_object();
	list_nodes(&w, nodes = out_new(node_heads), result);
	list_volumes(&w, volumes = out_new(volume_heads), result);
	list_usable(usable, capacity = out_new(usable_heads), result);
	cluster_view_free(&w);
	if (c->line.json) {
		out_free(nodes);
		out_free(volumes);
		out_free(capacity);
		return cli_json(result);
	}
	json_decref(result);
	out_print(nodes, stdout);
	out_print_apart(volumes, stdout);
	out_print_apart(capacity, stdout);
	return CMD_OK;
}
