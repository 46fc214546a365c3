/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * node drain, rebalance, volume set. Progress is one line that is rewritten on a terminal,
 * otherwise a line or a JSON object every few seconds.
 */
#include <unistd.h>

#include "base/minmax.h"
#include "ops/move/balance_run.h"
#include "cmd/volume.h"
#include "sys/io/clock.h"
#include "ops/volume/change.h"
#include "ops/volume/request.h"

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

json_t *plan_json(const struct balance *b)
{
	json_t *moves = json_array();

	for (uint32_t i = 0; i < b->nsteps; i++) {
		const struct balance_step *s = &b->steps[i];

		PACK_ITEM(moves, "{s:s, s:s, s:s, s:I, s:I, s:I, s:s}", "volume", s->volume->name,
			  "from", s->from ? s->from->name : "", "to", s->to ? s->to->name : "",
			  "shards", (json_int_t)s->shards, "size", BYTES(s->blocks), "bytes",
			  (json_int_t)s->bytes, "why", balance_word(s->why));
	}
	return json_pack("{s:o, s:I}", "moves", moves, "stuck", (json_int_t)b->stuck);
}

void print_plan(const struct balance *b)
{
	struct out *o = OUT_NEW("VOLUME", "FROM", "TO", ">SHARDS", ">SIZE", "WHY");
	uint64_t bytes = 0;

	for (uint32_t i = 0; i < b->nsteps; i++) {
		const struct balance_step *s = &b->steps[i];

		OUT_ROW(o, s->volume->name, s->from ? s->from->name : "", s->to ? s->to->name : "",
			NUMBER(s->shards), SIZE_CELL(BYTES(s->blocks)), balance_word(s->why));
		bytes += s->bytes;
	}
	out_print(o);
	if (b->nsteps)
		printf("about %s to copy\n", SIZE_TEXT(bytes));
	else
		puts("nothing to move");
	if (b->stuck)
		printf("%u replica%s cannot be moved: no other node is eligible\n", b->stuck,
		       PLURAL(b->stuck));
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
		cli_json(p->c, plan_json(b));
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
	cli_pack(p->c, "{s:{s:s, s:I, s:I, s:I, s:o*, s:s*}}", "progress", "step", step, "done",
		 (json_int_t)done, "total", (json_int_t)p->total, "rate", (json_int_t)p->rate,
		 "seconds_left", seconds ? json_integer((json_int_t)seconds) : NULL, "trouble",
		 *trouble ? trouble : NULL);
}

static void print_line(struct progress *p, const char *step, uint64_t done,
		       unsigned long long seconds, const char *trouble)
{
	clear_line(p);
	printf("%s: %s of %s copied", step, SIZE_TEXT(done), SIZE_TEXT(p->total));
	if (p->rate >= 1)
		printf(", %s/s", SIZE_TEXT((uint64_t)p->rate));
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
		print_json(p, STEP_TEXT(s), done, seconds, trouble);
	else
		print_line(p, STEP_TEXT(s), done, seconds, trouble);
	fflush(stdout);
}

static const char *name_result(const struct balance_step *s)
{
	enum place_reason why = s->why;

	if (why == PLACE_REASON_WITNESS)
		return s->to ? "added as the witness" : "no longer the witness";
	return why == PLACE_REASON_REPAIR   ? "repaired"
	       : why == PLACE_REASON_ADD    ? "added"
	       : why == PLACE_REASON_DROP   ? "dropped"
	       : why == PLACE_REASON_CANCEL ? "cancelled"
					    : "moved";
}

static void on_step_ended(void *ctx, const struct balance_step *s, int err)
{
	struct progress *p = ctx;

	p->c->cluster.has_changed = true;
	p->ended += err ? 0 : s->bytes;
	p->printed_ms = p->copied_ms = 0;
	clear_line(p);
	if (!err && !p->c->line.json)
		printf("%s: %s\n", STEP_TEXT(s), name_result(s));
	fflush(stdout);
}

static void on_undone(void *ctx, const char *volume, uint32_t replicas)
{
	struct cli *c = ((struct progress *)ctx)->c;

	c->cluster.has_changed |= replicas != 0;
	if (replicas)
		cli_print(c, "volume %s: cancelled the move of %u replica%s\n", volume, replicas,
			  PLURAL(replicas));
	fflush(stdout);
}

static int run_request(struct cli *c, struct balance_request request)
{
	static const struct balance_ops ops = {on_progress, on_planned, on_step_ended, on_undone};
	const char *node = request.node, *volume = request.volume;
	struct progress p = {.c = c};
	int err;

	request.dry_run = cmd_opt(&c->line, "dry-run");
	request.limit = cmd_opt(&c->line, "limit");
	request.ops = &ops;
	request.ctx = &p;
	process_catch_stop();
	err = balance_run(&c->cluster, &request);
	clear_line(&p);
	if (err == -EINTR && volume && !cmd_opt(&c->line, "replicas"))
		cluster_fail(&c->cluster, err, "interrupted: repeat the command to resume");
	else if (err == -EINTR && volume)
		cluster_fail(&c->cluster, err,
			     "interrupted: repeat the command to resume, or set the old number to "
			     "cancel");
	else if (err == -EINTR)
		cluster_fail(
			&c->cluster, err,
			"interrupted: copied data is kept and the old replicas remain valid; run "
			"\"xbd %s%s%s\" to resume, or xbd %s%s to cancel",
			c->line.cmd->words, node ? " " : "", node ?: "",
			node ? "node undrain " : "rebalance cancel", node ?: "");
	return cli_result(c, err);
}

int cmd_node_drain(struct cli *c)
{
	return run_request(c, (struct balance_request){.node = c->line.arg[0]});
}

int cmd_node_undrain(struct cli *c)
{
	return run_request(c, (struct balance_request){.node = c->line.arg[0], .undo = true});
}

int cmd_rebalance(struct cli *c)
{
	return run_request(c, (struct balance_request){0});
}

int cmd_rebalance_cancel(struct cli *c)
{
	return run_request(c, (struct balance_request){.undo = true});
}

/* A pair does without the default witness if that cannot be added. */
static int set_witness(struct cli *c, const char *volume, char name[XBD_NAME_MAX + 1])
{
	const char *node = cmd_opt(&c->line, "witness");
	int err;

	if (node && !strcmp(node, WITNESS_DECLINED))
		return 0;
	err = witness_set(&c->cluster, volume, node, name);
	if (err && node)
		return cli_result(c, err);
	if (err)
		cli_note("volume %s gets no witness: %s", volume, c->cluster.why);
	if (!*name)
		return 0;
	if (run_request(c, (struct balance_request){.volume = volume}))
		return CMD_FAILED;
	cli_print(c, "volume %s: witness %s\n", volume, name);
	return 0;
}

/* The witness comes last, because it must be apart from the replicas that stay. */
static int await_layout(struct cli *c, const char *volume, uint32_t count, uint32_t old,
			char witness[XBD_NAME_MAX + 1])
{
	if (count && run_request(c, (struct balance_request){.volume = volume}))
		return CMD_FAILED;
	if (count)
		cli_print(c, "volume %s: %u replica%s\n", volume, count, PLURAL(count));
	if ((count == 2 || cmd_opt(&c->line, "witness")) && set_witness(c, volume, witness))
		return CMD_FAILED;
	if (count && count < 3 && count < old && !*witness && !c->line.json)
		cli_note("volume %s is now unavailable whenever %s is down", volume,
			 PLURAL_OF(count, "its node", "one of its nodes"));
	return 0;
}

static int check_witness_option(struct cli *c, uint32_t count)
{
	const char *node = cmd_opt(&c->line, "witness");

	if (node && count && count != 2)
		return cli_usage(c, "--witness: only two replicas need one");
	if (node && !count && !strcmp(node, WITNESS_DECLINED))
		return cli_usage(c, "--witness none only declines the default for --replicas 2; a "
				    "witness leaves with --replicas 3");
	return 0;
}

static int check_label(struct cli *c, const char *label)
{
	char clean[INTENT_WHY_MAX];

	if (!label || !strcmp(label, text_copy_sanitized(clean, sizeof(clean), label)))
		return 0;
	return cli_usage(c, "--label: must be one line of UTF-8, of at most %d bytes",
			 INTENT_WHY_MAX - 1);
}

static int set_label(struct cli *c, const char *volume, const char *label)
{
	if (cli_result(c, volume_set_label(&c->cluster, volume, strcmp(label, "-") ? label : "")))
		return CMD_FAILED;
	cli_print(c, "volume %s: label: %s\n", volume, label);
	return 0;
}

int cmd_volume_set(struct cli *c)
{
	uint32_t count = (uint32_t)cmd_opt_number(&c->line, "replicas", 0), old = 0;
	const char *name = c->line.arg[0], *bandwidth = cmd_opt(&c->line, "max-bandwidth");
	bool has_limits = bandwidth || cmd_opt(&c->line, "max-iops") || cmd_opt(&c->line, "burst");
	struct rate_limits l = {.iops = (uint32_t)cmd_opt_number(&c->line, "max-iops", UINT32_MAX),
				.bandwidth = cmd_opt_size(&c->line, "max-bandwidth", UINT64_MAX),
				.burst_s = (uint32_t)cmd_opt_number(&c->line, "burst", UINT32_MAX)};
	const char *label = cmd_opt(&c->line, "label"), *node = cmd_opt(&c->line, "witness");
	const char *class = cmd_opt(&c->line, "class");
	char witness[XBD_NAME_MAX + 1] = "";

	if (check_witness_option(c, count) || check_label(c, label))
		return CMD_USAGE;
	if (!count && cmd_opt(&c->line, "limit"))
		return cli_usage(c,
				 "--limit caps the copying for --replicas; to limit clients, use "
				 "--max-iops or --max-bandwidth");
	if (!count && !has_limits && !label && !node && !class)
		return cli_usage(c, "specify --replicas, --witness, --max-iops, --max-bandwidth, "
				    "--burst, --class or --label");
	if (bandwidth && l.bandwidth &&
	    (l.bandwidth < RATE_BANDWIDTH_MIN || l.bandwidth > RATE_BANDWIDTH_MAX))
		return cli_usage(c, "--max-bandwidth: must be 128K to 1T bytes per second, such as "
				    "100M, or 0 for no limit");
	/* A wrong option must be refused before another one takes effect. */
	if (has_limits && cli_result(c, volume_check_limits(&c->cluster, name, l)))
		return CMD_FAILED;
	if (node && strcmp(node, WITNESS_DECLINED) &&
	    cli_result(c, witness_check_name(&c->cluster, name, node)))
		return CMD_FAILED;
	if (class && cli_result(c, volume_set_class(&c->cluster, name, class, count)))
		return CMD_FAILED;
	if (class)
		cli_print(c, "volume %s: class %s; the manager or \"xbd rebalance\" moves it\n",
			  name, class);
	if (count && cli_result(c, replicas_set_count(&c->cluster, name, count, &old)))
		return CMD_FAILED;
	if (has_limits && cli_result(c, volume_set_limits(&c->cluster, name, &l)))
		return CMD_FAILED;
	if (has_limits)
		cli_print(c, "volume %s: limits: %s\n", name, LIMITS_TEXT(&l));
	if ((label && set_label(c, name, label)) || await_layout(c, name, count, old, witness))
		return CMD_FAILED;
	return cli_pack(c, "{s:s, s:s*, s:s*, s:o*, s:o*, s:o*}", "name", name, "class", class,
			"witness", *witness ? witness : NULL, "limits",
			has_limits ? limits_json(&l) : NULL, "replicas",
			count ? json_integer(count) : NULL, "old_replicas",
			count ? json_integer(old) : NULL);
}
