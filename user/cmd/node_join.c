/* SPDX-License-Identifier: BSD-2-Clause */
/* node join */
#include "cmd/cluster.h"
#include "cmd/host.h"
#include "ops/setup/join.h"

static json_t *node_json(const struct joined_node *n, const char *path)
{
	return json_pack("{s:s, s:s, s:s, s:s, s:b}", "name", n->seat.name, "path", path, "listen",
			 n->seat.listen, "store", UUID_TEXT(&n->seat.store), "registered",
			 n->is_registered);
}

int cmd_node_join(struct cli *c)
{
	const struct join_request r = {
		.store = {.path = c->line.arg[0],
			  .file_size = cmd_opt_size(&c->line, "size", 0),
			  .force = cmd_opt(&c->line, "force"),
			  .quick = cmd_opt(&c->line, "quick")},
		.name = cmd_opt(&c->line, "name"),
		.listen = cmd_opt(&c->line, "listen"),
		.class = cmd_opt(&c->line, "class"),
		.replaces = cmd_opt(&c->line, "replaces"),
	};
	unsigned stores = (unsigned)cmd_opt_number(&c->line, "stores", 0);
	const struct setup u = cli_setup(c);
	struct joined j;
	json_t *nodes;
	int err;

	cli_default_listen(c);
	err = cli_result(c, join_disk(&u, &r, stores, &j));
	if (err || !stores)
		return err ?: cli_json(c, node_json(j.node, r.store.path));
	nodes = json_array();
	for (unsigned i = 0; i < j.n; i++)
		json_array_append_new(nodes, node_json(&j.node[i], j.parts.path[i]));
	return cli_pack(c, "{s:s, s:o}", "path", r.store.path, "nodes", nodes);
}
