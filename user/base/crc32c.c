/* SPDX-License-Identifier: BSD-2-Clause */
#include "base/crc32c.h"

#include <isa-l/crc.h>
#include <string.h>

#ifdef __x86_64__
#include <immintrin.h>
#endif

#include "proto/wire.h"

#define LAST_AT (XBD_BLOCK_SIZE - XBD_FRAG_THIRD)

uint32_t crc32c(uint32_t crc, const void *buf, size_t len)
{
	/* isa-l leaves the two inversions of the standard CRC to its caller */
	return ~crc32_iscsi((unsigned char *)buf, (int)len, ~crc);
}

uint32_t crc32c_seed(uint32_t shard, uint32_t block, uint64_t ver)
{
	struct {
		uint64_t ver;
		uint32_t shard, block;
	} place = {ver, shard, block};

	return crc32c(0, &place, sizeof(place));
}

uint32_t crc32c_block(uint32_t shard, uint32_t block, uint64_t ver, const void *data)
{
	uint32_t crc = crc32c(crc32c_seed(shard, block, ver), data, XBD_BLOCK_SIZE);

	return crc ? crc : 1;
}

#ifdef __x86_64__
#define FUSED __attribute__((target("avx2,sse4.2,pclmul")))

/* x^(8 n - 33) modulo the polynomial, for the n bytes that follow a third. */
#define AFTER_FIRST  0x7b454cb3u
#define AFTER_SECOND 0x79113270u

FUSED static inline uint64_t copy_words(uint64_t crc, uint8_t *to, const uint8_t *from, size_t len)
{
#pragma GCC unroll 4
	for (size_t at = 0; at < len; at += 8) {
		uint64_t word;

		memcpy(&word, from + at, 8);
		crc = _mm_crc32_u64(crc, word);
		if (len < 32)
			memcpy(to + at, &word, 8);
	}
	if (len == 32)
		_mm256_storeu_si256((__m256i_u *)to, _mm256_loadu_si256((const __m256i_u *)from));
	return crc;
}

FUSED static inline uint64_t multiply(uint64_t crc, uint32_t by)
{
	return (uint64_t)_mm_cvtsi128_si64(
		_mm_clmulepi64_si128(_mm_cvtsi64_si128((long long)crc), _mm_cvtsi64_si128(by), 0));
}

/* The CRC instruction needs three independent streams to run at full speed: one for each third. */
FUSED static uint32_t copy_fused(uint64_t place, uint64_t ver, uint8_t *to,
				 const uint8_t *const from[3])
{
	const size_t end = XBD_FRAG_THIRD / 32 * 32;
	const uint8_t *first = from[0], *second = from[1], *last = from[2];
	uint64_t a = _mm_crc32_u64(_mm_crc32_u64(UINT32_MAX, ver), place), b = 0, c = 0;

#pragma GCC unroll 6
	for (size_t at = 0; at < end; at += 32) {
		a = copy_words(a, to + at, first + at, 32);
		b = copy_words(b, to + XBD_FRAG_THIRD + at, second + at, 32);
		c = copy_words(c, to + LAST_AT + at, last + at, 32);
	}
	a = copy_words(a, to + end, first + end, XBD_FRAG_THIRD - end);
	b = copy_words(b, to + XBD_FRAG_THIRD + end, second + end, LAST_AT - XBD_FRAG_THIRD - end);
	c = copy_words(c, to + LAST_AT + end, last + end, XBD_FRAG_THIRD - end);
	return ~(uint32_t)(_mm_crc32_u64(0, multiply(a, AFTER_FIRST) ^ multiply(b, AFTER_SECOND)) ^
			   c);
}
#endif

uint32_t crc32c_copy_block(uint32_t shard, uint32_t block, uint64_t ver, uint8_t *to,
			   const uint8_t *const thirds[3])
{
#ifdef __x86_64__
	if (__builtin_cpu_supports("avx2") && __builtin_cpu_supports("pclmul"))
		return copy_fused((uint64_t)block << 32 | shard, ver, to, thirds) ?: 1;
#endif
	memcpy(to, thirds[0], XBD_FRAG_THIRD);
	memcpy(to + XBD_FRAG_THIRD, thirds[1], LAST_AT - XBD_FRAG_THIRD);
	memmove(to + LAST_AT, thirds[2], XBD_FRAG_THIRD);
	return crc32c_block(shard, block, ver, to);
}
