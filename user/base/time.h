/* SPDX-License-Identifier: BSD-2-Clause */
/* Units of time and exponential backoff. The clock itself is sys/io/clock.h. */
#ifndef XBD_BASE_TIME_H
#define XBD_BASE_TIME_H

#include "base/minmax.h"

/* Nanoseconds per unit: 50 * NS_MS is 50 ms, and ns / NS_MS is in milliseconds. */
#define NS_US	1000ull
#define NS_MS	1000000ull
#define NS_S	1000000000ull
#define NS_HOUR (3600 * NS_S)

/* The delay that follows `previous` (0 = none yet), in any unit: doubled, within the bounds. */
static inline uint64_t backoff_next(uint64_t previous, uint64_t first, uint64_t longest)
{
	return clamp_u64(2 * previous, first, longest);
}

#endif
