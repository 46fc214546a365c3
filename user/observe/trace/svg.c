/* SPDX-License-Identifier: BSD-2-Clause */
/* For reads and for writes: a bar that says how the mean time divides, then one row per stage. */
#include "observe/trace/svg.h"

#include <string.h>

#include "observe/trace/chart.h"

#define BAR_H  28
#define HEAD_H 80   /* of a panel: what is above its rows */
#define BOLD   1.15 /* how much wider than other text that is */

/* By enum trace_place; told apart by readers who see no red or green as well. */
static const struct {
	const char *colour, *text;
} places[] = {
	[TRACE_EXPORT] = {"#2f6db3", "exporting host"}, [TRACE_NETWORK] = {"#c8741a", "network"},
	[TRACE_NODE] = {"#3f9c87", "storage node"},	[TRACE_DISK] = {"#a9b4bd", "disk requests"},
	[TRACE_WHOLE] = {"#4a4f57", "whole operation"},
};

/* How the mean time of an operation divides. */
static void draw_bar(FILE *f, const struct xbd_trace_hist *h, double y)
{
	double all = (double)trace_parts_sum(h), x = CHART_LEFT,
	       width = CHART_WIDTH - 2 * CHART_LEFT;

	for (unsigned s = 0; s < XBD_TRACE_STAGE_END && all > 0; s++) {
		bool part = trace_stages[s].place < TRACE_DISK;
		double w = part ? width * (double)h[s].sum / all : 0;
		char label[32];

		snprintf(label, sizeof(label), "%s %.0f%%", trace_stages[s].name, 100 * w / width);
		if (w > 0)
			chart_box(f, x, y, w > 1.5 ? w - 1 : w, BAR_H,
				  places[trace_stages[s].place].colour);
		if ((double)strlen(label) * LETTER_W * BOLD + 8 < w)
			chart_text(f, x + w / 2, y + BAR_H / 2.0 + 4, "inbar", label);
		x += w;
	}
}

static unsigned find_rows(const struct xbd_trace_hist *h,
			  struct chart_row rows[XBD_TRACE_STAGE_END])
{
	unsigned n = 0;

	for (unsigned i = 0; i < XBD_TRACE_STAGE_END; i++) {
		const struct trace_stage *s = &trace_stages[i];

		if (h[i].count)
			rows[n++] = (struct chart_row){.hist = &h[i],
						       .name = s->name,
						       .colour = places[s->place].colour,
						       .strong = s->place == TRACE_WHOLE,
						       .indented = s->place == TRACE_DISK};
	}
	return n;
}

static double panel_height(const struct xbd_trace_hist *h)
{
	struct chart_row rows[XBD_TRACE_STAGE_END];
	unsigned n = find_rows(h, rows);

	return n ? HEAD_H + chart_rows_height(n) : 0;
}

static void draw_panel(FILE *f, const struct xbd_trace_hist *h, const char *name, double seconds,
		       double y)
{
	struct chart_row rows[XBD_TRACE_STAGE_END];
	unsigned long long n = trace_operations(h);
	char line[128], time[TRACE_TIME_TEXT];

	if (n)
		snprintf(line, sizeof(line), "%s: %llu, %.0f per second; mean %s, by stage", name,
			 n, seconds > 0 ? (double)n / seconds : 0,
			 trace_time_text(trace_parts_sum(h) / n, time));
	else
		snprintf(line, sizeof(line), "%s: none", name);
	chart_text(f, CHART_LEFT, y + 18, "panel", line);
	draw_bar(f, h, y + 32);
	chart_rows(f, rows, find_rows(h, rows), y + HEAD_H);
}

static void draw_legend(FILE *f, double y)
{
	double x = CHART_LEFT;

	for (unsigned i = 0; i <= TRACE_WHOLE; i++)
		x = chart_legend(f, x, y, places[i].colour, places[i].text);
	chart_legend_of_lines(f, x, y);
}

void trace_svg(FILE *f, const struct trace_picture *p)
{
	static const char *const names[] = {[XBD_TRACE_READ] = "Reads",
					    [XBD_TRACE_WRITE] = "Writes"};
	double height = CHART_TOP, y = CHART_TOP;

	for (unsigned w = 0; w < XBD_TRACE_WAYS; w++)
		height += p->way[w] ? panel_height(p->hists->of[w]) : 0;
	chart_begin(f, height, p->title);
	draw_legend(f, 60);
	for (unsigned w = XBD_TRACE_WAYS; w-- > 0;) {
		if (!p->way[w] || !panel_height(p->hists->of[w]))
			continue;
		draw_panel(f, p->hists->of[w], names[w], p->seconds, y);
		y += panel_height(p->hists->of[w]);
	}
	chart_end(f);
}
