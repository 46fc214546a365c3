/* SPDX-License-Identifier: BSD-2-Clause */
/* volume resize, volume delete */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "cluster/volume.h"
#include "cmd/cli.h"
#include "frontend/nbd/device.h"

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
