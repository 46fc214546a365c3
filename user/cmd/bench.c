/* SPDX-License-Identifier: BSD-2-Clause */
/* Measures a volume through the library: no NBD, and no other process in between. */
#include <stdlib.h>
#include <unistd.h>

#include "base/guard.h"
#include "control/query/last_user.h"
#include "control/query/service.h"
#include "control/query/take_over.h"
#include "cmd/bench.h"
#include "serve/lib/internal.h"
#include "engine/placement/placement.h"
#include "cmd/chart_file.h"

#define SECONDS	    5u
#define OPEN_MS	    100
#define BLOCK_LEAST 512u

#define SCRATCH_BUFFERS_MAX (128u << 20)

struct bench {
	struct cli *c;
	const char *name;
	struct xbd_volume *v;
	struct bench_plan plan, guests;
	unsigned nresults, seconds;
	struct bench_result *results;
	bool live; /* a line on the terminal is renewed */
};

#define GUESTS (1u << BENCH_FILL) /* beside the bits of the patterns */

/* A bit for each pattern that --rw selects; 0 = it is invalid. */
static unsigned parse_patterns(const char *rw, bool has_volume)
{
	if (!rw)
		return has_volume ? 1u << BENCH_READ : ~0u;
	if (!strcmp(rw, "guests"))
		return GUESTS;
	if (!strcmp(rw, "both"))
		return 1u << BENCH_READ | 1u << BENCH_WRITE;
	for (enum bench_pattern p = 0; p < BENCH_FILL; p++)
		if (!strcmp(rw, bench_pattern_word(p)))
			return 1u << p;
	return 0;
}

/* With --block-size or --depth, each pattern runs once. */
static void list_cases(struct bench *b, unsigned patterns)
{
	/* Heavy writes come last: a slow node may need long to resync after them. */
	static const struct bench_case typical[BENCH_CASES_MAX] = {
		{BENCH_READ, 4096, 1},	   {BENCH_READ, 4096, 32},     {BENCH_READ, 128 << 10, 8},
		{BENCH_DATABASE, 8192, 1}, {BENCH_MIXED, 4096, 32},    {BENCH_WRITE, 4096, 1},
		{BENCH_WRITE, 4096, 32},   {BENCH_WRITE, 128 << 10, 8}};
	const struct cmd_line *line = &b->c->line;

	for (unsigned i = 0; i < BENCH_CASES_MAX; i++) {
		struct bench_case c = typical[i];

		if (!(patterns >> c.pattern & 1))
			continue;
		if (cmd_opt(line, "block-size") || cmd_opt(line, "depth")) {
			c.block_size = (uint32_t)cmd_opt_size(line, "block-size", c.block_size);
			c.depth = (uint32_t)cmd_opt_number(line, "depth",
							   c.pattern == BENCH_DATABASE ? 1 : 32);
			patterns &= ~(1u << c.pattern);
		}
		b->plan.cases[b->plan.ncases++] = c;
	}
}

/* With --block-size or --depth they run only on request, and each pattern once. */
static void list_guest_cases(struct bench *b)
{
	const struct cmd_line *line = &b->c->line;
	uint32_t bytes = (uint32_t)cmd_opt_size(line, "block-size", 4096);
	uint32_t depth = (uint32_t)cmd_opt_number(line, "depth", 1);

	b->guests = (struct bench_plan){
		{{BENCH_WRITE, bytes, depth}, {BENCH_READ, bytes, depth}, {BENCH_WRITE, bytes, 4}},
		3};
	if (cmd_opt(line, "block-size") || cmd_opt(line, "depth"))
		b->guests.ncases = cmd_opt(line, "rw") ? 2 : 0;
}

static int plan_cases(struct bench *b)
{
	const struct cmd_line *line = &b->c->line;
	const char *rw = cmd_opt(line, "rw");
	unsigned patterns = parse_patterns(rw, b->name);
	uint64_t bytes = cmd_opt_size(line, "block-size", 4096);
	uint64_t size = cmd_opt_size(line, "size", SCRATCH_SIZE_MIN);

	if (!patterns)
		return cli_usage(
			b->c,
			"--rw must be read, write, both, mixed, database or guests, not \"%s\"",
			rw);
	if (bytes < BLOCK_LEAST || bytes > 32 << 20 || bytes % BLOCK_LEAST)
		return cli_usage(b->c, "--block-size must be a multiple of 512 bytes, at most 32M");
	if (b->name && (cmd_opt(line, "size") || cmd_opt(line, "replicas")))
		return cli_usage(b->c,
				 "--size and --replicas are for scratch volumes: omit VOLUME");
	if (b->name && patterns == GUESTS)
		return cli_usage(b->c, "--rw guests uses scratch volumes: omit VOLUME");
	if (!b->name && (cmd_opt(line, "force") || cmd_opt(line, "destroy-data")))
		return cli_usage(b->c, "--force and --destroy-data need a VOLUME");
	if (size < SCRATCH_SIZE_MIN || size > PLACE_SHARD_MAX)
		return cli_usage(b->c, "--size must be between 4M and 64G");
	if (b->name && patterns != 1u << BENCH_READ && !cmd_opt(line, "destroy-data"))
		return cli_error(
			b->c, -ERR_UNSAFE,
			"--rw %s overwrites the data on volume %s: add --destroy-data to confirm",
			rw, b->name);
	list_cases(b, patterns);
	if (patterns & GUESTS)
		list_guest_cases(b);
	b->seconds = (unsigned)cmd_opt_number(line, "seconds", SECONDS);
	return CMD_OK;
}

/* Opening a volume takes it from the host that uses it: nobody expects that of a measurement. */
static int check_free(struct cli *c, const char *name)
{
	AUTO(nodes) nodes = {};
	struct meta_volume v;
	int err = cluster_get_volume(&c->cluster, name, &v);

	err = err ?: service_yield(&c->cluster, name);
	if (!err && (err = take_over_query(&c->cluster, &v, OPENER_MAINTENANCE)))
		cluster_fail(&c->cluster, err,
			     "%s; --force takes the volume over and runs the benchmark",
			     c->cluster.why);
	if (!err && cmd_opt(&c->line, "destroy-data"))
		err = nodes_query(&c->cluster, &nodes)
			      ?: GUARD(BENCH_NEEDS_CLOSE,
				       last_user_query(&c->cluster, &nodes, &v, false));
	meta_volume_free(&v);
	return cli_result(c, err);
}

static int open_volume(struct bench *b)
{
	bool writes = b->plan.cases[b->plan.ncases - 1].pattern != BENCH_READ;
	struct xbd_health h = {.phase = XBD_OPENING};
	int n;

	if (cmd_opt(&b->c->line, "force"))
		b->c->conf.export.take_over = CONF_TAKE_ALWAYS;
	lib_set_conf(b->v, &b->c->conf);
	n = xbd_open(b->v, b->name, writes ? 0 : XBD_READ_ONLY);
	if (n)
		return cli_error(b->c, n, "%s", xbd_why(b->v));
	if (b->live) {
		fputs("opening the volume", stdout);
		fflush(stdout);
	}
	while (n >= 0 && !process_is_stopping() && h.phase != XBD_SERVING &&
	       h.phase != XBD_FENCED) {
		n = xbd_run(b->v, OPEN_MS);
		xbd_get_health(b->v, &h);
	}
	if (b->live)
		fputs(CLEAR_LINE, stdout);
	if (n < 0)
		return cli_error(b->c, n, "%s", xbd_why(b->v));
	if (h.phase == XBD_FENCED)
		return cli_error(b->c, -XBD_EFENCED,
				 "another host or site has taken over volume %s", b->name);
	if (h.phase != XBD_SERVING && !h.replicas_down)
		return cli_error(b->c, -ENOTCONN, "interrupted while volume %s was opening",
				 b->name);
	if (h.phase != XBD_SERVING)
		return cli_error(b->c, -ENOTCONN,
				 "volume %s was not opened: it lacks %u of %u replica%s", b->name,
				 h.replicas_down, h.replicas, PLURAL(h.replicas));
	return CMD_OK;
}

static bool show_progress(void *ctx, const struct bench_result *r)
{
	const struct bench *b = ctx;

	if (b->live) {
		printf(CLEAR_LINE "%u of %u: %s: %.0f s, %.0f per second", b->nresults + 1,
		       b->plan.ncases, CASE_TEXT(&r->of), r->seconds, bench_per_second(r));
		fflush(stdout);
	}
	return !process_is_stopping();
}

static int measure(struct bench *b)
{
	const struct bench_watch watch = {.tick = show_progress, .ctx = b};
	const struct bench_target target = {{b->v}, 1};
	struct xbd_limits limits;
	int err = 0;

	xbd_get_limits(b->v, &limits);
	if (limits.size < b->plan.cases[0].block_size)
		return cli_error(b->c, -EINVAL, "the volume is smaller than --block-size");
	for (unsigned i = 0; i < b->plan.ncases && !err && !process_is_stopping(); i++) {
		err = bench_run(&target, &b->plan.cases[i], b->seconds, &watch, &b->results[i]);
		b->nresults += !err;
	}
	if (b->live)
		fputs(CLEAR_LINE, stdout);
	return err ? cli_error(b->c, err, "%s", xbd_strerror(err)) : CMD_OK;
}

static int show(const struct bench *b, FILE *svg)
{
	struct xbd_health h;

	xbd_get_health(b->v, &h);
	if (svg)
		bench_svg(svg, FORMAT("Volume %s", b->name), b->results, b->nresults);
	if (b->c->line.json)
		return cli_pack(b->c, "{s:s, s:s, s:o}", "volume", b->name, "network_why",
				h.bpf_why, "results", bench_json(b->results, b->nresults));
	bench_print(b->results, b->nresults);
	if (h.bpf_why[0])
		printf("using plain UDP sockets instead of BPF offloads: %s\n", h.bpf_why);
	return CMD_OK;
}

static int bench_volume(struct bench *b, FILE *svg)
{
	int err;

	b->live = !b->c->line.json && isatty(STDOUT_FILENO);
	b->v = xbd_new();
	b->results = calloc(BENCH_CASES_MAX, sizeof(*b->results));
	process_catch_stop();
	err = b->v && b->results ? open_volume(b) : cli_error(b->c, -ENOMEM, "out of memory");
	err = err ?: measure(b) ?: show(b, svg);
	xbd_close(b->v);
	free(b->results);
	return err;
}

int cmd_bench(struct cli *c)
{
	struct bench b = {.c = c, .name = c->line.nargs ? c->line.arg[0] : NULL};
	struct chart_file svg;
	int err = plan_cases(&b);

	if (!err && !b.name &&
	    (uint64_t)b.plan.cases[0].block_size * b.plan.cases[0].depth > SCRATCH_BUFFERS_MAX)
		err = cli_error(c, -EINVAL,
				"each scratch volume would need more than %s of buffers: lower "
				"--block-size or --depth",
				SIZE_TEXT(SCRATCH_BUFFERS_MAX));
	if (!err && b.guests.ncases &&
	    (uint64_t)b.guests.cases[0].block_size * b.guests.cases[0].depth * BENCH_GUESTS >
		    SCRATCH_BUFFERS_MAX)
		err = cli_error(c, -EINVAL,
				"%u volumes would need more than %s of buffers: lower --block-size "
				"or --depth",
				BENCH_GUESTS, SIZE_TEXT(SCRATCH_BUFFERS_MAX));
	if (!err && b.name && !cmd_opt(&c->line, "force"))
		err = check_free(c, b.name);
	err = err ?: chart_file_begin(c, &svg);
	if (err)
		return err;
	err = b.name ? bench_volume(&b, svg.out)
		     : bench_cluster(c, &b.guests, &b.plan, b.seconds, svg.out);
	return chart_file_end(c, &svg, err);
}
