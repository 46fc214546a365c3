/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/bench.h"

#include <signal.h>
#include <unistd.h>

#define SCRATCH_SIZE (1ull << 30)

static volatile sig_atomic_t stopped;

struct progress {
	const struct bench_report *report;
	bool is_live, is_quiet; /* live: one line on a terminal is redrawn */
	char last[128];
};

static void handle_signal(int signo)
{
	stopped = 1;
}

/* The volumes are also deleted if the terminal or the reader of the output goes away. */
static void catch_signals(void)
{
	const struct sigaction stop = {.sa_handler = handle_signal, .sa_flags = SA_RESTART};
	struct sigaction hangup;

	sigaction(SIGINT, &stop, NULL);
	sigaction(SIGTERM, &stop, NULL);
	sigaction(SIGPIPE, &stop, NULL);
	if (!sigaction(SIGHUP, NULL, &hangup) && hangup.sa_handler != SIG_IGN) /* nohup */
		sigaction(SIGHUP, &stop, NULL);
}

static void clear_progress(const struct progress *p)
{
	if (p->is_live)
		fputs(CLEAR_LINE, stderr);
}

static void show_note(void *ctx, const char *text)
{
	clear_progress(ctx);
	cli_note("%s", text);
}

static bool show_progress(void *ctx, const char *stage, double seconds, uint64_t requests)
{
	struct progress *p = ctx;
	const struct cluster_bench *guests = &p->report->guests, *nodes = &p->report->nodes;
	const struct cluster_bench *b = guests->nresults < guests->ncases ? guests : nodes;
	const char *line =
		stage
			?: FORMAT("%u of %u: %s%s", guests->nresults + nodes->nresults + 1,
				  guests->ncases + nodes->ncases, CASE_TEXT(&b->cases[b->nresults]),
				  b == guests ? FORMAT(", %u volumes", BENCH_GUESTS) : "");

	if (p->is_live && !stage && seconds > 0)
		fprintf(stderr, CLEAR_LINE "%s: %.0f s, %.0f per second", line, seconds,
			(double)requests / seconds);
	else if (!p->is_quiet && strcmp(line, p->last))
		fprintf(stderr, p->is_live ? CLEAR_LINE "%s" : "%s\n", line);
	snprintf(p->last, sizeof(p->last), "%s", line);
	return !stopped;
}

static int show_report(struct cli *c, const struct bench_report *r, FILE *svg)
{
	if (svg)
		bench_report_svg(svg, r);
	if (c->line.json)
		return cli_json(c, bench_report_json(r));
	bench_report_print(r);
	return CMD_OK;
}

/* count: as in struct scratch. */
static int run_plan(struct cli *c, struct cluster_bench *b, uint32_t count, unsigned seconds,
		    struct progress *p)
{
	b->seconds = seconds;
	b->progress = show_progress;
	b->ctx = p;
	b->scratch = (struct scratch){
		.replicas = (uint32_t)cmd_opt_number(&c->line, "replicas", 0),
		.count = count,
		.size = cmd_opt_size(&c->line, "size", SCRATCH_SIZE / (count ?: 1))};
	return b->ncases && !stopped ? cluster_bench_run(&c->cluster, b) : 0;
}

int bench_cluster(struct cli *c, const struct bench_plan *guests, const struct bench_plan *nodes,
		  unsigned seconds, FILE *svg)
{
	struct bench_report r = {{guests->cases, guests->ncases}, {nodes->cases, nodes->ncases}};
	struct progress p = {.report = &r,
			     .is_live = !c->line.json && isatty(STDERR_FILENO),
			     .is_quiet = c->line.json};
	int err, status = cli_open(c);

	if (status)
		return status;
	catch_signals();
	c->cluster.note = show_note;
	c->cluster.note_ctx = &p;
	err = run_plan(c, &r.guests, BENCH_GUESTS, seconds, &p)
		      ?: run_plan(c, &r.nodes, 0, seconds, &p);
	c->cluster.note = NULL;
	c->cluster.note_ctx = NULL;
	clear_progress(&p);
	if (r.guests.nresults || r.nodes.nresults)
		status = show_report(c, &r, svg);
	else if (!err)
		status = cli_error(c, -EINTR, "stopped before the first workload");
	cluster_bench_free(&r.guests);
	cluster_bench_free(&r.nodes);
	return cli_result(c, err) ?: status;
}
