/* SPDX-License-Identifier: BSD-2-Clause */
/* For make_vectors.c alone: builds one packet at a time, and prints it. */
#ifndef XBD_TEST_VECTOR_BUILDER_H
#define XBD_TEST_VECTOR_BUILDER_H

#include "vectors.h"

#define SHARD 7u
#define EPOCH 3u

static struct xbd_keyring kr;
static uint8_t zeroes[XBD_OP_BLOCKS * XBD_BLOCK_SIZE];

/* A packet being made. */
static struct {
	uint8_t bytes[VECTOR_BYTES];
	uint32_t len;
} p;

static inline struct xbd_hdr *hdr(void)
{
	return (struct xbd_hdr *)p.bytes;
}

static inline void sign(void)
{
	hdr()->tag = xbd_siphash56(&kr.key[hdr()->key % XBD_KEYS], (const __u64 *)p.bytes);
}

static inline uint32_t run_at(uint32_t i)
{
	uint32_t n = 1;

	while (i + n < p.len && p.bytes[i + n] == p.bytes[i])
		n++;
	return n;
}

static inline void print_bytes(void)
{
	bool gap = true; /* between groups: of at most eight bytes, and around runs */

	for (uint32_t i = 0, n; i < p.len; i += n) {
		n = run_at(i);
		if (n > 8) {
			printf(" %02x*%u", p.bytes[i], n);
			gap = true;
			continue;
		}
		n = 1;
		printf("%s%02x", gap ? " " : "", p.bytes[i]);
		gap = i % 8 == 7;
	}
}

static inline void emit(enum xbd_side side, int verdict, const char *name)
{
	printf("%s %s \"%s\"", side == XBD_SIDE_STORE ? "STORE" : "CLIENT", verdict_names[verdict],
	       name);
	print_bytes();
	printf("\n");
}

/* The k-th packet of a message. */
static inline void make(const struct xbd_send *s, uint32_t frag_len, unsigned k)
{
	struct codec_iter it;
	const uint8_t *body;
	uint32_t len;

	codec_begin(&it, s, &kr, frag_len);
	do {
		if (!codec_next(&it, hdr(), &body, &len))
			abort();
	} while (k--);
	if (len)
		memcpy(p.bytes + sizeof(struct xbd_hdr), body, len);
	memset(p.bytes + sizeof(struct xbd_hdr) + len, 0, sizeof(struct xbd_seal));
	p.len = (uint32_t)sizeof(struct xbd_hdr) + len + xbd_seal_len(hdr());
}

static inline struct xbd_send message(uint8_t type)
{
	return (struct xbd_send){.type = type,
				 .sender = xbd_type_to_store(type) ? XBD_SLOT_NONE : 1,
				 .shard = SHARD,
				 .ver = XBD_VER(EPOCH, 41),
				 .stamp = 0x1122334455};
}

static inline struct xbd_send with_body(uint8_t type, const void *body, uint32_t len)
{
	struct xbd_send s = message(type);

	s.body = body;
	s.body_len = len;
	return s;
}

static inline struct xbd_send with_data(uint8_t type, uint16_t blocks)
{
	static uint32_t crc[XBD_OP_BLOCKS];
	struct xbd_send s = with_body(type, zeroes, blocks * XBD_BLOCK_SIZE);

	for (uint32_t i = 0; i < blocks; i++)
		crc[i] = 0xc0ffee00 + i; /* of whole blocks: not checked per packet */
	s.count = blocks;
	s.block = 100;
	s.crc = crc;
	return s;
}

static inline enum xbd_side side_of(uint8_t type)
{
	return xbd_type_to_store(type) ? XBD_SIDE_STORE : XBD_SIDE_CLIENT;
}

static inline void good(const struct xbd_send *s, uint32_t frag_len, unsigned k, const char *name)
{
	make(s, frag_len, k);
	emit(side_of(s->type), XBD_V_ACCEPTED, name);
}

static inline void start_write(void)
{
	struct xbd_send s = with_data(XBD_T_WRITE, 1);

	make(&s, 1024, 1);
}

static inline void start_info(void)
{
	struct xbd_send s = message(XBD_T_INFO);

	make(&s, 1024, 0);
}

static inline void refused(int verdict, const char *name)
{
	if (p.len >= sizeof(struct xbd_hdr))
		sign();
	emit(XBD_SIDE_STORE, verdict, name);
}

#endif
