/* SPDX-License-Identifier: BSD-2-Clause */
#include <stdio.h>
#include <string.h>

#include "cluster/claim.h"
#include "cluster/move.h"
#include "cmd/cli.h"
#include "io/clock.h"

#define SAY_S	    5 /* between lines of progress, if nothing has arrived */
#define REGION_SIZE ((uint64_t)XBD_REGION_BLOCKS * XBD_BLOCK_SIZE)

static const char *plural(uint32_t n)
{
	return n == 1 ? "" : "s";
}

/* next: what remains to be done; NULL = the move is complete. */
static int print_result(const struct cli *c, const struct move *m, const char *next)
{
	if (c->line.json)
		return cli_json(json_pack("{s:s, s:s, s:s, s:I, s:b}", "name", m->v.name, "from",
					  m->from->name, "to", m->to->name, "replicas",
					  (json_int_t)m->count, "done", !next));
	if (!m->count)
		printf("volume %s: no replicas on node %s\n", m->v.name, m->from->name);
	else
		printf("volume %s: %u replica%s %s from node %s to node %s%s\n", m->v.name,
		       m->count, plural(m->count), next ? "to move" : "moved", m->from->name,
		       m->to->name, next ? next : "");
	return CMD_OK;
}

/* What was printed last of a move. */
struct progress {
	const struct move *m;
	bool silent;
	time_t said_s;
	uint32_t moved;
};

static bool print_progress(void *ctx, const struct move_progress *p)
{
	struct progress *last = ctx;
	const struct move *m = last->m;
	time_t now = clock_now_ms() / 1000;

	if (!p || last->silent ||
	    (last->said_s && last->moved == p->moved && now - last->said_s < SAY_S))
		return true;
	last->said_s = now;
	last->moved = p->moved;
	printf("%u of %u replica%s moved", p->moved, m->count, plural(m->count));
	if (p->trouble)
		printf("; node %s %s, the move waits for it", m->to->name, p->trouble);
	else if (p->regions)
		printf(", %s remaining", cli_size(p->regions * REGION_SIZE));
	putchar('\n');
	fflush(stdout);
	return true;
}

static int move_replicas(struct cli *c, const struct nodes *nodes, struct move *m)
{
	struct progress last = {.m = m, .silent = c->line.json};
	bool exported;
	int err = cli_result(c, move_begin(m, &c->cluster, nodes, c->line.arg[0], c->line.arg[1],
					   c->line.arg[2], NULL, &exported));

	if (err)
		return err;
	if (m->count && !exported)
		return print_result(
			c, m,
			"\nThe volume is not exported on this host. If another host exports it, "
			"run this\ncommand there. Otherwise the next export moves the data; run "
			"this command again\nthen to finish the move.");
	if (m->count && cmd_opt(&c->line, "no-wait"))
		return print_result(c, m,
				    "; the move has started, run this command again to finish it");
	if (m->count)
		err = cli_result(c, move_finish(m, print_progress, &last));
	return err ? err : print_result(c, m, NULL);
}

int cmd_volume_move(struct cli *c)
{
	struct nodes nodes;
	struct move m;
	int err;

	if (!strcmp(c->line.arg[1], c->line.arg[2]))
		return cli_usage(c, "node %s is both source and target", c->line.arg[1]);
	err = cli_open(c) ?: cli_result(c, claim_as_command(&c->cluster));
	if (!err)
		err = cli_load_nodes(c, &nodes, true);
	if (err)
		return err;
	err = move_replicas(c, &nodes, &m);
	move_free(&m);
	nodes_free(&nodes);
	return err;
}
