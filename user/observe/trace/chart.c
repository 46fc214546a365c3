/* SPDX-License-Identifier: BSD-2-Clause */
#include "observe/trace/chart.h"

#include <string.h>

#define PLOT_X	    128
#define PLOT_W	    500
#define COLUMN_W    79 /* figures at the right */
#define ROW_H	    38
#define HILL_H	    30
#define HEAD_H	    12 /* above the rows */
#define FOOT_H	    48
#define GRID_COLOUR "#e3e6ea"

/* Part of the axis that is drawn, in powers of two of nanoseconds. */
struct range {
	double from, to;
};

void chart_text(FILE *f, double x, double y, const char *class, const char *s)
{
	fprintf(f, "<text x=\"%.1f\" y=\"%.1f\" class=\"%s\">", x, y, class);
	for (; *s; s++) {
		if (*s == '<' || *s == '>' || *s == '&')
			fprintf(f, "&#%d;", *s);
		else if ((unsigned char)*s >= ' ')
			fputc(*s, f);
	}
	fputs("</text>\n", f);
}

void chart_box(FILE *f, double x, double y, double w, double h, const char *colour)
{
	fprintf(f, "<rect x=\"%.1f\" y=\"%.1f\" width=\"%.1f\" height=\"%.1f\" fill=\"%s\"/>\n", x,
		y, w, h, colour);
}

static void draw_vertical_line(FILE *f, double x, double y1, double y2, const char *style)
{
	fprintf(f, "<line x1=\"%.1f\" y1=\"%.1f\" x2=\"%.1f\" y2=\"%.1f\" %s/>\n", x, y1, x, y2,
		style);
}

/*
 * Logarithm to base 2, to a hundredth: log2(1 + x) is nearly x + x(1 - x)/3, which has the same
 * slope on both sides of each power of two, so that no step is seen there.
 */
static double log_2(__u64 ns)
{
	unsigned exp = 0;
	double x;

	while (ns >> exp > 1)
		exp++;
	x = (double)ns / (double)(1ull << exp) - 1;
	return ns ? exp + x + x * (1 - x) / 3 : 0;
}

static double time_x(const struct range *r, __u64 ns)
{
	return PLOT_X + PLOT_W * (log_2(ns) - r->from) / (r->to - r->from);
}

/* Whole powers of two around all that happened. */
static struct range range_of(const struct chart_row *rows, unsigned n)
{
	unsigned from = XBD_TRACE_BUCKETS, to = 0;
	struct range r;

	for (unsigned k = 0; k < n; k++) {
		for (unsigned i = 0; i < XBD_TRACE_BUCKETS; i++) {
			if (!rows[k].hist->bucket[i])
				continue;
			from = i < from ? i : from;
			to = i + 1 > to ? i + 1 : to;
		}
	}
	r.from = (unsigned)log_2(xbd_trace_least(from));
	r.to = (unsigned)log_2(xbd_trace_least(to) - 1) + 1;
	return r;
}

static void draw_grid(FILE *f, const struct range *r, double top, double bottom)
{
	static const char *const labels[] = {"10 ns", "100 ns", "1 us", "10 us", "100 us", "1 ms",
					     "10 ms", "100 ms", "1 s",	"10 s",	 "100 s"};
	__u64 ns = 10;

	for (unsigned i = 0; i < sizeof(labels) / sizeof(labels[0]); i++, ns *= 10) {
		double x = time_x(r, ns);

		if (x < PLOT_X || x > PLOT_X + PLOT_W)
			continue;
		draw_vertical_line(f, x, top, bottom, "stroke=\"" GRID_COLOUR "\"");
		chart_text(f, x, bottom + 16, "axis", labels[i]);
	}
}

/* Of a bucket: operations by width on the axis. */
static double bar_height(const struct xbd_trace_hist *h, unsigned bucket)
{
	return h->bucket[bucket] /
	       (log_2(xbd_trace_least(bucket + 1)) - log_2(xbd_trace_least(bucket)));
}

static void draw_distribution(FILE *f, const struct range *r, const struct xbd_trace_hist *h,
			      double base, const char *colour)
{
	double highest = 0;

	for (unsigned i = 0; i < XBD_TRACE_BUCKETS; i++)
		highest = bar_height(h, i) > highest ? bar_height(h, i) : highest;
	fprintf(f, "<path fill=\"%s\" d=\"", colour);
	for (unsigned i = 0; i < XBD_TRACE_BUCKETS; i++)
		if (h->bucket[i])
			fprintf(f, "M%.1f %.1fV%.1fH%.1fV%.1fZ", time_x(r, xbd_trace_least(i)),
				base, base - HILL_H * bar_height(h, i) / highest,
				time_x(r, xbd_trace_least(i + 1)), base);
	fputs("\"/>\n", f);
}

static void draw_figures(FILE *f, const struct xbd_trace_hist *h, double y)
{
	const __u64 ns[] = {trace_hist_mean(h), trace_hist_part(h, 500), trace_hist_part(h, 990),
			    h->max};
	char time[TRACE_TIME_TEXT];

	for (unsigned i = 0; i < 4; i++)
		chart_text(f, PLOT_X + PLOT_W + (i + 1) * COLUMN_W - 12, y, "figure",
			   trace_time_text(ns[i], time));
}

static void draw_row(FILE *f, const struct range *r, const struct chart_row *row, double base)
{
	double p50 = time_x(r, trace_hist_part(row->hist, 500));
	double p99 = time_x(r, trace_hist_part(row->hist, 990));

	chart_text(f, row->indented ? CHART_LEFT + 14 : CHART_LEFT, base - 4,
		   row->strong ? "name strong" : "name", row->name);
	if (row->note)
		chart_text(f, CHART_LEFT, base - 18, "legend", row->note);
	draw_distribution(f, r, row->hist, base, row->colour);
	draw_vertical_line(f, p50, base - HILL_H - 2, base,
			   "stroke=\"#1c1f24\" stroke-width=\"1.6\"");
	draw_vertical_line(f, p99, base - HILL_H / 2.0, base,
			   "stroke=\"#1c1f24\" stroke-width=\"1.2\" stroke-dasharray=\"2 2\"");
	fprintf(f, "<path d=\"M%d %.1fH%d\" stroke=\"#c4c9cf\"/>\n", PLOT_X, base, PLOT_X + PLOT_W);
	draw_figures(f, row->hist, base - 4);
}

double chart_rows_height(unsigned n)
{
	return HEAD_H + ROW_H * n + FOOT_H;
}

void chart_rows(FILE *f, const struct chart_row *rows, unsigned n, double top)
{
	static const char *const heads[] = {"mean", "p50", "p99", "max"};
	struct range r = range_of(rows, n);
	double base = top + HEAD_H;

	for (unsigned i = 0; i < 4; i++)
		chart_text(f, PLOT_X + PLOT_W + (i + 1) * COLUMN_W - 12, top + 8, "head", heads[i]);
	draw_grid(f, &r, top, base + ROW_H * n);
	for (unsigned i = 0; i < n; i++)
		draw_row(f, &r, &rows[i], base += ROW_H);
}

double chart_legend(FILE *f, double x, double y, const char *colour, const char *text)
{
	chart_box(f, x, y - 9, 11, 11, colour);
	chart_text(f, x + 16, y, "legend", text);
	return x + 34 + (double)strlen(text) * LETTER_W;
}

void chart_legend_of_lines(FILE *f, double x, double y)
{
	draw_vertical_line(f, x + 4, y - 11, y + 2, "stroke=\"#1c1f24\" stroke-width=\"1.6\"");
	chart_text(f, x + 10, y, "legend", "p50");
	draw_vertical_line(f, x + 46, y - 11, y + 2,
			   "stroke=\"#1c1f24\" stroke-width=\"1.2\" stroke-dasharray=\"2 2\"");
	chart_text(f, x + 52, y, "legend", "p99");
}

void chart_begin(FILE *f, double height, const char *title)
{
	fprintf(f,
		"<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"%d\" height=\"%.0f\" "
		"viewBox=\"0 0 %d %.0f\">\n<style>\n"
		"text{font-family:system-ui,'DejaVu "
		"Sans',Arial,sans-serif;font-size:12px;fill:#1c1f24}\n"
		".title{font-size:18px;font-weight:600}.panel{font-size:15px;font-weight:600}\n"
		".strong{font-weight:600}.legend,.axis,.head{fill:#5b626b;font-size:11px}\n"
		".axis,.inbar{text-anchor:middle}.figure,.head{text-anchor:end}\n"
		".inbar{fill:#fff;font-size:11px;font-weight:600}\n</style>\n",
		CHART_WIDTH, height, CHART_WIDTH, height);
	fprintf(f, "<rect width=\"%d\" height=\"%.0f\" fill=\"#fff\"/>\n", CHART_WIDTH, height);
	chart_text(f, CHART_LEFT, 34, "title", title);
}

void chart_end(FILE *f)
{
	fputs("</svg>\n", f);
}
