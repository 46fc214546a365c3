/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * node drain, rebalance, volume set. Progress is one line that is rewritten on a terminal,
 * otherwise a line or a JSON object every few seconds.
 */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "base/minmax.h"
#include "cluster/balance_run.h"
#include "cluster/replicas.h"
#include "cmd/cli.h"
#include "cmd/out.h"
#include "cmd/volume_limits.h"
#include "io/clock.h"

#define PRINT_MS 5000 /* between progress lines, except on a terminal */
#define RATE_MS	 1000 /* shortest interval over which the rate is measured */
#define SMOOTH	 0.7  /* weight of the previous rate */

struct progress {
	struct cli *c;
	bool terminal;
	bool open;		    /* the terminal shows an unfinished line */
	uint64_t total, ended;	    /* estimated bytes of all steps, and of those that have ended */
	uint64_t first;		    /* the export's byte counter when this step began */
	uint64_t copied, copied_ms; /* last sample of the export's byte counter */
	uint64_t printed_ms;	    /* 0 = this step has not reported yet */
	double rate;		    /* bytes per second */
};

static volatile sig_atomic_t stopped;

static void on_signal(int signo)
{
	stopped = 1;
}

json_t *plan_json(const struct balance *b)
{
	json_t *moves = json_array();

	for (uint32_t i = 0; i < b->nsteps; i++) {
		const struct balance_step *s = &b->steps[i];

		json_array_append_new(
			moves,
			json_pack("{s:s, s:s, s:s, s:I, s:I, s:I, s:s}", "volume", s->volume->name,
				  "from", s->from ? s->from->name : "", "to",
				  s->to ? s->to->name : "", "shards", (json_int_t)s->shards, "size",
				  (json_int_t)(s->blocks * XBD_BLOCK_SIZE), "bytes",
				  (json_int_t)s->bytes, "why", balance_word(s->why)));
	}
	return json_pack("{s:o, s:I}", "moves", moves, "stuck", (json_int_t)b->stuck);
}

void print_plan(const struct balance *b)
{
	static const char *const heads[] = {"VOLUME", "FROM", "TO", ">SHARDS",
					    ">SIZE",  "WHY",  NULL};
	struct out *o = out_new(heads);
	uint64_t bytes = 0;

	for (uint32_t i = 0; i < b->nsteps; i++) {
		const struct balance_step *s = &b->steps[i];

		out_cell(o, "%s", s->volume->name);
		out_cell(o, "%s", s->from ? s->from->name : "");
		out_cell(o, "%s", s->to ? s->to->name : "");
		out_cell(o, "%u", s->shards);
		out_cell(o, "%s", cli_cell(s->blocks * XBD_BLOCK_SIZE));
		out_cell(o, "%s", balance_word(s->why));
		bytes += s->bytes;
	}
	out_print(o, stdout);
	if (b->nsteps)
		printf("about %s to copy\n", cli_size(bytes));
	else
		puts("nothing to move");
	if (b->stuck)
		printf("%u replica%s cannot be moved: no other node is eligible\n", b->stuck,
		       b->stuck == 1 ? "" : "s");
}

static void on_planned(void *ctx, const struct balance *b)
{
	struct progress *p = ctx;

	*p = (struct progress){.c = p->c, .terminal = !p->c->line.json && isatty(STDOUT_FILENO)};
	for (uint32_t i = 0; i < b->nsteps; i++)
		p->total += b->steps[i].bytes;
	if (p->c->line.cmd->id == CMD_volume_set && (p->c->line.json || !b->nsteps))
		return;
	if (p->c->line.json)
		cli_json(plan_json(b));
	else
		print_plan(b);
	fflush(stdout);
}

/* The counter starts from zero if the export restarts. */
static void measure_rate(struct progress *p, uint64_t copied, uint64_t now)
{
	uint64_t ms = now - p->copied_ms;
	double rate;

	if (p->copied_ms && copied >= p->copied && ms < RATE_MS)
		return;
	if (p->copied_ms && copied >= p->copied) {
		rate = (double)(copied - p->copied) * 1000 / (double)ms;
		p->rate = p->rate > 0 ? SMOOTH * p->rate + (1 - SMOOTH) * rate : rate;
	}
	p->copied = copied;
	p->copied_ms = now;
}

static void clear_line(struct progress *p)
{
	if (p->open)
		fputs("\r\033[K", stdout);
	p->open = false;
}

static void print_json(const struct progress *p, const char *step, uint64_t done, uint64_t seconds,
		       const char *trouble)
{
	json_t *o = json_pack("{s:s, s:I, s:I, s:I}", "step", step, "done", (json_int_t)done,
			      "total", (json_int_t)p->total, "rate", (json_int_t)p->rate);

	if (seconds)
		json_object_set_new(o, "seconds_left", json_integer((json_int_t)seconds));
	if (*trouble)
		json_object_set_new(o, "trouble", json_string(trouble));
	cli_json(json_pack("{s:o}", "progress", o));
}

static void print_line(struct progress *p, const char *step, uint64_t done,
		       unsigned long long seconds, const char *trouble)
{
	clear_line(p);
	printf("%s: %s of %s copied", step, cli_size(done), cli_size(p->total));
	if (p->rate >= 1)
		printf(", %s/s", cli_size((uint64_t)p->rate));
	if (seconds >= 5400)
		printf(", %llu h left", (seconds + 1800) / 3600);
	else if (seconds >= 90)
		printf(", %llu min left", (seconds + 30) / 60);
	else if (seconds)
		printf(", %llu s left", seconds);
	printf("%s%s%s", *trouble ? "; " : "", trouble, p->terminal ? "" : "\n");
	p->open = p->terminal;
}

static void on_progress(void *ctx, const struct balance_step *s, const struct move_progress *now)
{
	struct progress *p = ctx;
	uint64_t at = (uint64_t)clock_now_ms(), done = p->ended, seconds = 0;
	char trouble[XBD_NAME_MAX + 64] = "";

	if (!p->printed_ms || now->bytes < p->first) /* or the export has restarted */
		p->first = now->bytes;
	measure_rate(p, now->bytes, at);
	if (!p->printed_ms)
		p->printed_ms = at; /* a short step prints no progress */
	if (!p->terminal && at - p->printed_ms < PRINT_MS)
		return;
	p->printed_ms = at;
	done = min_u64(done + now->bytes - p->first, p->total);
	if (p->rate >= 1 && p->total > done)
		seconds = (uint64_t)((double)(p->total - done) / p->rate);
	if (now->trouble && s->to)
		snprintf(trouble, sizeof(trouble), "node %s %s, the move waits for it", s->to->name,
			 now->trouble);
	if (p->c->line.json && p->c->line.cmd->id == CMD_volume_set)
		return;
	if (p->c->line.json)
		print_json(p, balance_name_step(s), done, seconds, trouble);
	else
		print_line(p, balance_name_step(s), done, seconds, trouble);
	fflush(stdout);
}

static const char *name_result(enum place_reason why)
{
	return why == PLACE_REASON_REPAIR   ? "repaired"
	       : why == PLACE_REASON_ADD    ? "added"
	       : why == PLACE_REASON_DROP   ? "dropped"
	       : why == PLACE_REASON_CANCEL ? "cancelled"
					    : "moved";
}

static void on_step_ended(void *ctx, const struct balance_step *s, int err)
{
	struct progress *p = ctx;

	p->ended += err ? 0 : s->bytes;
	p->printed_ms = p->copied_ms = 0;
	clear_line(p);
	if (!err && !p->c->line.json)
		printf("%s: %s\n", balance_name_step(s), name_result(s->why));
	fflush(stdout);
}

static void on_skipped(void *ctx)
{
	cli_result(((struct progress *)ctx)->c, -EBUSY);
}

static void on_undone(void *ctx, const char *volume, uint32_t replicas)
{
	if (replicas && !((struct progress *)ctx)->c->line.json)
		printf("volume %s: cancelled the move of %u replica%s\n", volume, replicas,
		       replicas == 1 ? "" : "s");
	fflush(stdout);
}

static void maintain(void *ctx, const struct copies *copies)
{
	maintain_volume(((struct progress *)ctx)->c, copies);
}

static int run_request(struct cli *c, const char *node, const char *volume)
{
	static const struct balance_ops ops = {
		{on_progress, maintain}, on_planned, on_step_ended, on_skipped, on_undone};
	struct progress p = {.c = c};
	const struct balance_request request = {.node = node,
						.volume = volume,
						.undo = !volume && cmd_opt(&c->line, "undo"),
						.dry_run = !volume && cmd_opt(&c->line, "dry-run"),
						.limit = cmd_opt(&c->line, "limit"),
						.stop = &stopped,
						.ops = &ops,
						.ctx = &p};
	int err = cli_open(c);

	if (err)
		return err;
	sigaction(SIGINT, &(struct sigaction){.sa_handler = on_signal}, NULL);
	err = balance_run(&c->cluster, &request);
	clear_line(&p);
	if (err < 0 && err != -EINTR)
		return cli_result(c, err);
	if (err == -EINTR && volume)
		cli_note("interrupted: repeat the command to resume, or set the old number to "
			 "cancel");
	else if (err == -EINTR)
		cli_note("interrupted: copied data is kept and the old replicas remain valid; run "
			 "\"xbd %s%s%s\" to resume, or add --undo to cancel",
			 c->line.cmd->words, node ? " " : "", node ? node : "");
	return err ? CMD_FAILED : CMD_OK;
}

int cmd_node_drain(struct cli *c)
{
	return run_request(c, c->line.arg[0], NULL);
}

int cmd_rebalance(struct cli *c)
{
	return run_request(c, NULL, NULL);
}

static int await_replicas(struct cli *c, uint32_t count, uint32_t old, json_t *result)
{
	const char *volume = c->line.arg[0];

	if (run_request(c, NULL, volume))
		return CMD_FAILED;
	json_object_set_new(result, "replicas", json_integer(count));
	json_object_set_new(result, "old_replicas", json_integer(old));
	if (c->line.json)
		return 0;
	printf("volume %s: %u replica%s\n", volume, count, count == 1 ? "" : "s");
	if (count < 3 && count < old)
		cli_note("volume %s is now unavailable whenever %s is down", volume,
			 count == 1 ? "its node" : "one of its nodes");
	return 0;
}

static int set_limits(struct cli *c, json_t *result)
{
	struct rate_limits limits;
	int err = limits_set(c, &limits);

	if (err)
		return err;
	json_object_set_new(result, "limits", limits_json(&limits));
	if (!c->line.json)
		printf("volume %s: limits: %s\n", c->line.arg[0], limits_text(&limits));
	return 0;
}

int cmd_volume_set(struct cli *c)
{
	uint32_t count = (uint32_t)cmd_opt_number(&c->line, "replicas", 0), old = 0;
	json_t *result;
	int err;

	if (!count && cmd_opt(&c->line, "limit"))
		return cli_usage(c,
				 "--limit caps the copying for --replicas; to limit clients, use "
				 "--max-iops or --max-bandwidth");
	if (!count && !limits_are_given(c))
		return cli_usage(c, "specify --replicas, --max-iops, --max-bandwidth or --burst");
	err = limits_check(c);
	if (!err && count)
		err = cli_open(c)
			      ?: cli_result(c, replicas_set_count(&c->cluster, c->line.arg[0],
								  count, &old));
	if (err)
		return err;
	result = json_pack("{s:s}", "name", c->line.arg[0]);
	err = limits_are_given(c) ? set_limits(c, result) : 0;
	if (!err && count)
		err = await_replicas(c, count, old, result);
	if (!err && c->line.json)
		return cli_json(result);
	json_decref(result);
	return err;
}
