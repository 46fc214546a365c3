/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Fuzzes the check of received packets: byte 0 of the input picks the receiving side and whether
 * tag and body checksum are made right first (else hardly anything gets past them), the rest is the
 * datagram. What is accepted has to keep the rules its receivers rely on, and has to be what the
 * encoder makes of the same message.
 */
#include <string.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "engine/core/codec.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum how { TO_CLIENT = 0x01, SIGN = 0x02, SUM = 0x04, FIT = 0x08, SEALED = 0x10 };

static struct xbd_keyring kr;

/* Make the packet's sums right, as a peer that is wrong in other ways would. */
static void make_right(uint8_t *pkt, size_t len, uint8_t how)
{
	struct xbd_hdr h;

	if (len < sizeof(h))
		return;
	memcpy(&h, pkt, sizeof(h));
	if (how & FIT) {
		h.magic = XBD_MAGIC;
		h.version = XBD_VERSION;
		h.key = how & SEALED ? 5 : 0;
		h.len = (uint16_t)(len - sizeof(h));
		if (h.key && h.len >= sizeof(struct xbd_seal))
			h.len -= sizeof(struct xbd_seal);
	}
	if (how & SUM)
		h.crc = crc32c(0, pkt + sizeof(h), len - sizeof(h));
	if (how & SIGN)
		h.tag = xbd_siphash56(&kr.key[h.key % XBD_KEYS], (const __u64 *)&h);
	memcpy(pkt, &h, sizeof(h));
}

static bool is_data(uint8_t type)
{
	return type == XBD_T_WRITE || type == XBD_T_DATA || type == XBD_T_REPAIR ||
	       type == XBD_T_KEEP;
}

static struct xbd_units units_of(const struct xbd_hdr *h)
{
	struct frag_set set = {0};

	XBD_ASSERT(frag_set_add(&set, frag_locate(h->frag, h->len), h->len));
	return frag_set_report(&set);
}

static void check_rules(const struct xbd_msg *m)
{
	const struct xbd_hdr *h = &m->h;

	XBD_ASSERT(h->len == m->body_len && m->body_len <= XBD_BODY_MAX);
	XBD_ASSERT(h->shard < XBD_SHARDS_MAX);
	XBD_ASSERT(xbd_type_known(h->type));
	XBD_ASSERT(h->sender < XBD_SLOTS || h->sender == XBD_SLOT_NONE);
	XBD_ASSERT(!xbd_type_fenced(h->type) || XBD_VER_EPOCH(h->ver) > 0);
	if (xbd_is_probe(h)) {
		XBD_ASSERT(h->nfrag == 1 && m->body_len >= XBD_FRAG_MIN);
		return;
	}
	if (!is_data(h->type) && h->type != XBD_T_READ && h->type != XBD_T_PEEK) {
		XBD_ASSERT(h->nfrag == 0 && m->body_len <= XBD_CONTROL_MAX);
		return;
	}
	XBD_ASSERT(h->count >= 1 && h->block + h->count <= XBD_BLOCKS_END);
	if (h->nfrag) {
		struct xbd_units u = units_of(h);
		uint32_t n = (uint32_t)(__builtin_popcountll(u.bits[0]) +
					__builtin_popcountll(u.bits[1]));

		XBD_ASSERT(h->count <= XBD_OP_BLOCKS);
		XBD_ASSERT(frag_offset(h) + h->len <= h->count * XBD_BLOCK_SIZE);
		XBD_ASSERT(frag_offset(h) % XBD_BLOCK_SIZE + h->len <= XBD_BLOCK_SIZE);
		XBD_ASSERT(h->len == XBD_FRAG_THIRD ? n == 1u + (h->frag % 3 == 1)
						    : n * XBD_UNIT == h->len);
	} else {
		XBD_ASSERT(m->body_len == 0);
	}
}

/* The message as its sender had it; for a fragment with the rest of the operation zero. */
static struct xbd_send sent(const struct xbd_msg *m)
{
	static uint8_t body[XBD_OP_BLOCKS * XBD_BLOCK_SIZE];
	static uint32_t crc[XBD_OP_BLOCKS];
	static uint64_t vers[XBD_OP_BLOCKS];
	static struct xbd_units skip;
	const struct xbd_hdr *h = &m->h;
	struct xbd_send s = {
		.type = h->type,
		.flags = h->flags,
		.sender = h->sender,
		.status = XBD_STATUS(h->stamp),
		.count = h->count,
		.shard = h->shard,
		.block = h->block,
		.ver = h->ver,
		.ver2 = h->ver2,
		.commit = h->commit,
		.stamp = h->stamp & XBD_STAMP_MASK,
		.body = m->body_len ? m->body : NULL,
		.body_len = m->body_len,
	};

	if (h->nfrag && !xbd_is_probe(h)) {
		struct xbd_units u = units_of(h);

		memcpy(body + frag_offset(h), m->body, m->body_len);
		for (unsigned i = 0; i < XBD_OP_BLOCKS; i++) {
			crc[i] = h->crc;
			vers[i] = h->ver2;
		}
		skip = (struct xbd_units){{~u.bits[0], ~u.bits[1]}};
		s.body = body;
		s.body_len = h->count * XBD_BLOCK_SIZE;
		s.crc = crc;
		s.vers = h->type == XBD_T_DATA ? vers : NULL;
		s.skip = &skip;
	}
	return s;
}

static void check_same_again(const struct xbd_msg *m)
{
	struct xbd_send s = sent(m);
	struct codec_iter it;
	struct xbd_hdr h, want = m->h;
	const uint8_t *body;
	uint32_t len;

	kr.use = m->h.key;
	codec_begin(&it, &s, &kr, m->h.nfrag ? m->h.len : 1024);
	if (!m->h.nfrag && it.nfrag > 1) /* few acknowledgements: not sealed, but sent apart */
		return;
	XBD_ASSERT(codec_next(&it, &h, &body, &len));
	if (!m->body_len || xbd_seal_len(&want) ||
	    xbd_is_probe(&want)) { /* the sum means nothing and is not looked at */
		want.crc = 0;
		if (want.type == XBD_T_COPY) /* nor is the tag of a sealed body */
			want.ver2 = h.ver2;
		want.tag = xbd_siphash56(&kr.key[want.key], (const __u64 *)&want);
	}
	XBD_ASSERT(memcmp(&h, &want, sizeof(h)) == 0);
	XBD_ASSERT(len == m->body_len && (!len || memcmp(body, m->body, len) == 0));
	XBD_ASSERT(!codec_next(&it, &h, &body, &len));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static uint8_t pkt[XBD_PACKET_MAX + 8];
	enum xbd_side side;
	struct xbd_msg m;
	int v;

	if (size < 1 || size - 1 > sizeof(pkt))
		return 0;
	codec_keyring_public(&kr);
	kr.live |= 1u << 5;
	side = data[0] & TO_CLIENT ? XBD_SIDE_CLIENT : XBD_SIDE_STORE;
	if ((data[0] & (SIGN | SUM | FIT)) == 0) {
		v = codec_decode(&m, data + 1, size - 1, &kr, side); /* reads past the end show */
	} else {
		memcpy(pkt, data + 1, size - 1);
		make_right(pkt, size - 1, data[0]);
		v = codec_decode(&m, pkt, size - 1, &kr, side);
	}
	XBD_ASSERT(v >= 0 && v < XBD_V_END);
	if (v != XBD_V_ACCEPTED)
		return 0;
	check_rules(&m);
	check_same_again(&m);
	XBD_ASSERT(xbd_check(&m.h, m.body_len + xbd_seal_len(&m.h), !side) == XBD_V_DIRECTION);
	return 0;
}
