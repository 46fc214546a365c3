/* SPDX-License-Identifier: BSD-2-Clause */
/* Histograms of `xbd trace`: sums, percentiles, times for people. Pure. */
#ifndef XBD_TRACE_HIST_H
#define XBD_TRACE_HIST_H

#include <stddef.h>

#include "proto/trace.h"

/* By xbd_trace_way and xbd_trace_stage. */
struct trace_hists {
	struct xbd_trace_hist of[XBD_TRACE_WAYS][XBD_TRACE_STAGE_END];
};

enum trace_place { TRACE_EXPORT, TRACE_NETWORK, TRACE_NODE, TRACE_DISK, TRACE_WHOLE };

/* What is said of a stage; by xbd_trace_stage. */
struct trace_stage {
	enum trace_place place;
	const char *name, *text;
};
extern const struct trace_stage trace_stages[XBD_TRACE_STAGE_END];

void trace_hist_count(struct xbd_trace_hist *h, __u64 ns);
void trace_hist_add(struct xbd_trace_hist *to, const struct xbd_trace_hist *more);

/* The value that `parts` of 1000 are not above, nanoseconds, to 3 per cent; 0 = no values. */
__u64 trace_hist_part(const struct xbd_trace_hist *h, unsigned parts);
__u64 trace_hist_mean(const struct xbd_trace_hist *h);

/* Of the histograms of one way: operations seen; time in the stages that follow each other. */
unsigned long long trace_operations(const struct xbd_trace_hist *h);
__u64 trace_parts_sum(const struct xbd_trace_hist *h);

/* Three digits and a unit: "83.2 us". Room for 12 bytes. */
#define TRACE_TIME_TEXT 12
const char *trace_time_text(__u64 ns, char *text);
#define TIME_TEXT(ns) trace_time_text(ns, (char[TRACE_TIME_TEXT]){0})

#endif
