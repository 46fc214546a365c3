/* SPDX-License-Identifier: BSD-2-Clause */
/* Bitmaps of any length, as arrays of 64-bit words. For a single word, see base/bits.h. */
#ifndef XBD_BASE_BITMAP_H
#define XBD_BASE_BITMAP_H

#include <stdbool.h>
#include <stdint.h>

#define BITMAP_WORDS(bits) (((bits) + 63) / 64)
#define BITMAP_BYTES(bits) (BITMAP_WORDS(bits) * sizeof(uint64_t))

static inline bool bitmap_test(const uint64_t *map, uint64_t bit)
{
	return map[bit / 64] >> (bit % 64) & 1;
}

static inline void bitmap_set(uint64_t *map, uint64_t bit)
{
	map[bit / 64] |= 1ull << (bit % 64);
}

static inline void bitmap_clear(uint64_t *map, uint64_t bit)
{
	map[bit / 64] &= ~(1ull << (bit % 64));
}

static inline void bitmap_assign(uint64_t *map, uint64_t bit, bool value)
{
	if (value)
		bitmap_set(map, bit);
	else
		bitmap_clear(map, bit);
}

#endif
