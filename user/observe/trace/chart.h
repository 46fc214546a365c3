/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Pictures (SVG) of how long things take: rows of histograms over one logarithmic axis, with the
 * median, the 99th percentile and the figures. Equal areas in a row are equal numbers of
 * operations. Pure: it writes to the stream it is given.
 */
#ifndef XBD_TRACE_CHART_H
#define XBD_TRACE_CHART_H

#include <stdbool.h>
#include <stdio.h>

#include "observe/trace/hist.h"

#define CHART_WIDTH 960
#define CHART_LEFT  28
#define CHART_TOP   84	/* below title and legend */
#define LETTER_W    6.3 /* of small text, on average */

struct chart_row {
	const struct xbd_trace_hist *hist; /* not empty */
	const char *name;
	const char *note; /* small text above the name; NULL = none */
	const char *colour;
	bool strong, indented;
};

/* The picture's head: size, white ground, title. */
void chart_begin(FILE *f, double height, const char *title);
void chart_end(FILE *f);

/* class: title, panel, name, strong, legend, axis, figure, head or inbar */
void chart_text(FILE *f, double x, double y, const char *class, const char *s);
void chart_box(FILE *f, double x, double y, double w, double h, const char *colour);
/* A square of the colour with its meaning. Returns where the next one begins. */
double chart_legend(FILE *f, double x, double y, const char *colour, const char *text);
/* What the lines in the rows mean. */
void chart_legend_of_lines(FILE *f, double x, double y);

/* Rows, with the heads of their figures above and the axis below. */
double chart_rows_height(unsigned n);
void chart_rows(FILE *f, const struct chart_row *rows, unsigned n, double top);

#endif
