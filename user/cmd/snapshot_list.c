/* SPDX-License-Identifier: BSD-2-Clause */
/* snapshot list, snapshot verify: they ask the stores, and need no owner */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/time.h"
#include "cluster/snapshot.h"
#include "cmd/cli.h"
#include "cmd/out.h"

/* Both the table and the JSON are filled. */
struct listing {
	struct cli *c;
	struct nodes nodes;
	struct out *table;
	json_t *json;
	unsigned hidden;
	struct book_blocks book; /* of the current volume */
	struct cuts cuts;
};

static int load_volume(struct listing *l, const struct meta_volume *v)
{
	struct cluster *cl = &l->c->cluster;
	int unsure = book_read_snapshots(cl, &l->nodes, v, &l->book);

	if (unsure > 0)
		cli_note("recent changes may be missing: %s", cl->why);
	return cli_result(l->c, unsure < 0 ? unsure : cuts_ask(&l->cuts, cl, &l->nodes, v));
}

static void free_volume(struct listing *l)
{
	free(l->book.at);
	l->book = (struct book_blocks){0};
	cuts_release(&l->cuts);
}

static int finish_listing(struct listing *l, int err)
{
	nodes_free(&l->nodes);
	if (l->c->line.json) {
		out_free(l->table);
		return cli_json(json_pack("{s:o}", "snapshots", l->json)) ?: err;
	}
	if (!json_array_size(l->json) && !err)
		puts("no snapshots");
	json_decref(l->json);
	out_print(l->table, stdout);
	if (l->hidden)
		cli_note("clones or rollbacks still need %u deleted snapshot%s: see --all",
			 l->hidden, l->hidden == 1 ? "" : "s");
	return err;
}

static void list_snapshot(struct listing *l, const struct xbd_book_snapshot *s)
{
	const struct meta_volume *v = l->cuts.v;
	struct snapshot_health h = cuts_judge(&l->cuts, s);
	bool is_hidden = s->flags & XBD_SNAPSHOT_HIDDEN;
	time_t created = (time_t)(s->time_ns / NS_S);
	char text[32] = "";
	struct tm tm;

	if (localtime_r(&created, &tm))
		(void)strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", &tm);
	out_cell(l->table, "%s@%s", v->name, s->name);
	out_cell(l->table, "%s", text);
	out_cell(l->table, "%s", cli_cell(s->size));
	out_cell(l->table, "%s", cli_cell(h.held));
	out_cell(l->table, "%u/%u", h.replicas, v->replicas);
	out_cell(l->table, "%s%s", snapshot_state_words[h.state], is_hidden ? ",deleted" : "");
	json_array_append_new(l->json,
			      json_pack("{s:s, s:s, s:s, s:I, s:I, s:I, s:i, s:s, s:b, s:b}",
					"volume", v->name, "name", s->name, "id", cli_uuid(&s->id),
					"created", (json_int_t)created, "size", (json_int_t)s->size,
					"held", (json_int_t)h.held, "replicas", (int)h.replicas,
					"state", snapshot_state_words[h.state], "scheduled",
					s->flags & XBD_SNAPSHOT_SCHEDULED, "deleted", is_hidden));
}

static int list_volume(struct listing *l, const struct meta_volume *v)
{
	int err = load_volume(l, v);

	for (size_t i = 0; !err && i < l->book.n; i++)
		if (l->book.at[i].snapshot.flags & XBD_SNAPSHOT_HIDDEN &&
		    !cmd_opt(&l->c->line, "all"))
			l->hidden++;
		else
			list_snapshot(l, &l->book.at[i].snapshot);
	free_volume(l);
	return err;
}

static int list_all_volumes(struct listing *l)
{
	struct meta_volume *list;
	int err = 0;
	size_t n;

	if (meta_volume_list(l->c->cluster.meta, &list, &n))
		return cli_fail_meta(l->c);
	for (size_t i = 0; i < n; i++)
		err = list_volume(l, &list[i]) ?: err;
	meta_volume_list_free(list, n);
	return err;
}

int cmd_snapshot_list(struct cli *c)
{
	static const char *const heads[] = {"SNAPSHOT",	 "CREATED", ">SIZE", ">HELD",
					    ">REPLICAS", "STATE",   NULL};
	const char *volume = c->line.arg[0];
	struct listing l = {.c = c};
	struct meta_volume v = {0};
	int err = volume ? cli_load_volume(c, volume, &l.nodes, &v)
			 : cli_load_nodes(c, &l.nodes, false);

	if (err)
		return err;
	l.table = out_new(heads);
	l.json = json_array();
	err = volume ? list_volume(&l, &v) : list_all_volumes(&l);
	meta_volume_free(&v);
	return finish_listing(&l, err);
}

/* 1 = all replicas have it and agree, 0 = not so, or an error. */
static int verify_snapshot(struct listing *l, const struct xbd_book_snapshot *s,
			   const struct xbd_book_snapshot *since)
{
	const struct meta_volume *v = l->cuts.v;
	enum snapshot_state state = cuts_judge(&l->cuts, s).state;
	struct snapshot_check check;
	int err = snapshot_verify(&l->c->cluster, &l->nodes, &l->cuts, s, since, &check);
	const char *result = check.differing		  ? "differs"
			     : check.damaged		  ? "damaged"
			     : state != SNAPSHOT_COMPLETE ? snapshot_state_words[state]
							  : "ok";

	if (err)
		return err;
	if (check.differing || check.damaged)
		cli_note("%s@%s: the first bad block is at byte %llu", v->name, s->name,
			 (unsigned long long)check.first_bad);
	out_cell(l->table, "%s@%s", v->name, s->name);
	out_cell(l->table, "%u/%u", check.replicas, v->replicas);
	out_cell(l->table, "%llu", (unsigned long long)check.differing);
	out_cell(l->table, "%llu", (unsigned long long)check.damaged);
	out_cell(l->table, "%s", result);
	json_array_append_new(l->json,
			      json_pack("{s:s, s:s, s:i, s:I, s:I, s:I, s:s}", "volume", v->name,
					"name", s->name, "replicas", (int)check.replicas,
					"compared", (json_int_t)check.blocks, "differing",
					(json_int_t)check.differing, "damaged",
					(json_int_t)check.damaged, "result", result));
	return !strcmp(result, "ok");
}

/* only: NULL = all, including deleted ones that clones read. */
static int verify_volume(struct listing *l, const struct book_block *only)
{
	const struct xbd_book_snapshot *since = NULL;
	unsigned bad = 0;

	for (const struct book_block *b = l->book.at; b < l->book.at + l->book.n; b++) {
		int is_good = !only || b == only ? verify_snapshot(l, &b->snapshot, since) : 1;

		if (is_good < 0)
			return cli_result(l->c, is_good);
		since = is_good && !only ? &b->snapshot : since;
		bad += !is_good;
	}
	if (!bad)
		return CMD_OK;
	return cli_fail(l->c,
			"%u snapshot%s not intact on all replicas: see xbd-snapshot-verify(1)", bad,
			bad == 1 ? " is" : "s are");
}

int cmd_snapshot_verify(struct cli *c)
{
	static const char *const heads[] = {"SNAPSHOT", ">REPLICAS", ">DIFFERING",
					    ">DAMAGED", "RESULT",    NULL};
	const struct book_block *only = NULL;
	struct listing l = {.c = c};
	char name[XBD_NAME_MAX + 1];
	struct meta_volume v;
	int err = cli_load_snapshot(c, true, &l.nodes, &v, name);

	if (err)
		return err;
	l.table = out_new(heads);
	l.json = json_array();
	err = load_volume(&l, &v);
	if (!err && name[0] && !(only = book_find_snapshot(&l.book, name)))
		err = cli_fail(c, "no snapshot %s@%s: see \"xbd snapshot list %s\"", v.name, name,
			       v.name);
	err = err ?: verify_volume(&l, only);
	free_volume(&l);
	meta_volume_free(&v);
	return finish_listing(&l, err);
}
