/* SPDX-License-Identifier: BSD-2-Clause */
/* snapshot list, snapshot verify: they ask the stores, and need no owner */
#include <stdlib.h>
#include <time.h>

#include "base/sector.h"
#include "base/time.h"
#include "control/query/bases.h"
#include "control/query/mirrors.h"
#include "control/query/view_plan.h"
#include "control/query/read_hold.h"
#include "ops/snapshot/snapshot.h"
#include "cmd/cli.h"

/* Both the table and the JSON are filled. */
struct listing {
	struct cli *c;
	struct nodes nodes;
	struct out *table;
	json_t *json;
	json_t *claims;		  /* for list */
	struct lock_holder *hold; /* for verify */
	unsigned hidden;
	struct book_blocks book; /* of the current volume */
	struct bases bases; /* begins with the snapshots of the book, then has the live volume */
	struct meta_volumes volumes; /* loaded for the first clone */
	json_t *bases_json;
	struct xbd_book_mirror mirror; /* for list; of the current volume */
};

/* Loads the nodes, and the volume unless its name is NULL. finish_listing() follows success. */
static int begin_listing(struct listing *l, const char *name, struct meta_volume *v)
{
	struct cluster *cl = &l->c->cluster;
	int err;

	if (name && cli_check_name(l->c, name, "volume name"))
		return CMD_USAGE;
	err = cluster_open(cl, false) ?: nodes_load(cl, &l->nodes);
	if (!err && name && (err = cluster_get_volume(cl, name, v)))
		nodes_free(&l->nodes);
	l->json = err ? NULL : json_array();
	return cli_result(l->c, err);
}

static int load_volume(struct listing *l, const struct meta_volume *v, bool with_live)
{
	struct cluster *cl = &l->c->cluster;
	int unsure = book_read_snapshots(cl, &l->nodes, v, &l->book);

	if (unsure > 0)
		cli_note("recent changes may be missing: %s", cl->why);
	if (unsure >= 0 && meta_is_clone(v) && !l->volumes.at)
		unsure = cluster_list_volumes(cl, &l->volumes);
	if (unsure < 0)
		return cli_result(l->c, unsure);
	l->bases = (struct bases){cl, &l->nodes};
	FOR_EACH (b, l->book)
		(void)bases_add(&l->bases, v, b);
	if (with_live)
		(void)bases_add(&l->bases, v, NULL);
	return cli_result(l->c, bases_resolve(&l->bases, l->volumes.at ?: v,
					      l->volumes.at ? l->volumes.n : 1));
}

static void free_volume(struct listing *l)
{
	free(l->book.at);
	l->book = (struct book_blocks){0};
	bases_free(&l->bases);
}

static int finish_listing(struct listing *l, int err)
{
	json_decref(l->claims);
	lock_holder_free(l->hold);
	nodes_free(&l->nodes);
	meta_volumes_free(&l->volumes);
	if (!json_array_size(l->json) && !json_array_size(l->bases_json) && !err)
		cli_print(l->c, "no snapshots\n");
	cli_table(l->c, l->table);
	if (l->hidden && !l->c->line.json)
		cli_note("clones or rollbacks still need %u deleted snapshot%s: see --all",
			 l->hidden, PLURAL(l->hidden));
	return cli_pack(l->c, "{s:o, s:o*}", "snapshots", l->json, "bases", l->bases_json) ?: err;
}

/* Returns the holds of a snapshot, and appends them to `cell`. */
static json_t *list_holds(const struct listing *l, const struct base_link *link,
			  char cell[FORMAT_MAX])
{
	const struct xbd_book_snapshot *s = &link->record;
	const char *tags = s->flags & XBD_SNAPSHOT_HIDDEN ? "" : s->holds;
	json_t *holds = json_array(), *hold;
	char tag[XBD_NAME_MAX + 1];
	size_t i;

	while (list_next(&tags, tag, sizeof(tag)))
		PACK_ITEM(holds, "{s:s, s:s}", "kind", "user", "tag", tag);
	if (l->mirror.magic && xbd_mirror_holds(&l->mirror, &s->id))
		PACK_ITEM(holds, "{s:s}", "kind", "mirror");
	read_holds_find(l->claims, &link->v->uuid, &s->id, holds);
	json_array_foreach(holds, i, hold)
	{
		const char *detail = json_string_value(json_object_get(hold, "tag")
							       ?: json_object_get(hold, "host"));

		out_append(cell, FORMAT_MAX, ",", "%s%s%s",
			   json_string_value(json_object_get(hold, "kind")), detail ? ":" : "",
			   detail ?: "");
	}
	return holds;
}

static void list_snapshot(struct listing *l, const struct base_link *link)
{
	const struct xbd_book_snapshot *s = &link->record;
	const struct meta_volume *v = link->v;
	const struct snapshot_health h = bases_summarize(link);
	bool is_hidden = s->flags & XBD_SNAPSHOT_HIDDEN;
	time_t created = (time_t)(s->time_ns / NS_S);
	char text[32] = "", reasons[FORMAT_MAX] = "";
	json_t *holds = list_holds(l, link, reasons);
	struct tm tm;

	if (localtime_r(&created, &tm))
		(void)strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", &tm);
	OUT_ROW(l->table, FORMAT("%s@%s", v->name, s->name), text, SIZE_CELL(s->size),
		SIZE_CELL(h.held), FORMAT("%u/%u", h.replicas, v->replicas),
		FORMAT("%s%s", snapshot_state_words[h.state], is_hidden ? ",deleted" : ""),
		reasons);
	PACK_ITEM(l->json, "{s:s, s:s, s:s, s:I, s:I, s:I, s:i, s:s, s:b, s:b, s:b, s:o, s:s*}",
		  "volume", v->name, "name", s->name, "id", UUID_TEXT(&s->id), "created",
		  (json_int_t)created, "size", (json_int_t)size_without_padding(&v->uuid, s->size),
		  "held", (json_int_t)h.held, "replicas", (int)h.replicas, "state",
		  snapshot_state_words[h.state], "scheduled", book_is_scheduled(s), "round",
		  mirror_is_round(s), "deleted", is_hidden, "holds", holds, "group",
		  uuid_zero(&s->group) ? NULL : UUID_TEXT(&s->group));
}

static int list_volume(struct listing *l, const struct meta_volume *v)
{
	int err = load_volume(l, v, false) ?: cli_result(l->c, bases_find_all_lost(&l->bases));

	if (!err && l->book.n)
		(void)mirror_read(&l->c->cluster, v, &l->mirror);
	for (size_t i = 0; !err && i < l->book.n; i++)
		if (l->book.at[i].snapshot.flags & XBD_SNAPSHOT_HIDDEN &&
		    !cmd_opt(&l->c->line, "all"))
			l->hidden++;
		else
			list_snapshot(l, l->bases.at[i]);
	free_volume(l);
	return err;
}

static int list_all_volumes(struct listing *l)
{
	struct meta_volume *list;
	int err = 0;
	size_t n;

	if (cli_list_volumes(l->c, &list, &n))
		return CMD_FAILED;
	for (size_t i = 0; i < n; i++)
		err = list_volume(l, &list[i]) ?: err;
	meta_volume_list_free(list, n);
	return err;
}

int cmd_snapshot_list(struct cli *c)
{
	const char *volume = c->line.arg[0];
	struct listing l = {.c = c};
	struct meta_volume v = {0};
	int err = begin_listing(&l, volume, &v);

	if (err)
		return err;
	l.table = OUT_NEW("SNAPSHOT", "CREATED", ">SIZE", ">HELD", ">REPLICAS", "STATE", "HOLDS");
	if (claims_load(&c->cluster, &l.claims))
		cli_note("the holds of readers may be missing: %s", c->cluster.why);
	err = volume ? list_volume(&l, &v) : list_all_volumes(&l);
	meta_volume_free(&v);
	return finish_listing(&l, err);
}

/* A row counts its own blocks, but its result includes its bases. Returns the error for that. */
static int report_check(struct listing *l, const struct base_link *link,
			const struct snapshot_check *checks, bool is_base)
{
	const struct snapshot_check *own = &checks[link->index];
	enum snapshot_state state = bases_judge(link);
	const char *result = state == SNAPSHOT_COMPLETE ? "ok" : snapshot_state_words[state];
	size_t at = strcspn(link->name, "@");
	bool differs = false, is_damaged = false;

	for (const struct base_link *b = link; b; b = b->base) {
		differs |= checks[b->index].differing != 0;
		is_damaged |= checks[b->index].damaged != 0;
	}
	if (differs || is_damaged)
		result = differs ? "differs" : "damaged";
	if (own->differing || own->damaged)
		cli_note("%s: the first bad block is at byte %llu", link->name,
			 (unsigned long long)own->first_bad);
	OUT_ROW(l->table, FORMAT("%s%s", link->name, is_base ? "(base)" : ""),
		link->v ? FORMAT("%u/%u", own->replicas, link->v->replicas) : "",
		NUMBER(own->differing), NUMBER(own->damaged), result);
	PACK_ITEM(is_base ? l->bases_json : l->json, "{s:s%, s:s, s:i, s:I, s:I, s:I, s:s}",
		  "volume", link->name, at, "name", link->name + at + 1, "replicas",
		  (int)own->replicas, "compared", (json_int_t)own->blocks, "differing",
		  (json_int_t)own->differing, "damaged", (json_int_t)own->damaged, "result",
		  result);
	if (differs || is_damaged || state == SNAPSHOT_LOST || state == SNAPSHOT_DAMAGED)
		return -XBD_ECORRUPT;
	return state == SNAPSHOT_COMPLETE ? 0 : -EAGAIN;
}

/* only: NULL = all, including deleted ones that clones read, and the bases of the live volume. */
static int verify_volume(struct listing *l, const struct book_block *only)
{
	const struct base_link *named = only ? l->bases.at[only - l->book.at] : NULL;
	struct snapshot_check *checks = calloc(l->bases.n, sizeof(*checks));
	int err, verdict = -EAGAIN;
	unsigned bad = 0;

	if (!checks)
		return cli_error(l->c, -ENOMEM, "out of memory");
	err = snapshot_verify(&l->bases, named, checks);
	l->bases_json = json_array();
	for (size_t i = 0; !err && i < l->bases.n; i++) {
		bool is_base = named ? i != named->index : i >= l->book.n;
		int res =
			checks[i].is_wanted ? report_check(l, l->bases.at[i], checks, is_base) : 0;

		bad += res != 0;
		verdict = res == -XBD_ECORRUPT ? res : verdict;
	}
	free(checks);
	if (!bad)
		return cli_result(l->c, err);
	return cli_error(l->c, verdict,
			 "%u snapshot%s not intact on all replicas: see xbd-snapshot-verify(1)",
			 bad, PLURAL_OF(bad, " is", "s are"));
}

/* only: NULL = all. */
static int hold_snapshots(struct listing *l, const struct meta_volume *v,
			  const struct book_block *only)
{
	struct read_target t = {READ_VERIFY};

	if (only)
		t = (struct read_target){READ_VERIFY, only->snapshot.id, only->snapshot.name};
	return cli_result(l->c, read_hold_take(&l->c->cluster, NULL, v, &t, 1, &l->hold));
}

int cmd_snapshot_verify(struct cli *c)
{
	const struct book_block *only = NULL;
	struct listing l = {.c = c};
	char volume[XBD_NAME_MAX + 1], name[XBD_NAME_MAX + 1] = "";
	struct meta_volume v = {0};
	int found = view_plan_parse(&c->cluster, c->line.arg[0], volume, name);
	int err = found < 0 ? cli_usage(c, "%s", c->cluster.why)
			    : begin_listing(&l, found ? volume : c->line.arg[0], &v);

	if (err)
		return err;
	l.table = OUT_NEW("SNAPSHOT", ">REPLICAS", ">DIFFERING", ">DAMAGED", "RESULT");
	err = name[0] ? 0 : hold_snapshots(&l, &v, NULL);
	err = err ?: load_volume(&l, &v, !name[0]);
	if (!err && name[0] && !(only = book_find_snapshot(&l.book, name)))
		err = cli_error(c, -XBD_ENOTFOUND,
				"no snapshot %s@%s: see \"xbd snapshot list %s\"", v.name, name,
				v.name);
	if (only)
		err = hold_snapshots(&l, &v, only);
	err = err ?: verify_volume(&l, only);
	free_volume(&l);
	meta_volume_free(&v);
	return finish_listing(&l, err);
}
