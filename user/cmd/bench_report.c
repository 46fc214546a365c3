/* SPDX-License-Identifier: BSD-2-Clause */
/* The results of a cluster's benchmark, as tables, as JSON and as a chart. */
#include "cmd/bench.h"
#include "observe/trace/chart.h"

#define WORKLOAD(b, i) CASE_TEXT(&(b)->results[i].of)
#define MIB	       (1 << 20)
#define ROW_H	       22
#define BAR_X	       200
#define BAR_W	       130
#define COLUMN_W       250

static const struct {
	const char *word, *text;
} kinds[] = {
#define X(name, word, text) {word, text},
	LIMIT_KINDS(X)
#undef X
};

struct line {
	char text[256];
};

static struct line __attribute__((format(printf, 1, 2))) format_line(const char *fmt, ...)
{
	struct line l;
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(l.text, sizeof(l.text), fmt, ap);
	va_end(ap);
	return l;
}

static const char *limit_node_name(const struct cluster_bench *b, size_t i)
{
	return limit_has_node(&b->limits[i]) ? b->scratch.nodes.node[b->limits[i].node].name : NULL;
}

static struct line name_limit(const struct cluster_bench *b, size_t i)
{
	return format_line("%s%s", kinds[b->limits[i].kind].text, limit_node_name(b, i) ?: "");
}

static struct line describe_host(const struct limit_evidence *e)
{
	return format_line("CPUs %.0f%% busy; the busiest thread ran %.0f%% of the time and waited "
			   "%.0f%% for a CPU",
			   100 * e->host_busy, 100 * e->cpu.run, 100 * e->cpu.wait);
}

static struct line explain_limit(const struct cluster_bench *b, size_t i)
{
	const struct limit_evidence *e = &b->evidence[i];
	const struct limit_node *n = &e->nodes[b->limits[i].node];

	switch (b->limits[i].kind) {
	case LIMIT_DISK:
		return format_line("%.0f%% busy, %s per request", 100 * n->disk_busy,
				   TIME_TEXT(n->disk_ns));
	case LIMIT_LINK:
		return format_line("packets queue for %s, congested %.0f%% of the time",
				   TIME_TEXT(n->queue_ns), 100 * n->congested);
	case LIMIT_NODE_CPU:
		return format_line("the daemon ran %.0f%% of the time and waited %.0f%% for a CPU",
				   100 * n->cpu.run, 100 * n->cpu.wait);
	case LIMIT_HOST_LINK:
		return format_line("packets to or from most nodes are queued or dropped, here or "
				   "in the network that they share");
	case LIMIT_HOST_CPU:
		return describe_host(e);
	case LIMIT_NONE:
		break;
	}
	for (size_t k = 0; k < e->nnodes; k++)
		if (!b->scratch.use[k].skipped && !e->nodes[k].has_load)
			return format_line("nothing that was measured is saturated, but the load "
					   "of node %s is unknown",
					   b->scratch.nodes.node[k].name);
	return format_line("nothing is saturated; a higher --depth may reach a limit");
}

static struct line describe_volumes(const struct cluster_bench *b)
{
	const struct scratch *s = &b->scratch;

	return format_line(
		"%u scratch volume%s%s with %u replica%s and %s of data; the depth is per volume",
		s->nvolumes, PLURAL(s->nvolumes), s->count ? " in one worker," : "", s->replicas,
		PLURAL(s->replicas), SIZE_TEXT(b->data_bytes));
}

static void add_row(struct out *o, const char *title, const struct bench_result *r,
		    const char *limit)
{
	OUT_ROW(o, title, FORMAT("%.0f", bench_per_second(r)),
		FORMAT("%.1f", bench_mib_per_second(r)), TIME_TEXT(trace_hist_mean(&r->hist)),
		TIME_TEXT(trace_hist_part(&r->hist, 500)),
		TIME_TEXT(trace_hist_part(&r->hist, 990)), limit);
}

static void print_workloads(const struct cluster_bench *b)
{
	struct out *o =
		OUT_NEW("workload", ">per second", ">MiB/s", ">mean", ">p50", ">p99", "limit");

	puts(describe_volumes(b).text);
	for (unsigned i = 0; i < b->nresults; i++) {
		add_row(o, WORKLOAD(b, i), &b->results[i], name_limit(b, i).text);
		if (b->raw[i].seconds > 0)
			add_row(o, FORMAT("  raw device of %s", b->raw_node), &b->raw[i], "");
	}
	out_print_apart(o);
}

static void print_nodes(const struct cluster_bench *b, const struct limit_evidence *e)
{
	struct out *o = OUT_NEW("node", "datapath", ">disk time", ">disk busy", ">CPU", ">CPU wait",
				">MiB/s", ">link queue", "state");

	for (size_t i = 0; i < e->nnodes; i++) {
		const struct limit_node *n = &e->nodes[i];
		const char *skipped = b->scratch.use[i].skipped,
			   *unknown = skipped ? "" : "unknown";
		const char *state = n->lags ? "lagging" : n->has_path ? "synced" : unknown;

#define LOAD(...) (n->has_load ? FORMAT(__VA_ARGS__) : unknown)
		OUT_ROW(o, b->scratch.nodes.node[i].name, b->datapaths[i] ?: unknown,
			LOAD("%s", TIME_TEXT(n->disk_ns)), LOAD("%.0f%%", 100 * n->disk_busy),
			LOAD("%.0f%%", 100 * n->cpu.run), LOAD("%.0f%%", 100 * n->cpu.wait),
			LOAD("%.1f", (n->rx_rate + n->tx_rate) / MIB),
			n->has_path ? TIME_TEXT(n->queue_ns) : unknown, skipped ?: state);
	}
	out_print(o);
}

/* The run that names the cluster's limit. */
static const struct cluster_bench *find_last_run(const struct bench_report *r)
{
	return r->nodes.nresults ? &r->nodes : &r->guests;
}

static bool has_both_runs(const struct bench_report *r)
{
	return r->guests.nresults && r->nodes.nresults;
}

void bench_report_print(const struct bench_report *r)
{
	const struct cluster_bench *b = find_last_run(r);
	size_t at = limit_choose(b->limits, b->nresults);

	if (has_both_runs(r)) {
		print_workloads(&r->guests);
		putchar('\n');
	}
	print_workloads(b);
	printf("\nduring %s:\n", WORKLOAD(b, at));
	print_nodes(b, &b->evidence[at]);
	printf("this host: %s\n", describe_host(&b->evidence[at]).text);
	if (b->health.bpf_why[0])
		printf("using plain UDP sockets instead of BPF offloads: %s\n", b->health.bpf_why);
	out_text(explain_limit(b, at).text, printf("\nlimit: %s: ", name_limit(b, at).text), 2);
	if (b->limits[at].is_straggler)
		puts("Writes need only a majority, so their rates can exceed what this node "
		     "sustains.");
}

static json_t *limit_json(const struct cluster_bench *b, size_t i)
{
	return json_pack("{s:s, s:s?, s:s}", "kind", kinds[b->limits[i].kind].word, "node",
			 limit_node_name(b, i), "why", explain_limit(b, i).text);
}

static json_t *node_json(const char *name, const struct limit_node *n)
{
	json_t *load = NULL, *link = NULL;

	if (n->has_load)
		load = json_pack("{s:I, s:f, s:f, s:f, s:I, s:I}", "disk_ns",
				 (json_int_t)n->disk_ns, "disk_busy", n->disk_busy, "cpu",
				 n->cpu.run, "cpu_wait", n->cpu.wait, "rx_bytes_per_second",
				 (json_int_t)n->rx_rate, "tx_bytes_per_second",
				 (json_int_t)n->tx_rate);
	if (n->has_path)
		link = json_pack("{s:I, s:f}", "queue_ns", (json_int_t)n->queue_ns, "congested",
				 n->congested);
	return json_pack("{s:s, s:o?, s:o?, s:b}", "name", name, "load", load, "link", link,
			 "lagging", n->lags);
}

static void add_evidence(json_t *result, const struct cluster_bench *b, size_t i)
{
	const struct limit_evidence *e = &b->evidence[i];
	json_t *nodes = json_array();

	for (size_t k = 0; k < e->nnodes; k++)
		if (!b->scratch.use[k].skipped)
			json_array_append_new(
				nodes, node_json(b->scratch.nodes.node[k].name, &e->nodes[k]));
	PACK_INTO(result, "{s:o, s:o*, s:o}", "limit", limit_json(b, i), "host",
		  json_pack("{s:f, s:f, s:f}", "cpu", e->cpu.run, "cpu_wait", e->cpu.wait,
			    "all_cpus", e->host_busy),
		  "nodes", nodes);
}

static json_t *raw_json(const struct cluster_bench *b, size_t i)
{
	const struct bench_result *r = &b->raw[i];

	if (r->seconds <= 0)
		return NULL;
	return json_pack("{s:s, s:f, s:I, s:I, s:I}", "node", b->raw_node, "per_second",
			 bench_per_second(r), "mean_ns", (json_int_t)trace_hist_mean(&r->hist),
			 "p50_ns", (json_int_t)trace_hist_part(&r->hist, 500), "p99_ns",
			 (json_int_t)trace_hist_part(&r->hist, 990));
}

static json_t *run_json(const struct cluster_bench *b)
{
	const struct scratch *s = &b->scratch;
	json_t *results = bench_json(b->results, b->nresults), *nodes = json_array();

	for (size_t i = 0; i < b->nresults; i++) {
		add_evidence(json_array_get(results, i), b, i);
		PACK_INTO(json_array_get(results, i), "{s:o?}", "raw_device", raw_json(b, i));
	}
	for (size_t i = 0; i < s->nodes.n; i++)
		PACK_ITEM(nodes, "{s:s, s:s?, s:i, s:s?}", "name", s->nodes.node[i].name,
			  "datapath", b->datapaths[i], "replicas", (int)s->use[i].replicas,
			  "skipped", s->use[i].skipped);
	return json_pack("{s:i, s:I, s:i, s:I, s:s, s:o, s:o, s:o}", "volumes", (int)s->nvolumes,
			 "size", (json_int_t)s->size, "replicas", (int)s->replicas, "data_bytes",
			 (json_int_t)b->data_bytes, "network_why", b->health.bpf_why, "limit",
			 limit_json(b, limit_choose(b->limits, b->nresults)), "nodes", nodes,
			 "results", results);
}

json_t *bench_report_json(const struct bench_report *r)
{
	json_t *report = run_json(find_last_run(r));

	PACK_INTO(report, "{s:o?}", "guests", r->guests.nresults ? run_json(&r->guests) : NULL);
	return report;
}

static void draw_bar(FILE *f, unsigned column, double y, double share, bool is_limit,
		     const char *text)
{
	double x = BAR_X + column * COLUMN_W;

	chart_box(f, x, y - 11, BAR_W, 13, "#e3e6ea");
	chart_box(f, x, y - 11, BAR_W * (share < 1 ? share : 1), 13,
		  is_limit ? "#c0392b" : "#7d8794");
	chart_text(f, x + BAR_W + 6, y, is_limit ? "strong" : "name", text);
}

static void draw_node(FILE *f, const struct cluster_bench *b, size_t at, size_t node, double y)
{
	const struct limit_evidence *e = &b->evidence[at];
	const struct limit_node *n = &e->nodes[node];
	const struct limit *l = &b->limits[at];
	enum limit_kind kind = !limit_has_node(l) || l->node == node ? l->kind : LIMIT_NONE;

	chart_text(f, CHART_LEFT, y, "name", b->scratch.nodes.node[node].name);
	if (n->has_load) {
		draw_bar(f, 0, y, n->cpu.run, kind == LIMIT_NODE_CPU,
			 FORMAT("%.0f%%", 100 * n->cpu.run));
		draw_bar(f, 1, y, n->disk_busy, kind == LIMIT_DISK,
			 FORMAT("%.0f%%, %s", 100 * n->disk_busy, TIME_TEXT(n->disk_ns)));
	} else {
		chart_text(f, BAR_X, y, "legend", b->scratch.use[node].skipped ?: "unknown");
	}
	if (n->has_path)
		draw_bar(f, 2, y, (double)n->queue_ns / (double)(e->latency_ns + 1),
			 kind == LIMIT_LINK || kind == LIMIT_HOST_LINK, TIME_TEXT(n->queue_ns));
}

/* As bench_draw. */
static double draw_latencies(FILE *f, const struct bench_report *r, double y)
{
	const struct cluster_bench *runs[] = {&r->guests, &r->nodes};
	double height = 0;

	for (unsigned i = 0; i < 2; i++) {
		if (has_both_runs(r)) {
			height += ROW_H;
			if (f)
				chart_text(f, CHART_LEFT, y + height, "strong",
					   describe_volumes(runs[i]).text);
		}
		height += bench_draw(f, runs[i]->results, runs[i]->nresults, y + height);
	}
	return height;
}

void bench_report_svg(FILE *f, const struct bench_report *r)
{
	const struct cluster_bench *b = find_last_run(r);
	static const char *const heads[] = {"CPU", "disk busy, time per request",
					    "link queue, as a part of the latency"};
	size_t at = limit_choose(b->limits, b->nresults);
	const struct limit_evidence *e = &b->evidence[at];
	double y = CHART_TOP + 18, panels = y + ROW_H * (double)(e->nnodes + 3);
	struct line legend = describe_volumes(b);

	chart_begin(f, panels + draw_latencies(NULL, r, 0),
		    FORMAT("Limit of the cluster: %s", name_limit(b, at).text));
	chart_text(f, CHART_LEFT, 60, "legend", legend.text);
	chart_legend_of_lines(f, CHART_LEFT + (double)strlen(legend.text) * LETTER_W, 60);
	chart_text(f, CHART_LEFT, y, "panel", FORMAT("Load during %s", WORKLOAD(b, at)));
	y += ROW_H;
	for (unsigned i = 0; i < 3; i++)
		chart_text(f, BAR_X + i * COLUMN_W, y, "legend", heads[i]);
	for (size_t i = 0; i < e->nnodes; i++)
		draw_node(f, b, at, i, y += ROW_H);
	chart_text(f, CHART_LEFT, y += ROW_H, "name", "this host");
	draw_bar(f, 0, y, e->host_busy > e->cpu.run ? e->host_busy : e->cpu.run,
		 b->limits[at].kind == LIMIT_HOST_CPU, describe_host(e).text);
	(void)draw_latencies(f, r, panels);
	chart_end(f);
}
