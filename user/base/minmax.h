/* SPDX-License-Identifier: BSD-2-Clause */
/* Minimum and maximum of unsigned numbers. */
#ifndef XBD_BASE_MINMAX_H
#define XBD_BASE_MINMAX_H

#include <stdint.h>

static inline uint64_t min_u64(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static inline uint64_t max_u64(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

/* If the bounds conflict, `low` wins. */
static inline uint64_t clamp_u64(uint64_t value, uint64_t low, uint64_t high)
{
	return max_u64(min_u64(value, high), low);
}

#endif
