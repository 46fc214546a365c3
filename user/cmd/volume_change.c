/* SPDX-License-Identifier: BSD-2-Clause */
/* volume resize, volume standby, volume handover, volume delete, volume rename */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "volume/volume.h"
#include "cluster/book_records.h"
#include "cluster/daemons.h"
#include "cluster/delete.h"
#include "cluster/pending.h"
#include "cluster/pins.h"
#include "cluster/take_over.h"
#include "cluster/receiving.h"
#include "cluster/volume.h"
#include "cmd/map.h"
#include "cmd/unit.h"
#include "device/device.h"

/* Runs a command on the volume named by its first argument. */
static int with_volume(struct cli *c,
		       int (*fn)(struct cli *c, const struct nodes *nodes, struct meta_volume *v))
{
	struct meta_volume v;
	struct nodes nodes;
	int err = cli_open(c);

	if (err)
		return err;
	pending_settle(&c->cluster, c->line.cmd->id == CMD_volume_delete ? c->line.arg[0] : NULL);
	if (meta_volume_get(c->cluster.meta, c->line.arg[0], &v))
		return cli_fail_meta(c);
	err = cli_load_nodes(c, &nodes, true);
	if (!err) {
		err = fn(c, &nodes, &v);
		nodes_free(&nodes);
	}
	meta_volume_free(&v);
	return err;
}

static int reconnect_clients(struct cli *c, const char *volume)
{
	json_t *request = json_pack("{s:s, s:s}", "cmd", "frontend", "action", "reconnect"), *reply;
	int err = daemon_request(&c->cluster, "export", volume, request, &reply);

	if (!err)
		cli_note("closed %lld NBD connections that knew an older size",
			 daemon_number(reply, "clients"));
	json_decref(request);
	json_decref(reply);
	if (!err)
		return 0;
	return cli_fail(
		c,
		"volume %s has the new size, but no client was reconnected (%s): if another host "
		"owns the volume, repeat the command there with the absolute size",
		volume,
		err == -ENOENT || err == -ECONNREFUSED ? "this host does not own it"
						       : c->cluster.why);
}

static int resize_volume(struct cli *c, const struct nodes *nodes, struct meta_volume *v)
{
	struct volume_growth g = {cmd_opt_size(&c->line, "size", 0),
				  *cmd_opt(&c->line, "size") == '+', cmd_opt(&c->line, "thin")};
	bool reconnect = cmd_opt(&c->line, "reconnect");
	uint64_t size, old, served;

	if (g.size > INT64_MAX)
		return cli_usage(c, "--size: larger than 8 EiB");
	if (!g.size || g.size % XBD_BLOCK_SIZE)
		return cli_usage(c, "--size: must be a multiple of 4 KiB and not 0");
	/* a volume that is larger than the stream could never take the rest of it */
	if (cli_result(c, receiving_check_none(&c->cluster, v)
				  ?: volume_grow(&c->cluster, nodes, v, &g)))
		return CMD_FAILED;
	size = v->size;
	old = g.old_size;
	served = size == old && !reconnect ? 0 : volume_await_growth(&c->cluster, v);
	if (reconnect && reconnect_clients(c, v->name))
		return CMD_FAILED;
	if (served == size)
		map_grow(c);
	if (c->line.json)
		return cli_json(json_pack("{s:s, s:I, s:I, s:I}", "name", v->name, "size",
					  (json_int_t)size, "old_size", (json_int_t)old, "shards",
					  (json_int_t)v->nshards));
	if (size == old)
		printf("volume %s: size is already %s\n", v->name, cli_size(size));
	else
		printf("volume %s: %s, was %s; %s\n", v->name, cli_size(size), cli_size(old),
		       served && served < size ? "the export on this host still serves the old "
						 "size: see its log, or restart it"
					       : "clients see the new size when they connect");
	return CMD_OK;
}

int cmd_volume_resize(struct cli *c)
{
	return with_volume(c, resize_volume);
}

static int parse_hosts(struct cli *c, const char *list, struct meta_standbys *out)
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

int cmd_volume_standby(struct cli *c)
{
	const char *volume = c->line.arg[0], *list = c->line.arg[1];
	bool none = cmd_opt(&c->line, "none");
	struct meta_standbys hosts = {0};
	struct meta_volume v;

	if (list && none)
		return cli_usage(c, "specify hosts or --none, not both");
	if (list && parse_hosts(c, list, &hosts))
		return CMD_USAGE;
	if (cli_open(c))
		return CMD_FAILED;
	if (list || none) {
		if (cli_result(c, take_over_set_standbys(&c->cluster, volume, &hosts)))
			return CMD_FAILED;
	} else if (meta_volume_get(c->cluster.meta, volume, &v)) {
		return cli_fail_meta(c);
	} else {
		hosts = v.standbys;
		meta_volume_free(&v);
	}
	if (c->line.json)
		return cli_json(json_pack("{s:s, s:o}", "name", volume, "standbys",
					  cli_standbys_json(&hosts)));
	printf("volume %s: named standbys: %s\n", volume, cli_standbys(&hosts));
	return CMD_OK;
}

int cmd_volume_handover(struct cli *c)
{
	const char *volume = c->line.arg[0];

	if (cli_check_name(c, volume, "volume name") ||
	    cli_result(c, take_over_by_standby(&c->cluster, volume, VOLUME_SUMMON_MS)))
		return CMD_FAILED;
	if (c->line.json)
		return cli_json(json_pack("{s:s, s:b}", "name", volume, "serving", true));
	printf("volume %s: served by this host\n", volume);
	return CMD_OK;
}

static int check_unmapped(struct cli *c, const char *volume)
{
	struct mapped_device device;

	if (!device_list(volume, &device, 1))
		return 0;
	return cli_fail(c, "volume %s is mapped to /dev/%s: run \"xbd unmap %s\" first", volume,
			device.name, volume);
}

static int check_no_snapshots(struct cli *c, const struct nodes *nodes, const struct meta_volume *v)
{
	struct book_blocks book = {0};
	unsigned n = 0;
	int unsure;

	if (cmd_opt(&c->line, "with-snapshots"))
		return 0;
	unsure = book_read_snapshots(&c->cluster, nodes, v, &book);
	for (size_t i = 0; unsure >= 0 && i < book.n; i++)
		n += !(book.at[i].snapshot.flags & XBD_SNAPSHOT_HIDDEN);
	free(book.at);
	if (n)
		return cli_fail(c,
				"volume %s has %u snapshot%s: add --with-snapshots to delete all",
				v->name, n, n == 1 ? "" : "s");
	if (unsure)
		return cli_fail(c,
				"volume %s may have snapshots (%s): add --with-snapshots to delete "
				"it anyway",
				v->name, c->cluster.why);
	return 0;
}

static int refuse_hidden(struct cli *c, const struct meta_volume *v)
{
	const struct meta_volume *first = NULL;
	struct meta_volume *all;
	size_t n, clones = 0;

	if (meta_volume_list(c->cluster.meta, &all, &n))
		return cli_fail_meta(c);
	for (size_t i = 0; i < n; i++)
		if (uuid_equal(&all[i].origin.volume, &v->uuid) && !clones++)
			first = &all[i];
	if (first)
		cli_fail(c, "clones still need volume %s: delete or flatten %s%s", v->name,
			 first->name, clones > 1 ? " and the others in \"xbd volume list\"" : "");
	else
		cli_fail(c,
			 "volume %s is pinned by clones that the metadata does not have: run \"xbd "
			 "meta rebuild\"%s",
			 v->name,
			 cmd_opt(&c->line, "force") ? ""
						    : ", or add --force if they no longer exist");
	meta_volume_list_free(all, n);
	return CMD_FAILED;
}

static int report_hidden(struct cli *c, const struct meta_volume *v)
{
	char name[XBD_NAME_MAX + 1];
	uint64_t version;

	if (meta_is_hidden(v) &&
	    meta_volume_version(c->cluster.meta, v->name, &version) != -XBD_ENOTFOUND)
		return refuse_hidden(c, v);
	meta_hidden_name(v, name);
	unit_disable_volume(v->name, NULL);
	if (c->line.json)
		return cli_json(json_pack("{s:s, s:b, s:s*}", "name", v->name, "deleted", true,
					  "kept_as", meta_is_hidden(v) ? NULL : name));
	if (meta_is_hidden(v))
		printf("volume %s: deleted\n", v->name);
	else
		printf("volume %s: deleted; what its clones need stays as %s\n", v->name, name);
	return CMD_OK;
}

static int delete_volume(struct cli *c, const struct nodes *nodes, struct meta_volume *v)
{
	struct stepper r = cli_stepper(c, nodes);
	int err = check_unmapped(c, v->name) ?: check_no_snapshots(c, nodes, v);

	if (err)
		return err;
	err = volume_delete(&c->cluster, nodes, v, cmd_opt(&c->line, "force"));
	if (err >= 0 && (err || meta_is_clone(v)) &&
	    pins_review(&r, v, err && cmd_opt(&c->line, "force")))
		cli_note("some space is freed later: %s", c->cluster.why);
	if (err >= 0)
		pins_settle(&r);
	if (err > 0)
		return report_hidden(c, v);
	if (!err)
		unit_disable_volume(v->name, NULL);
	if (!cli_result(c, err) && c->line.json)
		return cli_json(json_pack("{s:s, s:b}", "name", v->name, "deleted", true));
	if (!err)
		printf("volume %s: deleted\n", v->name);
	else if (err != -XBD_EINUSE)
		cli_note("volume %s remains in the metadata; fix the problem and delete it again; "
			 "--force skips nodes that are down",
			 v->name);
	return err ? CMD_FAILED : CMD_OK;
}

int cmd_volume_delete(struct cli *c)
{
	return with_volume(c, delete_volume);
}

static int rename_volume(struct cli *c, const struct nodes *nodes, struct meta_volume *v)
{
	const char *name = c->line.arg[1];

	if (check_unmapped(c, v->name) || cli_result(c, volume_rename(&c->cluster, nodes, v, name)))
		return CMD_FAILED;
	unit_disable_volume(v->name, name);
	if (c->line.json)
		return cli_json(json_pack("{s:s, s:s}", "name", name, "old_name", v->name));
	printf("volume %s: renamed to %s\n", v->name, name);
	return CMD_OK;
}

int cmd_volume_rename(struct cli *c)
{
	if (cli_check_name(c, c->line.arg[1], "volume name"))
		return CMD_USAGE;
	if (!strcmp(c->line.arg[0], c->line.arg[1]))
		return cli_usage(c, "the new name is the same as the old one");
	return with_volume(c, rename_volume);
}
