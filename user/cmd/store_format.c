/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/host.h"
#include "ops/setup/format.h"

int cmd_store_format(struct cli *c)
{
	const struct store_request r = {
		.path = c->line.arg[0],
		.file_size = cmd_opt_size(&c->line, "size", 0),
		.journal_bytes = cmd_opt_size(&c->line, "journal", 0),
		.shards_max = (uint32_t)cmd_opt_number(&c->line, "shards-max", 0),
		.force = cmd_opt(&c->line, "force"),
		.quick = cmd_opt(&c->line, "quick"),
	};
	const struct setup u = cli_setup(c);
	struct formatted f;
	int err = cli_result(c, format_store(u.cl, &r, &f));

	if (err)
		return err;
	if (!c->line.json)
		format_describe(&u, r.path, &f);
	return cli_pack(c, "{s:s, s:s, s:s, s:I, s:I}", "path", r.path, "store",
			UUID_TEXT(&f.store), "cluster", UUID_TEXT(&c->conf.cluster), "bytes",
			(json_int_t)f.size, "mem_bytes", (json_int_t)f.memory);
}
