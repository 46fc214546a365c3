/* SPDX-License-Identifier: BSD-2-Clause */
#include <stdio.h>

#include "cluster/encryption.h"
#include "cmd/cli.h"

static int change_key(struct cli *c, const struct nodes *nodes, const struct meta_volume *v)
{
	struct cluster *cl = &c->cluster;
	const struct key_source from = encryption_key_source(cl, v);
	const struct key_source to = {cmd_opt(&c->line, "new-key") ?: "",
				      cmd_opt(&c->line, "new-key-command") ?: "", v->name, v->uuid};
	struct stepper r = cli_stepper(c, nodes);
	struct wrapping_key old, new;
	int keys = wrapping_key_load(&old, &from, cl->why, sizeof(cl->why));

	if (!keys)
		keys = wrapping_key_load(&new, &to, cl->why, sizeof(cl->why));
	if (!keys)
		keys = encryption_rekey(&r, v, &old, &new, cmd_opt(&c->line, "keep-old"));
	wrapping_key_wipe(&old);
	wrapping_key_wipe(&new);
	if (keys < 0)
		return cli_result(c, keys);
	if (c->line.json)
		return cli_json(json_pack("{s:s, s:i}", "name", v->name, "keys", keys));
	if (keys == 1)
		printf("volume %s opens only with the new key now\n", v->name);
	else
		printf("volume %s opens with the new key and %d other%s\n", v->name, keys - 1,
		       keys == 2 ? "" : "s");
	return CMD_OK;
}

int cmd_volume_rekey(struct cli *c)
{
	struct meta_volume v;
	struct nodes nodes;
	int err;

	if (!cmd_opt(&c->line, "new-key") == !cmd_opt(&c->line, "new-key-command"))
		return cli_usage(c, "give either --new-key or --new-key-command");
	err = cli_load_volume(c, c->line.arg[0], &nodes, &v);
	if (err)
		return err;
	err = v.encrypted ? change_key(c, &nodes, &v)
			  : cli_fail(c, "volume %s is not encrypted", v.name);
	meta_volume_free(&v);
	nodes_free(&nodes);
	return err;
}
