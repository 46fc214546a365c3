/* SPDX-License-Identifier: BSD-2-Clause */
#include "observe/trace/hist.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/minmax.h"

const struct trace_stage trace_stages[XBD_TRACE_STAGE_END] = {
#define X(name, place, word, text) {TRACE_##place, word, text},
	XBD_TRACE_STAGES(X)
#undef X
};

void trace_hist_count(struct xbd_trace_hist *h, __u64 ns)
{
	h->count++;
	h->sum += ns;
	h->max = ns > h->max ? ns : h->max;
	h->bucket[xbd_trace_bucket(ns)]++;
}

void trace_hist_add(struct xbd_trace_hist *to, const struct xbd_trace_hist *more)
{
	to->count += more->count;
	to->sum += more->sum;
	to->max = max_u64(more->max, to->max);
	for (unsigned i = 0; i < XBD_TRACE_BUCKETS; i++)
		to->bucket[i] += more->bucket[i];
}

__u64 trace_hist_part(const struct xbd_trace_hist *h, unsigned parts)
{
	__u64 all = 0, seen = 0, rank;

	XBD_ASSERT(parts <= 1000);
	/* Read while it was filled, a histogram's count may be ahead of its buckets. */
	for (unsigned i = 0; i < XBD_TRACE_BUCKETS; i++)
		all += h->bucket[i];
	if (!all)
		return 0;
	rank = (all * parts + 999) / 1000;
	rank = rank ? rank : 1;
	for (unsigned i = 0; i < XBD_TRACE_BUCKETS; i++) {
		__u64 least = xbd_trace_least(i), middle;

		seen += h->bucket[i];
		if (seen < rank)
			continue;
		middle = least + (xbd_trace_least(i + 1) - least) / 2;
		return min_u64(middle, h->max);
	}
	return h->max;
}

__u64 trace_hist_mean(const struct xbd_trace_hist *h)
{
	return h->count ? h->sum / h->count : 0;
}

unsigned long long trace_operations(const struct xbd_trace_hist *h)
{
	return h[XBD_TRACE_WHOLE].count ? h[XBD_TRACE_WHOLE].count : h[XBD_TRACE_STORE].count;
}

__u64 trace_parts_sum(const struct xbd_trace_hist *h)
{
	__u64 sum = 0;

	for (unsigned s = 0; s < XBD_TRACE_STAGE_END; s++)
		if (trace_stages[s].place < TRACE_DISK)
			sum += h[s].sum;
	return sum;
}

const char *trace_time_text(__u64 ns, char *text)
{
	static const char *const units[] = {"ns", "us", "ms", "s"};
	unsigned unit = 0;
	double value = (double)ns;

	/* what would be rounded to 1000 is 1.00 of the next unit */
	while (value >= 999.5 && unit < 3) {
		value /= 1000;
		unit++;
	}
	snprintf(text, TRACE_TIME_TEXT, "%.*f %s",
		 !unit || value >= 99.95 ? 0
		 : value >= 9.995	 ? 1
					 : 2,
		 value, units[unit]);
	return text;
}
