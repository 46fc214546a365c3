/* SPDX-License-Identifier: BSD-2-Clause */
/* The histograms as a picture (SVG). Pure: it writes to the stream it is given. */
#ifndef XBD_TRACE_SVG_H
#define XBD_TRACE_SVG_H

#include <stdbool.h>
#include <stdio.h>

#include "observe/trace/hist.h"

struct trace_picture {
	const struct trace_hists *hists;
	const char *title;	  /* plain text */
	double seconds;		  /* how long was looked */
	bool way[XBD_TRACE_WAYS]; /* which are shown, if there were any */
};

void trace_svg(FILE *f, const struct trace_picture *p);

#endif
