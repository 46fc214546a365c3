/* SPDX-License-Identifier: BSD-2-Clause */
/* volume resize, volume standby, volume handover, volume delete */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "volume/volume.h"
#include "cluster/take_over.h"
#include "cluster/volume.h"
#include "cmd/cli.h"
#include "device/device.h"

static int load_volume(struct cli *c, struct meta_volume *v, struct nodes *nodes)
{
	int err = cli_open(c);

	if (err)
		return err;
	if (meta_volume_get(c->cluster.meta, c->line.arg[0], v))
		return cli_fail_meta(c);
	err = cli_result(c, nodes_load(&c->cluster, nodes));
	if (err)
		meta_volume_free(v);
	return err;
}

static int resize_volume(struct cli *c, const struct nodes *nodes, struct meta_volume *v)
{
	uint64_t size = cmd_opt_size(&c->line, "size", 0), old = v->size, served;
	int err;

	if (!size || size % XBD_BLOCK_SIZE || size > INT64_MAX) {
		cli_fail(c, "--size: must be a multiple of 4 KiB and not 0");
		return CMD_USAGE;
	}
	if (size < old)
		return cli_fail(
			c,
			"volume %s is %s large and cannot be made smaller: whatever lies at "
			"its end would be lost",
			v->name, cli_size(old));
	v->thin |= cmd_opt(&c->line, "thin") != NULL;
	err = size == old ? 0 : cli_result(c, volume_grow(&c->cluster, nodes, v, size));
	if (err)
		return err;
	served = size == old ? 0 : volume_await_growth(&c->cluster, v);
	if (c->line.json)
		return cli_json(json_pack("{s:s, s:I, s:I, s:I}", "name", v->name, "size",
					  (json_int_t)size, "old_size", (json_int_t)old, "shards",
					  (json_int_t)v->nshards));
	if (size == old)
		printf("volume %s: is %s large already\n", v->name, cli_size(size));
	else
		printf("volume %s: %s, was %s; %s\n", v->name, cli_size(size), cli_size(old),
		       served && served < size ? "the export on this host still serves the old "
						 "size: see its log, or start it again"
					       : "clients see the new size when they connect");
	return CMD_OK;
}

int cmd_volume_resize(struct cli *c)
{
	struct meta_volume v;
	struct nodes nodes;
	int err = load_volume(c, &v, &nodes);

	if (err)
		return err;
	err = cli_result(c, nodes_ask(&c->cluster, &nodes));
	if (!err)
		err = resize_volume(c, &nodes, &v);
	meta_volume_free(&v);
	nodes_free(&nodes);
	return err;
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

int cmd_volume_delete(struct cli *c)
{
	bool force = cmd_opt(&c->line, "force");
	struct nbd_device device;
	struct meta_volume v;
	struct nodes nodes;
	int err = load_volume(c, &v, &nodes);

	if (err)
		return err;
	if (nbd_device_list(NBD_DEVICES, v.name, &device, 1)) {
		err = cli_fail(c,
			       "volume %s is the block device /dev/nbd%u: call xbd unmap %s first",
			       v.name, device.index, v.name);
		meta_volume_free(&v);
		nodes_free(&nodes);
		return err;
	}
	err = volume_delete(&c->cluster, &nodes, &v, force);
	cli_result(c, err);
	if (!err && c->line.json)
		cli_json(json_pack("{s:s, s:b}", "name", v.name, "deleted", true));
	else if (!err)
		printf("volume %s: deleted\n", v.name);
	else if (err != -XBD_EINUSE)
		cli_note("volume %s stays in the metadata; delete it again when this is solved",
			 v.name);
	meta_volume_free(&v);
	nodes_free(&nodes);
	return err ? CMD_FAILED : CMD_OK;
}
