/* SPDX-License-Identifier: BSD-2-Clause */
/* The system's clocks. Code on an event loop uses loop_now(), which is cached per iteration. */
#ifndef XBD_IO_CLOCK_H
#define XBD_IO_CLOCK_H

#include <time.h>

#include "base/time.h"

static inline struct timespec timespec_from_ns(uint64_t ns)
{
	return (struct timespec){.tv_sec = (time_t)(ns / NS_S), .tv_nsec = (long)(ns % NS_S)};
}

static inline uint64_t clock_read_ns(clockid_t clock)
{
	struct timespec ts;

	clock_gettime(clock, &ts);
	return (uint64_t)ts.tv_sec * NS_S + (uint64_t)ts.tv_nsec;
}

/* Monotonic time. It stops during suspend, so leases use CLOCK_BOOTTIME instead. */
static inline uint64_t clock_now_ns(void)
{
	return clock_read_ns(CLOCK_MONOTONIC);
}

/* Signed, so that the time left until a deadline can be negative. */
static inline int64_t clock_now_ms(void)
{
	return (int64_t)(clock_now_ns() / NS_MS);
}

/* Returns early if a signal is handled. */
static inline void clock_sleep_ms(uint64_t ms)
{
	struct timespec ts = timespec_from_ns(ms * NS_MS);

	nanosleep(&ts, NULL);
}

#endif
