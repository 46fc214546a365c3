/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/core/tags.h"

#include <string.h>

#ifdef __x86_64__
#include <immintrin.h>

#define AVX2 __attribute__((target("avx2")))
typedef __u64 lanes __attribute__((vector_size(32)));

/* Rotations by whole bytes are one shuffle. */
AVX2 static inline void sip_round(lanes v[4])
{
	const __m256i by_16 = _mm256_setr_epi64x(0x0504030201000706, 0x0d0c0b0a09080f0e,
						 0x0504030201000706, 0x0d0c0b0a09080f0e);

	v[0] += v[1];
	v[1] = XBD_ROTL(v[1], 13) ^ v[0];
	v[0] = (lanes)_mm256_shuffle_epi32((__m256i)v[0], 0xb1);
	v[2] += v[3];
	v[3] = (lanes)_mm256_shuffle_epi8((__m256i)v[3], by_16) ^ v[2];
	v[0] += v[3];
	v[3] = XBD_ROTL(v[3], 21) ^ v[0];
	v[2] += v[1];
	v[1] = XBD_ROTL(v[1], 17) ^ v[2];
	v[2] = (lanes)_mm256_shuffle_epi32((__m256i)v[2], 0xb1);
}

AVX2 static inline void sip_word(lanes v[4], lanes word)
{
	v[3] ^= word;
	sip_round(v);
	sip_round(v);
	v[0] ^= word;
}

AVX2 static void compute_four(const struct xbd_key *key, const __m128i_u *a, const __m128i_u *b,
			      const __m128i_u *c, const __m128i_u *d, uint64_t *tag)
{
	const lanes zero = {0}, k0 = zero + key->k[0], k1 = zero + key->k[1];
	lanes v[4] = {k0 ^ 0x736f6d6570736575u, k1 ^ 0x646f72616e646f6du, k0 ^ 0x6c7967656e657261u,
		      k1 ^ 0x7465646279746573u};

#pragma GCC unroll 4
	for (unsigned i = 0; i < 4; i++) {
		__m256i ac = _mm256_loadu2_m128i(c + i, a + i);
		__m256i bd = _mm256_loadu2_m128i(d + i, b + i);

		sip_word(v, (lanes)_mm256_unpacklo_epi64(ac, bd));
		sip_word(v, i < 3 ? (lanes)_mm256_unpackhi_epi64(ac, bd) : zero + (56ull << 56));
	}
	v[2] ^= 0xff;
#pragma GCC unroll 4
	for (unsigned i = 0; i < 4; i++)
		sip_round(v);
	_mm256_storeu_si256((__m256i_u *)tag, (__m256i)(v[0] ^ v[1] ^ v[2] ^ v[3]));
}
#endif

void tags_compute(const struct xbd_key *key, const void *const *header, unsigned count,
		  uint64_t tag[TAGS_AT_ONCE])
{
#ifdef __x86_64__
	if (count > 1 && __builtin_cpu_supports("avx2")) {
		compute_four(key, header[0], header[1], header[count > 2 ? 2 : 1],
			     header[count - 1], tag);
		return;
	}
#endif
	for (unsigned i = 0; i < count; i++) {
		__u64 words[7];

		memcpy(words, header[i], sizeof(words));
		tag[i] = xbd_siphash56(key, words);
	}
}
