/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/node/node.h"
#include "cmd/cli.h"

static void print_names(const char *kind, const json_t *names)
{
	printf("%s%s", kind, PLURAL(json_array_size(names)));
	for (size_t i = 0; i < json_array_size(names); i++)
		printf("%s %s", i ? "," : "", json_string_value(json_array_get(names, i)));
}

static void print_result(const struct maintenance *m, bool begun)
{
	if (!m->end && json_array_size(m->stopped)) {
		print_names("node", m->nodes);
		print_names(" cannot be spared: I/O would stop on volume", m->stopped);
		putchar('\n');
	}
	if (m->ends_quorum) {
		print_names("node", m->nodes);
		print_names(" cannot be spared: etcd would lose its quorum without member",
			    m->members);
		putchar('\n');
	} else if (!m->end && !json_array_size(m->stopped)) {
		print_names("node", m->nodes);
		fputs(" can be spared: no volume stops", stdout);
		if (json_array_size(m->members))
			print_names(", and etcd keeps its quorum without member", m->members);
		putchar('\n');
	}
	if (m->dry_run || (!m->end && !begun))
		return;
	print_names("node", m->nodes);
	if (m->end)
		puts(": maintenance has ended");
	else
		printf(": in maintenance; afterwards run \"xbd node end-maintenance %s\"\n",
		       m->node);
}

static int change_maintenance(struct cli *c, struct maintenance m)
{
	bool spared, begun;
	int err;

	err = cli_open(c) ?: cli_result(c, maintenance_change(&c->cluster, &m));
	spared = !json_array_size(m.stopped) && !m.ends_quorum;
	begun = !m.end && !m.dry_run && (spared || m.force);
	if (!err && c->line.json)
		cli_pack(c, "{s:O, s:b, s:O, s:b, s:O, s:b, s:O}", "nodes", m.nodes, "spared",
			 spared, "stopped", m.stopped, "maintenance", begun, "etcd_members",
			 m.members, "ends_etcd_quorum", m.ends_quorum, "lagging", m.lagging);
	else if (!err)
		print_result(&m, begun);
	fflush(stdout);
	if (!err && m.follows_crash && !m.force)
		err = cli_error(
			c, -ERR_UNSAFE,
			"the machine may have the only copy of the last writes, because "
			"other nodes have crashed or lost power: open each of these volumes "
			"once while all nodes run, by a read or a snapshot, or use --force");
	if (!err && !spared && !m.force)
		err = cli_error(c, -ERR_UNSAFE,
				"the machine is needed: wait until \"xbd status\" shows the other "
				"%s and no "
				"other node in maintenance, or use --force",
				json_array_size(m.stopped)
					? "replicas in sync"
					: "members of etcd working (it takes three to spare one)");
	json_decref(m.nodes);
	json_decref(m.stopped);
	json_decref(m.lagging);
	json_decref(m.members);
	return err;
}

int cmd_node_maintenance(struct cli *c)
{
	return change_maintenance(c, (struct maintenance){.node = c->line.arg[0],
							  .force = cmd_opt(&c->line, "force"),
							  .dry_run = cmd_opt(&c->line, "dry-run")});
}

int cmd_node_end_maintenance(struct cli *c)
{
	return change_maintenance(c, (struct maintenance){.node = c->line.arg[0], .end = true});
}
