/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Repair by parity: if a buffer is cut into pieces and the XOR of them all is known, one wrong
 * piece can be corrected. Which one it is, is found by trying them all: checksums tell when the
 * buffer is right.
 */
#ifndef XBD_STORE_PARITY_H
#define XBD_STORE_PARITY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Longest piece, bytes. */
#define PARITY_MAX 512u

/* XOR the pieces of `buf` into `parity`; len is a multiple of piece, piece of 8, both aligned to 8.
 */
void parity_add(uint8_t *parity, size_t piece, const void *buf, size_t len);

/*
 * A second checksum, independent of CRC32C, continuing from `sum` (0 to start): with some hundred
 * tries for a damaged buffer 32 bits are not enough to be sure.
 */
uint64_t parity_sum(uint64_t sum, const void *buf, size_t len);
/* parity_sum of a buffer that is zero from byte `used` on. */
uint64_t parity_sum_padded(uint64_t sum, const void *buf, size_t used, size_t len);

/* parity_add and parity_sum from 0, faster than one after the other. piece: a power of two from 32
 * on; len: a multiple of PARITY_MAX. */
uint64_t parity_add_and_sum(uint8_t *parity, size_t piece, const void *buf, size_t len);

/*
 * Looks for the piece that makes ok(ctx) true when `diff` is XORed into it. Returns its number and
 * leaves it so, or -1 and the buffer as it was. diff all zeroes: nothing to find.
 */
int parity_find(uint8_t *buf, size_t len, const uint8_t *diff, size_t piece, bool (*ok)(void *ctx),
		void *ctx);

#endif
