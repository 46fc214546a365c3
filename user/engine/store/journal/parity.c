/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/store/journal/parity.h"

#include <string.h>

#include "base/assert.h"
#include "base/minmax.h"

typedef uint64_t word __attribute__((may_alias));
/* Two words at once, as every x86-64 and arm64 can: all that is written goes through here. */
typedef uint64_t pair __attribute__((vector_size(16), aligned(8), may_alias));

static void xor_words(word *to, const word *from, size_t words)
{
	for (size_t i = 0; i < words; i++)
		to[i] ^= from[i];
}

/* Eight words of all pieces after another: what they come to stays in registers. */
static void add_column(word *to, const word *from, size_t step, size_t pieces)
{
	pair *sum = (pair *)to, a = sum[0], b = sum[1], c = sum[2], d = sum[3];

	for (; pieces; pieces--, from += step) {
		const pair *piece = (const pair *)from;

		a ^= piece[0];
		b ^= piece[1];
		c ^= piece[2];
		d ^= piece[3];
	}
	sum[0] = a;
	sum[1] = b;
	sum[2] = c;
	sum[3] = d;
}

void parity_add(uint8_t *parity, size_t piece, const void *buf, size_t len)
{
	word *to = (word *)parity;
	const word *from = buf;
	size_t words = piece / 8, i = 0;

	XBD_ASSERT(piece && piece <= PARITY_MAX && piece % 8 == 0 && len % piece == 0);
	for (; i + 8 <= words; i += 8)
		add_column(to + i, from + i, words, len / piece);
	for (; i < words; i++)
		for (size_t at = i; at < len / 8; at += words)
			to[i] ^= from[at];
}

static uint64_t mix_sums(uint64_t sum, uint64_t a, uint64_t b)
{
	return (sum ^ a ^ b << 32 ^ b >> 32) * 0x9e3779b97f4a7c15ull;
}

/* Four lanes of words: their sums, and the sums of these. */
static uint64_t mix_lanes(uint64_t sum, const uint64_t a[4], const uint64_t b[4])
{
	for (unsigned i = 0; i < 4; i++)
		sum = mix_sums(sum, a[i], b[i]);
	return sum ^ sum >> 32;
}

/* Sums of sums, in four lanes so that the processor can work on them at the same time. */
uint64_t parity_sum_padded(uint64_t sum, const void *buf, size_t used, size_t len)
{
	const word *w = buf;
	pair a = {sum, ~sum}, a2 = {sum * 3, sum * 5}, b = {0}, b2 = {0};
	uint64_t rows = min_u64(used + 31, len) / 32, zero_rows = len / 32 - rows;

	XBD_ASSERT(len % 8 == 0 && used <= len);
#pragma GCC unroll 8
	for (size_t i = 0; i < 4 * rows; i += 4) {
		a += *(const pair *)(w + i);
		a2 += *(const pair *)(w + i + 2);
		b += a;
		b2 += a2;
	}
	b += a * zero_rows;
	b2 += a2 * zero_rows;
	for (size_t i = len / 32 * 4; i < len / 8; i++)
		b[0] += a[0] += w[i];
	return mix_lanes(sum, (uint64_t[]){a[0], a[1], a2[0], a2[1]},
			 (uint64_t[]){b[0], b[1], b2[0], b2[1]});
}

uint64_t parity_sum(uint64_t sum, const void *buf, size_t len)
{
	return parity_sum_padded(sum, buf, len, len);
}

#ifdef __x86_64__
typedef uint64_t quad __attribute__((vector_size(32), aligned(8), may_alias));

/* Both in one pass over the buffer. `width` is a constant, and at least `piece`. */
__attribute__((target("avx2"), always_inline)) static inline uint64_t
add_and_sum_by(size_t width, uint8_t *parity, size_t piece, const quad *from, size_t len)
{
	quad a = {0, UINT64_MAX, 0, 0}, b = {0}, wide[PARITY_MAX / sizeof(quad)] = {{0}};

	for (size_t at = 0; at < len; at += PARITY_MAX) {
#pragma GCC unroll 16
		for (size_t i = 0; i < PARITY_MAX / sizeof(quad); i++) {
			quad q = *from++;

			__asm__(""
				: "+x"(q), "+x"(a), "+x"(b)); /* reordered sums spill registers */
			wide[i % (width / sizeof(quad))] ^= q;
			b += a += q;
		}
	}
#pragma GCC unroll 16
	for (size_t i = 0; i < width / sizeof(quad); i++)
		*(quad *)(parity + (i * sizeof(quad) & (piece - 1))) ^= wide[i];
	return mix_lanes(0, (uint64_t[]){a[0], a[1], a[2], a[3]},
			 (uint64_t[]){b[0], b[1], b[2], b[3]});
}

/* Pieces are short under load, and then all fits the registers. */
__attribute__((target("avx2"))) static uint64_t add_and_sum_avx2(uint8_t *parity, size_t piece,
								 const void *buf, size_t len)
{
	return piece <= 128 ? add_and_sum_by(128, parity, piece, buf, len)
			    : add_and_sum_by(PARITY_MAX, parity, piece, buf, len);
}
#endif

uint64_t parity_add_and_sum(uint8_t *parity, size_t piece, const void *buf, size_t len)
{
	XBD_ASSERT(piece >= 32 && piece <= PARITY_MAX && !(piece & (piece - 1)));
	XBD_ASSERT(len % PARITY_MAX == 0);
#ifdef __x86_64__
	if (__builtin_cpu_supports("avx2"))
		return add_and_sum_avx2(parity, piece, buf, len);
#endif
	parity_add(parity, piece, buf, len);
	return parity_sum(0, buf, len);
}

int parity_find(uint8_t *buf, size_t len, const uint8_t *diff, size_t piece, bool (*ok)(void *ctx),
		void *ctx)
{
	static const uint8_t none[PARITY_MAX];

	XBD_ASSERT(piece && piece <= PARITY_MAX && piece % 8 == 0 && len % piece == 0);
	if (!memcmp(diff, none, piece))
		return -1;
	for (size_t at = 0; at < len; at += piece) {
		word *w = (word *)(buf + at);

		xor_words(w, (const word *)diff, piece / 8);
		if (ok(ctx))
			return (int)(at / piece);
		xor_words(w, (const word *)diff, piece / 8);
	}
	return -1;
}
