/* SPDX-License-Identifier: BSD-2-Clause */
/* volume create, volume clone, volume flatten, volume discard-lost, snapshot rollback */
#include "cmd/volume.h"

#include <stdckdint.h>

#include "base/sector.h"
#include "cmd/cluster.h"
#include "cmd/unit.h"
#include "control/query/service.h"
#include "control/query/view_plan.h"
#include "ops/node/node.h"
#include "ops/snapshot/rollback.h"
#include "ops/volume/change.h"
#include "ops/volume/clone.h"
#include "ops/volume/encryption.h"
#include "engine/placement/placement.h"

#define BARE_SIZE_MIN (1u << 20) /* other programs take a bare number as MiB */

int create_check_size(struct cli *c)
{
	uint64_t size = cmd_opt_size(&c->line, "size", XBD_BLOCK_SIZE);
	const char *text = cmd_opt(&c->line, "size");

	if (ckd_add(&(int64_t){0}, size, XBD_BLOCK_SIZE - 1))
		return cli_usage(c, "--size: larger than 8 EiB");
	if (!size || size % SECTOR_SMALL)
		return cli_usage(
			c,
			"--size: must be a multiple of 4 KiB, or at least of 512 bytes, and not 0");
	/* Programs, such as the Proxmox VE plugin, do mean bytes. */
	if (c->line.cmd->id == CMD_volume_create && !c->line.json && text && size < BARE_SIZE_MIN &&
	    !text[strspn(text, "0123456789")])
		return cli_usage(c,
				 "--size: add a unit, such as %sM or %sG, or %sB for so few bytes",
				 text, text, text);
	return 0;
}

/* A refusal that can be foreseen registers none. Notes come from the real run. */
static int register_nodes(struct cluster *cl, const struct volume_request *r,
			  const struct meta_volume *v, bool *has_new)
{
	typeof(cl->note) note = cl->note;
	AUTO(nodes) nodes = {0};
	int err;

	cl->note = NULL;
	err = node_preview_listed(cl, r->nodes, &nodes, has_new);
	if (!err && *has_new && !v->version)
		err = volume_check_create(cl, r, v, &nodes);
	cl->note = note;
	return err ?: node_add_listed(cl, r->nodes, false);
}

int create_read_request(struct cli *c, const char *name, struct volume_request *r)
{
	const struct cmd_line *line = &c->line;
	bool names_key = cmd_opt(line, "volume-key") || cmd_opt(line, "volume-key-command");
	const char *unit_option = cmd_opt(line, "export")     ? "export"
				  : cmd_opt(line, "standbys") ? "standbys"
							      : NULL;

	*r = (struct volume_request){
		.name = name,
		.size = cmd_opt_size(line, "size", 0),
		.shard_size = cmd_opt_size(line, "shard-size", 0),
		.replicas = (uint32_t)cmd_opt_number(line, "replicas", 0),
		.min_copies = (uint32_t)cmd_opt_number(line, "min-copies", 0),
		.mode = cmd_opt(line, "mode"),
		.nodes = cmd_opt(line, "nodes"),
		.class = cmd_opt(line, "class"),
		.witness = cmd_opt(line, "witness"),
		.thin = cmd_opt(line, "thin"),
		.reserves = cmd_opt(line, "reserve"),
		.encrypted = cmd_opt(line, "encrypt"),
		.may_exist = unit_option || cmd_opt(line, "if-missing"),
		.may_have_data = cmd_opt(line, "if-missing"),
		.keeps_owner = cmd_opt(line, "keep-owner"),
	};
	if (cli_check_name(c, name, "volume name") || create_check_size(c))
		return CMD_USAGE;
	if (names_key && !r->encrypted)
		return cli_usage(c, "a key needs --encrypt");
	if (names_key && unit_option)
		return cli_usage(
			c,
			"--%s: the unit would not find this key; put it into "
			"/etc/xbd/volume-keys/, or set export.volume_key_command in xbd.conf",
			unit_option);
	if (cmd_opt(line, "shard-size") &&
	    (!r->shard_size || r->shard_size % PLACE_SHARD_UNIT || r->shard_size > PLACE_SHARD_MAX))
		return cli_usage(c, "--shard-size: must be a multiple of 128M, at most 64G");
	if (cli_read_sector_size(c, &r->sector_size))
		return CMD_USAGE;
	r->register_nodes = r->nodes ? register_nodes : NULL;
	return 0;
}

/* parent: NULL unless it is a clone. */
static int print_volume(struct cli *c, const struct meta_volume *v, const char *parent)
{
	json_t *origin = NULL;

	if (c->line.json && parent)
		origin = json_pack("{s:s, s:s, s:s}", "volume", parent, "uuid",
				   UUID_TEXT(&v->origin.volume), "snapshot", v->origin.snapshot);
	if (c->line.json)
		return cli_pack(c, "{s:s, s:s, s:I, s:I, s:I, s:s*, s:o*}", "name", v->name, "uuid",
				UUID_TEXT(&v->uuid), "size",
				(json_int_t)size_without_padding(&v->uuid, v->size), "replicas",
				(json_int_t)v->replicas, "shards", (json_int_t)v->nshards,
				"witness", v->witness.node[0] ? v->witness.node : NULL, "origin",
				origin);
	printf("volume %s: %s, ", v->name, SIZE_TEXT(v->size));
	if (parent)
		printf("clone of %s, ", c->line.arg[0]);
	printf("%u replica%s, ", v->replicas, PLURAL(v->replicas));
	if (v->witness.node[0])
		printf("witness %s, ", v->witness.node);
	if (!parent)
		printf("%u shard%s, ", v->nshards, PLURAL(v->nshards));
	printf("UUID %s\n", UUID_TEXT(&v->uuid));
	return CMD_OK;
}

static int fail_creation(struct cli *c, int err)
{
	return err == -EDOM ? cli_usage(c, "%s", c->cluster.why) : cli_result(c, err);
}

static int finish_creation(struct cli *c, int res, const struct meta_volume *v, const char *parent)
{
	if (res < 0)
		return fail_creation(c, res);
	if ((!res || c->line.json) && print_volume(c, v, parent))
		return CMD_FAILED;
	if (parent && v->encrypted && volume_keep_key(&c->cluster, v->name))
		cli_note("volume %s opens with the current keys of volume %s; on this host, %s",
			 v->name, parent, c->cluster.why);
	if (cmd_opt(&c->line, "export")) {
		if (cli_result(c, unit_start(&c->cluster, "start", "xbd-export", v->name)))
			return CMD_FAILED;
		unit_start_optional(&c->cluster, "xbd-manager");
	} else if (!service_offers(&c->cluster, v->name)) {
		return CMD_OK;
	}
	cli_print(c, "volume %s is served at nbd+unix:///%s?socket=%s/%s.nbd\n", v->name, v->name,
		  c->conf.run_dir, v->name);
	return CMD_OK;
}

int standbys_parse(struct cli *c, const char *list, struct meta_standbys *out)
{
	char name[2 * XBD_NAME_MAX];

	for (bool more = true; more; list += strcspn(list, ",") + 1) {
		size_t len = strcspn(list, ",");

		more = list[len];
		snprintf(name, sizeof(name), "%.*s", (int)len, list);
		if (cli_check_name(c, name, "host name"))
			return CMD_USAGE;
		if (meta_standby_find(out, name) >= 0)
			return cli_usage(c, "host %s is listed twice", name);
		if (out->n == META_STANDBYS_MAX)
			return cli_usage(c,
					 "at most %u hosts can be listed; other hosts can still "
					 "run a standby",
					 META_STANDBYS_MAX);
		memcpy(out->host[out->n++], name, strlen(name) + 1);
	}
	return 0;
}

static int create_with_standbys(struct cli *c, struct volume_request r, const char *list)
{
	const char *name = r.name;
	struct meta_standbys hosts = {0};
	struct meta_volume v;
	AUTO(site) s = {0};
	bool has_all;
	int err, res;

	if (cmd_opt(&c->line, "export"))
		return cli_usage(c, "give --export or --standbys, not both");
	err = standbys_parse(c, list, &hosts) ?: cli_open_site(c, &s)
	 ?: cli_site_result(c, &s, members_check_hosts(&s, &hosts, &has_all));
	if (err)
		return err;
	r.standbys = &hosts;
	res = volume_create(&c->cluster, &r, &v);
	if (res < 0)
		return fail_creation(c, res);
	if (!res && !c->line.json)
		(void)print_volume(c, &v, NULL);
	err = cli_result(c, volume_set_standbys(&c->cluster, name, &hosts, &v.standbys))
		      ?: cli_site_result(c, &s, members_start_standbys(&s, name, has_all));
	if (err)
		return err;
	cli_print(c, "volume %s is served on %s at nbd+unix:///%s?socket=%s/%s.nbd\n", name,
		  STANDBYS_TEXT(&hosts), name, c->conf.run_dir, name);
	return c->line.json ? print_volume(c, &v, NULL) : CMD_OK;
}

int cmd_volume_create(struct cli *c)
{
	const char *standbys = cmd_opt(&c->line, "standbys");
	struct volume_request r;
	struct meta_volume v;
	int err = create_read_request(c, c->line.arg[0], &r);

	if (err || standbys)
		return err ?: create_with_standbys(c, r, standbys);
	return finish_creation(c, volume_create(&c->cluster, &r, &v), &v, NULL);
}

static int parse_snapshot(struct cli *c, char volume[XBD_NAME_MAX + 1], char name[XBD_NAME_MAX + 1])
{
	int found = view_plan_parse(&c->cluster, c->line.arg[0], volume, name);

	if (found < 0)
		return cli_usage(c, "%s", c->cluster.why);
	return found ? 0
		     : cli_usage(c, "name a snapshot as VOLUME@NAME; see \"xbd snapshot list %s\"",
				 c->line.arg[0]);
}

int cmd_volume_clone(struct cli *c)
{
	char parent[XBD_NAME_MAX + 1], snapshot[XBD_NAME_MAX + 1];
	struct volume_request r;
	struct meta_volume v;
	int err = parse_snapshot(c, parent, snapshot) ?: create_read_request(c, c->line.arg[1], &r);

	return err
		       ?: finish_creation(c, volume_clone(&c->cluster, parent, snapshot, &r, &v),
					  &v, parent);
}

int cmd_volume_flatten(struct cli *c)
{
	const char *name = c->line.arg[0];
	bool needs_parent;
	int res;

	if (cli_check_name(c, name, "volume name"))
		return CMD_USAGE;
	res = volume_flatten(&c->cluster, name, cmd_opt(&c->line, "lost-as-zeroes"), &needs_parent);
	if (res < 0)
		return cli_result(c, res);
	c->cluster.has_changed |= res;
	cli_print(c, "volume %s: %s%s\n", name, res ? "flattened" : "nothing to flatten",
		  needs_parent ? "; its earlier snapshots still need the parent" : "");
	return cli_pack(c, "{s:s, s:b, s:b}", "name", name, "flattened", res,
			"snapshots_need_parent", needs_parent);
}

int cmd_volume_discard_lost(struct cli *c)
{
	const char *name = c->line.arg[0];
	int err;

	if (cli_check_name(c, name, "volume name"))
		return CMD_USAGE;
	err = volume_discard_lost(&c->cluster, name);
	if (err)
		return cli_result(c, err);
	cli_print(c, "volume %s: no lost records are left\n", name);
	return cli_pack(c, "{s:s}", "name", name);
}

int cmd_snapshot_rollback(struct cli *c)
{
	char volume[XBD_NAME_MAX + 1], name[XBD_NAME_MAX + 1];
	struct rollback r = {name, cmd_opt(&c->line, "force"), cmd_opt(&c->line, "no-undo")};

	if (parse_snapshot(c, volume, name))
		return CMD_USAGE;
	if (cli_result(c, volume_roll_back(&c->cluster, volume, &r)))
		return CMD_FAILED;
	cli_print(c, "volume %s: rolled back to snapshot %s\n", volume, name);
	if (*r.undo)
		cli_print(c, UNDO_ADVICE, volume, r.undo);
	return cli_pack(c, "{s:s, s:s, s:b, s:s*}", "volume", volume, "name", name, "rolled_back",
			true, "undo", *r.undo ? r.undo : NULL);
}
