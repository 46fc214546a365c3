/* SPDX-License-Identifier: BSD-2-Clause */
/* Sealed bodies: what was sealed opens, whatever was changed does not, and no nonce comes twice. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "sys/keys/keys.h"
#include "sys/keys/seal.h"

#define HEAD ((uint32_t)sizeof(struct xbd_hdr))
#define SEAL ((uint32_t)sizeof(struct xbd_seal))

static struct xbd_keyring kr;
static struct sealer *ours, *theirs;
static uint8_t data[XBD_BLOCK_SIZE];

struct packet {
	uint8_t bytes[XBD_PACKET_MAX];
	uint32_t len;
};

static int setup(void **state)
{
	struct keys_file f = {.n = 2, .line = {{.id = 5}, {.id = 6}}};

	for (uint8_t i = 0; i < KEYS_SECRET; i++)
		f.line[0].secret[i] = i;
	memset(f.line[1].secret, 1, KEYS_SECRET);
	for (uint32_t i = 0; i < sizeof(data); i++)
		data[i] = (uint8_t)(i * 7 + i / 256);
	ours = sealer_new();
	theirs = sealer_new();
	return keys_ring(&f, &kr) || !ours || !theirs;
}

static int teardown(void **state)
{
	sealer_free(ours);
	sealer_free(theirs);
	return 0;
}

/* A write of one block, in one packet. */
static struct packet make(struct sealer *by, uint32_t frag_len)
{
	static const uint32_t crc = 0xc0ffee11;
	struct xbd_send s = {.type = XBD_T_WRITE,
			     .sender = XBD_SLOT_NONE,
			     .count = 1,
			     .shard = 7,
			     .ver = XBD_VER(3, 41),
			     .body = data,
			     .body_len = sizeof(data),
			     .crc = &crc};
	struct packet p;
	struct codec_iter it;
	struct xbd_hdr h;
	const uint8_t *body;
	uint32_t len;

	codec_begin(&it, &s, &kr, frag_len);
	assert_true(codec_next(&it, &h, &body, &len));
	assert_int_equal(it.crc, crc);
	assert_int_equal(h.crc, 0);
	memcpy(p.bytes, &h, HEAD);
	assert_int_equal(seal_body(by, &kr, &h, it.crc, body, p.bytes + HEAD), 0);
	p.len = HEAD + len + SEAL;
	return p;
}

static int open_packet(struct packet *p, struct xbd_msg *m)
{
	int v = codec_decode(m, p->bytes, p->len, &kr, XBD_SIDE_STORE);

	return v == XBD_V_ACCEPTED ? seal_open(theirs, &kr, m) : v;
}

/* Made by another implementation, from the text in proto/keys.md. */
static void the_format_is_that_of_the_protocol(void **state)
{
	static const uint8_t golden[] = {
		0xbd, 0x01, 0x08, 0x00, 0x07, 0x00, 0x00, 0x00, 0x29, 0x00, 0x00, 0x00, 0x00, 0x03,
		0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x18, 0x00, 0x00, 0x00, 0x00, 0x00,
		0x05, 0xff, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
		0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x55, 0x44, 0x33, 0x22, 0x11, 0x00, 0x00, 0x00,
		0xdd, 0x93, 0xe2, 0xa1, 0xb4, 0x5b, 0x74, 0x06, 0x0e, 0x75, 0x0f, 0x1d, 0x68, 0x87,
		0xc1, 0x26, 0xc3, 0xf4, 0x96, 0x0c, 0x00, 0xc5, 0xef, 0x47, 0xea, 0x01, 0xe2, 0x51,
		0xf3, 0x9f, 0x87, 0x0e, 0xaf, 0x2f, 0x70, 0x35, 0x04, 0x03, 0x02, 0x01, 0xa0, 0xa1,
		0xa2, 0xa3, 0xa4, 0xa5, 0xa6, 0xa7, 0xa8, 0xa9, 0xaa, 0xab, 0x24, 0x3e, 0xd9, 0x0b,
		0x08, 0xbc, 0x72, 0x37, 0xa4, 0xdc, 0x10, 0x6c, 0xb2, 0xaa, 0x5d, 0xbb,
	};
	struct packet p = {.len = sizeof(golden)};
	uint8_t sevens[24];
	struct xbd_msg m;

	memcpy(p.bytes, golden, sizeof(golden));
	memset(sevens, 7, sizeof(sevens));
	assert_int_equal(open_packet(&p, &m), XBD_V_ACCEPTED);
	assert_int_equal(m.body_len, sizeof(sevens));
	assert_memory_equal(m.body, sevens, sizeof(sevens));
	assert_int_equal(m.h.crc, 0xc0ffee00);
}

static void what_was_sealed_opens(void **state)
{
	for (uint32_t frag_len = 1024; frag_len <= 4096; frag_len *= 2) {
		struct packet p = make(ours, frag_len);
		struct xbd_msg m;

		assert_memory_not_equal(p.bytes + HEAD, data, 64);
		assert_int_equal(open_packet(&p, &m), XBD_V_ACCEPTED);
		assert_int_equal(m.body_len, frag_len);
		assert_memory_equal(m.body, data, frag_len);
		assert_int_equal(m.h.crc, 0xc0ffee11);
	}
}

/* As AF_XDP delivers it: in two buffers, cut anywhere. */
static void it_opens_in_two_pieces(void **state)
{
	for (uint32_t first = 1; first <= 1024 + SEAL; first += first > 1000 ? 1 : 37) {
		struct packet p = make(ours, 1024);
		uint8_t rest[1024 + SEAL], whole[1024];
		struct xbd_msg m;

		memcpy(rest, p.bytes + HEAD + first, 1024 + SEAL - first);
		assert_int_equal(codec_decode(&m, p.bytes, p.len, &kr, XBD_SIDE_STORE),
				 XBD_V_ACCEPTED);
		memset(p.bytes + HEAD + first, 0xee, 1024 + SEAL - first);
		m.first = first;
		m.rest = first < 1024 + SEAL ? rest : NULL;
		assert_int_equal(seal_open(theirs, &kr, &m), XBD_V_ACCEPTED);
		assert_true(!m.rest || m.first < m.body_len);
		codec_copy_body(whole, &m);
		assert_memory_equal(whole, data, sizeof(whole));
	}
}

static void every_changed_byte_is_noticed(void **state)
{
	for (uint32_t at = 0; at < HEAD + 1024 + SEAL; at++) {
		struct packet p = make(ours, 1024);
		struct xbd_hdr *h = (struct xbd_hdr *)p.bytes;
		struct xbd_msg m;
		int v;

		p.bytes[at] ^= (uint8_t)(1 + at % 255);
		if (at < HEAD - 8) /* even by somebody who can sign headers */
			h->tag = xbd_siphash56(&kr.key[h->key % XBD_KEYS], (const __u64 *)h);
		v = open_packet(&p, &m);
		assert_int_not_equal(v, XBD_V_ACCEPTED);
		if (at >= HEAD)
			assert_int_equal(v, XBD_V_SEAL);
	}
}

/* The body of one packet behind the header of another. */
static void a_body_belongs_to_its_header(void **state)
{
	struct packet a = make(ours, 1024), b = make(ours, 1024);
	struct xbd_hdr *h = (struct xbd_hdr *)a.bytes;
	struct xbd_msg m;

	h->ver++;
	h->tag = xbd_siphash56(&kr.key[h->key], (const __u64 *)h);
	memcpy(a.bytes + HEAD, b.bytes + HEAD, 1024 + SEAL);
	assert_int_equal(open_packet(&a, &m), XBD_V_SEAL);
	assert_int_equal(open_packet(&b, &m), XBD_V_ACCEPTED);
}

static struct xbd_seal *seal_of(struct packet *p)
{
	return (struct xbd_seal *)(p->bytes + p->len - SEAL);
}

static void no_nonce_comes_twice(void **state)
{
	struct sealer *other = sealer_new();
	struct packet a = make(ours, 1024), b = make(ours, 1024), c = make(other, 1024), d;

	assert_memory_equal(seal_of(&a)->session, seal_of(&b)->session, XBD_SESSION);
	assert_int_equal(seal_of(&a)->count + 1, seal_of(&b)->count);
	assert_memory_not_equal(a.bytes + HEAD, b.bytes + HEAD, 1024);
	assert_memory_not_equal(seal_of(&a)->session, seal_of(&c)->session, XBD_SESSION);
	kr.use = 6; /* another secret, another session */
	d = make(ours, 1024);
	kr.use = 5;
	assert_memory_not_equal(seal_of(&a)->session, seal_of(&d)->session, XBD_SESSION);
	sealer_free(other);
}

/* More senders than there are places: all of them are understood all the time. */
static void many_senders_are_understood(void **state)
{
	enum { SENDERS = 1200 };
	struct sealer **all = calloc(SENDERS, sizeof(*all));
	struct xbd_msg m;

	for (unsigned round = 0; round < 3; round++)
		for (unsigned i = 0; i < SENDERS; i++) {
			struct packet p;

			all[i] = all[i] ? all[i] : sealer_new();
			p = make(all[i], 1024);
			assert_int_equal(open_packet(&p, &m), XBD_V_ACCEPTED);
			assert_memory_equal(m.body, data, 1024);
		}
	for (unsigned i = 0; i < SENDERS; i++)
		sealer_free(all[i]);
	free(all);
}

/* An id comes back after three rotations, with another secret. */
static void an_id_may_get_another_secret(void **state)
{
	struct xbd_keyring before = kr;
	struct packet a = make(ours, 1024), b;
	struct xbd_msg m;

	kr.seal[5][0] ^= 1;
	b = make(ours, 1024);
	assert_memory_not_equal(seal_of(&a)->session, seal_of(&b)->session, XBD_SESSION);
	assert_int_equal(open_packet(&b, &m), XBD_V_ACCEPTED);
	assert_int_equal(open_packet(&a, &m), XBD_V_SEAL);
	kr = before;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_format_is_that_of_the_protocol),
		cmocka_unit_test(what_was_sealed_opens),
		cmocka_unit_test(it_opens_in_two_pieces),
		cmocka_unit_test(every_changed_byte_is_noticed),
		cmocka_unit_test(a_body_belongs_to_its_header),
		cmocka_unit_test(no_nonce_comes_twice),
		cmocka_unit_test(many_senders_are_understood),
		cmocka_unit_test(an_id_may_get_another_secret),
	};

	return cmocka_run_group_tests(tests, setup, teardown);
}
