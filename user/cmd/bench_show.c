/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/bench.h"

#include "observe/trace/chart.h"

#define ROWS_MAX 8u
#define PANEL_H	 30 /* the heading of a panel */

static const struct {
	const char *word, *heading, *colour;
} patterns[BENCH_FILL] = {
	[BENCH_READ] = {"read", "Reads", "#2f6db3"},
	[BENCH_WRITE] = {"write", "Writes", "#c8741a"},
	[BENCH_MIXED] = {"mixed", "Mixed: 70 % reads", "#7a5aa6"},
	[BENCH_DATABASE] = {"database", "Database: synchronous sequential writes", "#3d8b5f"},
};

const char *bench_pattern_word(enum bench_pattern pattern)
{
	return patterns[pattern].word;
}

double bench_per_second(const struct bench_result *r)
{
	return r->seconds > 0 ? (double)r->hist.count / r->seconds : 0;
}

double bench_mib_per_second(const struct bench_result *r)
{
	return bench_per_second(r) * r->of.block_size / (1 << 20);
}

static uint64_t cpu_ns_each(const struct bench_result *r)
{
	return r->hist.count ? r->cpu_ns / r->hist.count : 0;
}

void bench_print(const struct bench_result *results, unsigned n)
{
	struct out *o = OUT_NEW("random", ">per second", ">MiB/s", ">mean", ">p50", ">p99",
				">p99.9", ">max", ">CPU");

	for (unsigned i = 0; i < n; i++) {
		const struct bench_result *r = &results[i];

		OUT_ROW(o, CASE_TEXT(&r->of), FORMAT("%.0f", bench_per_second(r)),
			FORMAT("%.1f", bench_mib_per_second(r)),
			TIME_TEXT(trace_hist_mean(&r->hist)),
			TIME_TEXT(trace_hist_part(&r->hist, 500)),
			TIME_TEXT(trace_hist_part(&r->hist, 990)),
			TIME_TEXT(trace_hist_part(&r->hist, 999)), TIME_TEXT(r->hist.max),
			TIME_TEXT(cpu_ns_each(r)));
	}
	out_print(o);
	puts("CPU: time of this process per request, excluding interrupts and the storage nodes");
}

json_t *bench_json(const struct bench_result *results, unsigned n)
{
	json_t *list = json_array();

	for (unsigned i = 0; i < n; i++) {
		const struct bench_result *r = &results[i];
		const struct xbd_trace_hist *h = &r->hist;

		PACK_ITEM(list, "{s:s, s:I, s:I, s:f, s:I, s:f, s:I, s:I, s:I, s:I, s:I, s:I}",
			  "rw", patterns[r->of.pattern].word, "block_size",
			  (json_int_t)r->of.block_size, "depth", (json_int_t)r->of.depth, "seconds",
			  r->seconds, "operations", (json_int_t)h->count, "per_second",
			  bench_per_second(r), "mean_ns", (json_int_t)trace_hist_mean(h), "p50_ns",
			  (json_int_t)trace_hist_part(h, 500), "p99_ns",
			  (json_int_t)trace_hist_part(h, 990), "p999_ns",
			  (json_int_t)trace_hist_part(h, 999), "max_ns", (json_int_t)h->max,
			  "cpu_ns", (json_int_t)cpu_ns_each(r));
	}
	return list;
}

/* Returns the height. */
static double draw_panel(FILE *f, const struct bench_result *results, unsigned n,
			 enum bench_pattern pattern, double y)
{
	struct chart_row rows[ROWS_MAX];
	char name[ROWS_MAX][32], note[ROWS_MAX][32];
	unsigned k = 0;

	for (unsigned i = 0; i < n && k < ROWS_MAX; i++) {
		const struct bench_result *r = &results[i];

		if (r->of.pattern != pattern || !r->hist.count)
			continue;
		snprintf(name[k], sizeof(name[k]), "%s x %u", SIZE_TEXT(r->of.block_size),
			 r->of.depth);
		snprintf(note[k], sizeof(note[k]), "%.0f per second", bench_per_second(r));
		rows[k] = (struct chart_row){.hist = &r->hist,
					     .name = name[k],
					     .note = note[k],
					     .colour = patterns[pattern].colour};
		k++;
	}
	if (!k)
		return 0;
	if (f) {
		chart_text(f, CHART_LEFT, y + 18, "panel", patterns[pattern].heading);
		chart_rows(f, rows, k, y + PANEL_H);
	}
	return PANEL_H + chart_rows_height(k);
}

double bench_draw(FILE *f, const struct bench_result *results, unsigned n, double y)
{
	double height = 0;

	for (enum bench_pattern p = 0; p < BENCH_FILL; p++)
		height += draw_panel(f, results, n, p, y + height);
	return height;
}

void bench_svg(FILE *f, const char *title, const struct bench_result *results, unsigned n)
{
	static const char what[] = "block size x queue depth, random offsets";

	chart_begin(f, CHART_TOP + bench_draw(NULL, results, n, 0), title);
	chart_text(f, CHART_LEFT, 60, "legend", what);
	chart_legend_of_lines(f, CHART_LEFT + (double)strlen(what) * LETTER_W, 60);
	(void)bench_draw(f, results, n, CHART_TOP);
	chart_end(f);
}
