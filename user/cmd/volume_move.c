/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/move/step.h"
#include "cmd/cli.h"
#include "sys/io/clock.h"

#define SAY_S	    5 /* between lines of progress, if nothing has arrived */
#define REGION_SIZE ((uint64_t)XBD_REGION_BLOCKS * XBD_BLOCK_SIZE)

/* next: what remains to be done; NULL = the move is complete. */
static int print_result(struct cli *c, uint32_t count, const char *next)
{
	const char *name = c->line.arg[0], *from = c->line.arg[1], *to = c->line.arg[2];

	if (!count)
		cli_print(c, "volume %s: no replicas on node %s\n", name, from);
	else
		cli_print(c, "volume %s: %u replica%s %s from node %s to node %s%s\n", name, count,
			  PLURAL(count), next ? "to move" : "moved", from, to, next ? next : "");
	return cli_pack(c, "{s:s, s:s, s:s, s:I, s:b}", "name", name, "from", from, "to", to,
			"replicas", (json_int_t)count, "done", !next);
}

/* What was printed last of a move. */
struct progress {
	struct stepper r;
	int64_t said_s;
	uint32_t moved;
};

static void print_progress(void *ctx, const struct balance_step *s, const struct move_progress *p)
{
	struct progress *last = ctx;
	int64_t now = clock_now_ms() / 1000;

	if (last->said_s && last->moved == p->moved && now - last->said_s < SAY_S)
		return;
	last->said_s = now;
	last->moved = p->moved;
	printf("%u of %u replica%s moved", p->moved, last->r.count, PLURAL(last->r.count));
	if (p->trouble)
		printf("; node %s %s, the move waits for it", s->to->name, p->trouble);
	else if (p->regions)
		printf(", %s remaining", SIZE_TEXT(p->regions * REGION_SIZE));
	putchar('\n');
	fflush(stdout);
}

int cmd_volume_move(struct cli *c)
{
	struct progress p = {{&c->cluster, c->line.json ? NULL : print_progress, &p}};
	bool waits = !cmd_opt(&c->line, "no-wait");
	const char *next = NULL;
	int res;

	if (!strcmp(c->line.arg[1], c->line.arg[2]))
		return cli_usage(c, "node %s is both source and target", c->line.arg[1]);
	process_catch_stop(); /* the metadata must get what the owner has accepted */
	res = volume_move(&p.r, c->line.arg[0], c->line.arg[1], c->line.arg[2], waits);
	if (res > 0)
		next = "; the move is recorded: the next export or the manager moves the data, or "
		       "this command without --no-wait";
	else if (p.r.count && !waits)
		next = "; the move has started, run this command again to finish it";
	return res < 0 ? cli_result(c, res) : print_result(c, p.r.count, next);
}
