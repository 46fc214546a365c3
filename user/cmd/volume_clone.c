/* SPDX-License-Identifier: BSD-2-Clause */
/* volume clone, volume flatten, snapshot rollback */
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "cluster/ancestry.h"
#include "cluster/clone.h"
#include "cluster/owner.h"
#include "cluster/pending.h"
#include "cluster/pins.h"
#include "cmd/volume_create.h"

static int parse_snapshot(struct cli *c, char volume[XBD_NAME_MAX + 1], char name[XBD_NAME_MAX + 1])
{
	int found = view_plan_parse(&c->cluster, c->line.arg[0], volume, name);

	if (found < 0)
		return cli_usage(c, "%s", c->cluster.why);
	return found ? 0
		     : cli_usage(c, "name a snapshot as VOLUME@NAME; see \"xbd snapshot list %s\"",
				 c->line.arg[0]);
}

/* The replica count, the mode and the witness depend on each other: all are inherited, or none. */
static int read_clone_options(struct cli *c, const struct view_plan *source, struct meta_volume *v)
{
	struct meta_volume like = source->v;
	int err;

	like.size = source->record.snapshot.size;
	err = create_read_options(c, v, c->line.arg[1], &like);
	if (!err && v->size < like.size)
		return cli_usage(c, "--size: must be at least that of the snapshot, %s",
				 cli_size(like.size));
	if (cmd_opt(&c->line, "replicas") || cmd_opt(&c->line, "mode") ||
	    cmd_opt(&c->line, "witness") || cmd_opt(&c->line, "min-copies"))
		return err;
	v->mode = like.mode;
	v->min_copies = like.min_copies;
	v->witness = like.witness;
	return err;
}

/* Asked first, so that nothing is pinned in vain. An unfinished clone gives way. */
static int check_name_is_free(struct cli *c, struct stepper *r, const char *name)
{
	struct meta_volume old;
	uint64_t version;
	int err = meta_volume_get(c->cluster.meta, name, &old);

	if (!err) {
		if (meta_is_clone(&old) && pins_review(r, &old, false))
			cli_note("%s", c->cluster.why);
		meta_volume_free(&old);
		err = meta_volume_version(c->cluster.meta, name, &version);
	}
	if (err == -XBD_ENOTFOUND)
		return 0;
	return err ? cli_fail_meta(c) : cli_fail(c, "volume %s already exists", name);
}

static int print_clone(struct cli *c, const struct meta_volume *v, const struct meta_volume *parent)
{
	if (parent->replicas < v->replicas)
		cli_note("until it is flattened, volume %s depends on volume %s, which has only %u "
			 "replica%s",
			 v->name, parent->name, parent->replicas, parent->replicas == 1 ? "" : "s");
	if (c->line.json)
		return cli_json(json_pack("{s:s, s:s, s:I, s:I, s:I, s:{s:s, s:s, s:s}}", "name",
					  v->name, "uuid", cli_uuid(&v->uuid), "size",
					  (json_int_t)v->size, "replicas", (json_int_t)v->replicas,
					  "shards", (json_int_t)v->nshards, "origin", "volume",
					  parent->name, "uuid", cli_uuid(&parent->uuid), "snapshot",
					  v->origin.snapshot));
	printf("volume %s: %s, clone of %s, %u replica%s, UUID %s\n", v->name, cli_size(v->size),
	       c->line.arg[0], v->replicas, v->replicas == 1 ? "" : "s", cli_uuid(&v->uuid));
	if (v->encrypted)
		cli_note("volume %s opens with the current keys of volume %s: install one for it",
			 v->name, parent->name);
	return CMD_OK;
}

static void explain_nodes(const struct nodes *nodes, const struct meta_volume *v)
{
	uint32_t working = 0;

	for (size_t i = 0; i < nodes->n; i++)
		working += !nodes->node[i].witness && !nodes->node[i].drained &&
			   node_works(&nodes->live[i]);
	if (working && working < v->replicas)
		cli_note("each replica of a new volume needs a working node: use --replicas %u "
			 "now, and \"xbd volume set %s --replicas %u\" later",
			 working, v->name, v->replicas);
}

static int check_parent(struct cli *c, const char *name)
{
	struct meta_volume v;
	int err;

	if (meta_volume_get(c->cluster.meta, name, &v))
		return cli_fail_meta(c);
	err = cli_result(c, ancestry_check_visible(&c->cluster, &v));
	meta_volume_free(&v);
	return err;
}

static int make_clone(struct cli *c, const struct view_plan *source, struct meta_volume *v)
{
	struct nodes nodes = {0};
	struct stepper r = cli_stepper(c, &nodes);
	int err = create_load_nodes(c, v, &nodes);

	if (err)
		return err;
	pending_settle(&c->cluster, NULL);
	err = check_name_is_free(c, &r, v->name)
		      ?: cli_result(c, clone_create(&r, source, v, cmd_opt(&c->line, "nodes")));
	if (err)
		explain_nodes(&nodes, v);
	nodes_free(&nodes);
	return err ?: print_clone(c, v, &source->v);
}

int cmd_volume_clone(struct cli *c)
{
	char volume[XBD_NAME_MAX + 1], name[XBD_NAME_MAX + 1];
	struct view_plan *source = NULL;
	struct meta_volume v = {0};
	int err = parse_snapshot(c, volume, name);

	if (!err)
		err = cli_check_name(c, c->line.arg[1], "volume name") ?: cli_open(c);
	if (!err)
		err = check_parent(c, volume);
	if (!err)
		err = cli_result(c, view_plan_load(&c->cluster, volume, name, false, &source));
	if (!err && source)
		err = read_clone_options(c, source, &v) ?: make_clone(c, source, &v);
	if (!err && cmd_opt(&c->line, "export"))
		err = create_export(c, v.name);
	meta_volume_free(&v);
	view_plan_free(source);
	return err;
}

static int flatten_volume(struct cli *c, const struct nodes *nodes, const struct meta_volume *v)
{
	struct stepper r = cli_stepper(c, nodes);
	struct cluster *cl = &c->cluster;
	struct ancestry before, after = {0};
	int err = ancestry_read(cl, nodes, v, &before);

	if (!err && before.has_base)
		err = ancestry_note(cl, v) ?: pins_flatten(&r, v);
	if (err)
		return cli_result(c, err);
	if ((before.has_base || meta_is_clone(v)) &&
	    (pins_review(&r, v, false) || ancestry_read(cl, nodes, v, &after)))
		cli_note("the parent's snapshot is released later: %s", cl->why);
	if (c->line.json)
		return cli_json(json_pack("{s:s, s:b, s:b}", "name", v->name, "flattened",
					  before.has_base, "snapshots_need_parent",
					  after.origin.magic != 0));
	printf("volume %s: %s%s\n", v->name, before.has_base ? "flattened" : "nothing to flatten",
	       after.origin.magic ? "; its earlier snapshots still need the parent" : "");
	return CMD_OK;
}

int cmd_volume_flatten(struct cli *c)
{
	struct meta_volume v;
	struct nodes nodes;
	int err = cli_load_volume(c, c->line.arg[0], &nodes, &v);

	if (err)
		return err;
	err = cli_result(c, nodes_ask(&c->cluster, &nodes)) ?: flatten_volume(c, &nodes, &v);
	meta_volume_free(&v);
	nodes_free(&nodes);
	return err;
}

static int roll_back(struct cli *c, const struct nodes *nodes, const struct meta_volume *v,
		     const char *name)
{
	struct stepper r = cli_stepper(c, nodes);
	int err = v->has_book
			  ? owner_change(&r, v, "rollback", json_pack("{s:s}", "name", name), NULL)
			  : -XBD_ENOTFOUND;

	if (err == -XBD_ENOTFOUND)
		return cli_fail(c, "no snapshot %s@%s; see \"xbd snapshot list %s\"", v->name, name,
				v->name);
	if (err)
		return cli_result(c, err);
	(void)ancestry_note(&c->cluster,
			    v); /* the manager finishes flattening if nobody opens it */
	if (c->line.json)
		return cli_json(json_pack("{s:s, s:s, s:b}", "volume", v->name, "name", name,
					  "rolled_back", true));
	printf("volume %s: rolled back to snapshot %s\n", v->name, name);
	return CMD_OK;
}

int cmd_snapshot_rollback(struct cli *c)
{
	char name[XBD_NAME_MAX + 1];
	struct meta_volume v;
	struct nodes nodes;
	int err = cli_load_snapshot(c, false, &nodes, &v, name);

	if (err)
		return err;
	err = roll_back(c, &nodes, &v, name);
	meta_volume_free(&v);
	nodes_free(&nodes);
	return err;
}
