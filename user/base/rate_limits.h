/* SPDX-License-Identifier: BSD-2-Clause */
/* The rate limits of a volume. They apply to all of its clients together. */
#ifndef XBD_BASE_RATE_LIMITS_H
#define XBD_BASE_RATE_LIMITS_H

#include <stdbool.h>
#include <stdint.h>

#define RATE_IOPS_MAX	   10000000u
#define RATE_BANDWIDTH_MIN (128ull << 10) /* the largest part then takes a second */
#define RATE_BANDWIDTH_MAX (1ull << 40)
#define RATE_BURST_MAX_S   3600u

struct rate_limits {
	uint64_t bandwidth; /* bytes read and written per second; 0 = no limit */
	uint32_t iops;	    /* requests per second; 0 = no limit */
	uint32_t burst_s;   /* seconds of unused rate that can be saved */
};

static inline bool rate_limits_are_set(const struct rate_limits *l)
{
	return l->bandwidth || l->iops;
}

#endif
