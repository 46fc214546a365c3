/* SPDX-License-Identifier: BSD-2-Clause */
#include <stdlib.h>

#include "control/query/domains.h"
#include "control/query/view.h"
#include "cmd/cli.h"
#include "engine/placement/capacity.h"
#include "ops/volume/class.h"

/* In bytes; -1 = unknown. */
struct space {
	json_int_t size, used, free, provisioned;
};

/* Adds a row, and returns the same as JSON. name: NULL for the total. */
static json_t *list_space(struct out *table, const char *name, const struct space *s)
{
	OUT_ROW(table, name ?: "total", SIZE_CELL(s->size), SIZE_CELL(s->used), SIZE_CELL(s->free),
		s->used < 0 || !s->size ? ""
					: FORMAT("%.0f%%", (double)s->used * 100 / (double)s->size),
		SIZE_CELL(s->provisioned));
	return json_pack("{s:s*, s:I, s:o, s:o, s:I}", "name", name, "size", s->size, "used",
			 number_json(s->used), "free", number_json(s->free), "provisioned",
			 s->provisioned);
}

static void list_nodes(struct cli *c, const struct cluster_view *w, json_t *result)
{
	struct out *table = OUT_NEW("NODE", ">SIZE", ">USED", ">FREE", ">USE", ">PROVISIONED");
	json_t *list = json_array(), *o;
	struct space total = {0};

	for (size_t i = 0; i < w->nodes.n; i++) {
		const struct node_live *live = &w->nodes.live[i];
		const struct meta_node *n = &w->nodes.node[i];
		struct space s = {BYTES(n->blocks), -1, -1, BYTES(w->stores[i].used)};

		if (n->witness)
			continue;
		if (node_works(live)) {
			s.used = BYTES(live->blocks - live->free);
			s.free = BYTES(live->free);
			total.size += s.size;
			total.used += s.used;
			total.free += s.free;
		}
		total.provisioned += s.provisioned;
		o = list_space(table, n->name, &s);
		PACK_INTO(o, "{s:b, s:s}", "drained", n->drained, "class", n->class);
		json_array_append_new(list, o);
	}
	PACK_INTO(result, "{s:o, s:o}", "total", list_space(table, NULL, &total), "nodes", list);
	cli_table(c, table);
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

static json_t *list_volumes(struct cli *c, const struct cluster_view *w)
{
	struct out *table =
		OUT_NEW("VOLUME", ">SIZE", ">USED", ">REPLICAS", ">RAW", "THIN", ">SNAPSHOTS");
	json_t *list = json_array();

	for (size_t i = 0; i < w->nvolumes; i++) {
		const struct meta_volume *v = &w->volumes[i];
		int64_t used = copies_used_in_all(&w->copies[i]) * XBD_BLOCK_SIZE;
		int64_t raw = used < 0 ? -1 : count_raw(&w->copies[i]);
		uint64_t held = copies_kept(&w->copies[i], NULL) * XBD_BLOCK_SIZE;

		PACK_ITEM(list, "{s:s, s:I, s:o, s:i, s:o, s:b, s:I}", "name", v->name, "size",
			  (json_int_t)v->size, "used", number_json(used), "replicas",
			  (int)v->replicas, "raw", number_json(raw), "thin", v->thin,
			  "snapshots_held", (json_int_t)held);
		OUT_ROW(table, v->name, SIZE_CELL(v->size), SIZE_CELL(used), NUMBER(v->replicas),
			SIZE_CELL(raw), v->thin ? "yes" : "no", held ? SIZE_CELL(held) : "");
	}
	if (w->nvolumes)
		cli_print(c, "\n");
	cli_table(c, table);
	return list;
}

/* Closes the stores that the list does not name. */
static int restrict_stores(struct cluster *cl, struct cluster_view *w, const char *list)
{
	for (size_t i = 0; i < w->nodes.n; i++)
		w->stores[i].closed = true;
	do {
		const struct meta_node *n = nodes_next(cl, &w->nodes, "nodes", &list);

		if (!n)
			return -EINVAL;
		w->stores[n - w->nodes.node].closed = n->drained;
	} while (*list);
	return 0;
}

static bool is_eligible(const struct cluster_view *w, const char *class, size_t i)
{
	return !w->nodes.node[i].witness && !w->stores[i].closed &&
	       class_admits(class, &w->nodes.node[i]);
}

/* By number of replicas. class: "" = all nodes. */
static json_t *list_usable(const struct cluster_view *w, const char *class,
			   struct place_room *stores)
{
	bool *allowed = calloc(w->nodes.n + 1, sizeof(*allowed));
	json_t *list = json_array();
	uint32_t count = 0;

	XBD_ASSERT(allowed);
	for (size_t i = 0; i < w->nodes.n; i++) {
		const struct node_live *live = &w->nodes.live[i];
		uint64_t blocks = live->info.flags & XBD_INFO_NOSPACE ? 0 : live->free;

		allowed[i] = is_eligible(w, class, i);
		if (allowed[i] && node_works(live))
			stores[count++] =
				(struct place_room){blocks, w->stores[i].host, w->stores[i].disk};
	}
	for (uint32_t n = 1; n <= XBD_REPLICAS_MAX; n++) {
		/* Volumes are still written with a majority, or with half and a witness. */
		bool needs_absent = n > count && 2 * count >= n;
		uint64_t blocks = 0;

		/* With fewer, one machine would get a majority. */
		if (place_count_fitting(w->stores, (uint32_t)w->nodes.n, allowed, n) == n)
			blocks = place_count_usable(stores, count, needs_absent ? count : n);
		PACK_ITEM(list, "{s:i, s:I}", "replicas", (int)n, "free", BYTES(blocks));
	}
	free(allowed);
	return list;
}

static void add_usable_rows(struct out *table, const json_t *usable, const char *class)
{
	for (size_t i = 0; i < json_array_size(usable); i++)
		OUT_ROW(table, NUMBER(i + 1),
			SIZE_CELL(json_integer_value(
				json_object_get(json_array_get(usable, i), "free"))),
			class);
}

static void add_usable(struct cli *c, const struct cluster_view *w, struct place_room *stores,
		       json_t *result)
{
	json_t *classes = json_object(), *usable;
	char chosen[XBD_NAME_MAX + 1];
	const char *class;
	struct out *table;
	bool has_several;

	class_copy(chosen, cmd_opt(&c->line, "class") ?: "");
	for (const struct meta_node *n = w->nodes.node; n < w->nodes.node + w->nodes.n; n++)
		if (*n->class && domains_number_class(&w->nodes, n->class) == n - w->nodes.node + 1)
			json_object_set_new(classes, n->class, list_usable(w, n->class, stores));
	has_several = json_object_size(classes) > 1 && !*chosen;
	table = OUT_NEW(">REPLICAS", ">USABLE", has_several ? "CLASS" : NULL);
	PACK_INTO(result, "{s:o, s:o}", "usable", usable = list_usable(w, chosen, stores),
		  "classes", classes);
	add_usable_rows(table, usable, CLASS_NONE);
	json_object_foreach(has_several ? classes : NULL, class, usable)
	{
		add_usable_rows(table, usable, class);
	}
	cli_print(c, "\n");
	cli_table(c, table);
}

/* Null if the cluster's record cannot be read, as before its first node. */
static json_t *cluster_json(struct cli *c)
{
	struct meta_cluster cluster;

	if (!c->line.json || meta_cluster_get(c->cluster.meta, &cluster))
		return json_null();
	return json_string(UUID_TEXT(&cluster.uuid));
}

int cmd_df(struct cli *c)
{
	const char *among = cmd_opt(&c->line, "nodes");
	struct place_room *stores = NULL;
	struct cluster_view w = {0};
	int err = cli_open(c) ?: cli_result(c, view_load(&w, &c->cluster, 0));

	if (!err && among)
		err = cli_result(c, restrict_stores(&c->cluster, &w, among));
	if (!err && !(stores = calloc(w.nodes.n + 1, sizeof(*stores))))
		err = cli_error(c, -ENOMEM, "out of memory");
	if (stores) {
		json_t *result = json_object();

		list_nodes(c, &w, result);
		json_object_set_new(result, "volumes", list_volumes(c, &w));
		add_usable(c, &w, stores, result);
		json_object_set_new(result, "cluster", cluster_json(c));
		err = cli_json(c, result);
	}
	free(stores);
	cluster_view_free(&w);
	return err;
}
