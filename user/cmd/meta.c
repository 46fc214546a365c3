/* SPDX-License-Identifier: BSD-2-Clause */
/* meta copy, meta backup, meta restore, meta rebuild */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/error.h"
#include "cluster/rebuild.h"
#include "cmd/cli.h"
#include "cmd/out.h"
#include "meta/copy.h"
#include "meta/intent.h"
#include "meta/snapshot.h"

/* "3 nodes and 1 volume" + what was done with them + where. */
static int print_count(const struct cli *c, const struct meta_count *n, const char *done,
		       const char *key, const char *where)
{
	if (c->line.json)
		return cli_json(json_pack("{s:I, s:I, s:s}", "nodes", (json_int_t)n->nodes,
					  "volumes", (json_int_t)n->volumes, key, where));
	printf("metadata of %zu node%s and %zu volume%s %s %s\n", n->nodes,
	       n->nodes == 1 ? "" : "s", n->volumes, n->volumes == 1 ? "" : "s", done, where);
	return CMD_OK;
}

int cmd_meta_copy(struct cli *c)
{
	const char *from = c->line.arg[0], *to = c->line.arg[1];
	bool keep = cmd_opt(&c->line, "keep");
	char why[2 * META_WHY_MAX];
	struct meta_count n;
	int err;

	if (meta_copy(from, to, &c->conf.etcd, keep, &n, why, sizeof(why)))
		return cli_fail(c, "%s", why);
	err = print_count(c, &n, keep ? "copied to" : "moved to", "to", to);
	if (!keep)
		cli_note("%s now redirects to the new backend; set meta = \"%s\"; on all hosts",
			 from, to);
	return err;
}

int cmd_meta_backup(struct cli *c)
{
	struct meta *snapshot;
	char why[META_WHY_MAX];
	struct meta_intent made = {.kind = INTENT_BACKUP, .number = (uint64_t)time(NULL)};
	struct meta_count n;
	int err = cli_open(c);

	if (err)
		return err;
	if (meta_snapshot_take(c->cluster.meta, NULL, &snapshot))
		return cli_fail_meta(c);
	if (meta_count_records(snapshot, &n))
		err = cli_fail(c, "%s", meta_why(snapshot));
	else if (meta_snapshot_save(snapshot, c->line.arg[0], why, sizeof(why)))
		err = cli_fail(c, "%s", why);
	meta_close(snapshot);
	if (!err) /* for status; a backup needs only read access */
		(void)meta_intent_set(c->cluster.meta, &made);
	return err ? err : print_count(c, &n, "saved to", "file", c->line.arg[0]);
}

static int restore_snapshot(struct cli *c, struct meta *snapshot, struct meta_count *n)
{
	char why[META_WHY_MAX];
	int err;

	if (meta_count_records(snapshot, n))
		return cli_fail(c, "%s", meta_why(snapshot));
	if (cli_result(c, cluster_open(&c->cluster, true)))
		return CMD_FAILED;
	err = meta_restore(c->cluster.meta, snapshot, cmd_opt(&c->line, "force"), why, sizeof(why));
	if (err == -XBD_EEXISTS)
		return cli_fail(
			c, "%s: nothing was changed; use --force to replace the existing metadata",
			why);
	return err ? cli_fail(c, "%s", why) : 0;
}

int cmd_meta_restore(struct cli *c)
{
	struct meta *snapshot;
	char why[META_WHY_MAX];
	struct meta_count n;
	int err;

	if (meta_snapshot_load(&snapshot, c->line.arg[0], why, sizeof(why)))
		return cli_fail(c, "%s", why);
	err = restore_snapshot(c, snapshot, &n);
	meta_close(snapshot);
	if (err)
		return err;
	err = print_count(c, &n, "restored from", "file", c->line.arg[0]);
	cli_note("run \"xbd meta rebuild\" to recover the changes made since the backup");
	return err;
}

static void add_volume(void *ctx, const struct meta_volume *v, const char *what)
{
	json_array_append_new(ctx,
			      json_pack("{s:s, s:s, s:I, s:I, s:I, s:s}", "name", v->name, "uuid",
					cli_uuid(&v->uuid), "size", (json_int_t)v->size, "replicas",
					(json_int_t)v->replicas, "shards", (json_int_t)v->nshards,
					"record", what));
}

static void print_volumes(const json_t *volumes)
{
	static const char *const heads[] = {"VOLUME",  "UUID",	 ">SIZE", ">REPLICAS",
					    ">SHARDS", "RECORD", NULL};
	struct out *o = out_new(heads);

	for (size_t i = 0; i < json_array_size(volumes); i++) {
		const json_t *v = json_array_get(volumes, i);

		out_cell(o, "%s", json_string_value(json_object_get(v, "name")));
		out_cell(o, "%s", json_string_value(json_object_get(v, "uuid")));
		out_cell(o, "%s",
			 cli_cell((uint64_t)json_integer_value(json_object_get(v, "size"))));
		out_cell(o, "%lld", json_integer_value(json_object_get(v, "replicas")));
		out_cell(o, "%lld", json_integer_value(json_object_get(v, "shards")));
		out_cell(o, "%s", json_string_value(json_object_get(v, "record")));
	}
	out_print(o, stdout);
}

int cmd_meta_rebuild(struct cli *c)
{
	json_t *volumes = json_array();
	const struct rebuild_request request = {
		.nodes = cmd_opt(&c->line, "nodes"),
		.names = cmd_opt(&c->line, "names"),
		.force = cmd_opt(&c->line, "force"),
		.tell = add_volume,
		.ctx = volumes,
	};
	int err = cluster_rebuild(&c->cluster, &request);

	if (c->line.json && (!err || json_array_size(volumes)))
		cli_json(json_pack("{s:O}", "volumes", volumes));
	else if (!err && !json_array_size(volumes))
		printf("the stores hold no volumes\n");
	else
		print_volumes(volumes);
	json_decref(volumes);
	return cli_result(c, err);
}
