/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/core/run.h"

#include <string.h>

#include "base/assert.h"
#include "base/bits.h"
#include "base/crc32c.h"

#define HEADER sizeof(struct xbd_hdr)

/* A header where it was received. */
typedef struct xbd_hdr __attribute__((aligned(1))) packed_header;
typedef uint64_t __attribute__((aligned(1))) packed_word;

static const packed_header *header_of(const struct xbd_packet *p)
{
	return (const packed_header *)p->bytes;
}

/* How many fragments may follow this packet in its run. */
static unsigned count_expected(const packed_header *h)
{
	if ((h->type != XBD_T_WRITE && h->type != XBD_T_DATA) || h->flags ||
	    h->key & XBD_KEY_SEALS || h->frag >= h->nfrag)
		return 0;
	return h->nfrag - h->frag - 1u;
}

/* Is *p the fragment after p[-1]? Only a new block may have another `crc` and `ver2`. */
static bool continues(const struct xbd_packet *p, bool new_block)
{
	const packed_word *a = (const packed_word *)p[-1].bytes, *b = (const packed_word *)p->bytes;

	if (p->source != p[-1].source || p->len != p[-1].len)
		return false;
	if ((a[0] ^ b[0]) | (a[1] ^ b[1]) | ((a[2] + (1ull << 32)) ^ b[2]) | (a[5] ^ b[5]) |
	    (a[6] ^ b[6]))
		return false;
	return new_block ? a[3] >> 32 == b[3] >> 32 : a[3] == b[3] && a[4] == b[4];
}

void run_begin(struct run_reader *r, const struct xbd_packet *packet, unsigned count,
	       const struct xbd_keyring *kr)
{
	uint64_t follows = 0, tagged = 0, right, wrong = 0;
	unsigned ntags = 0, expected = 0, per_block = 0, in_block = 0;
	const void *header[RUN_BATCH];

	XBD_ASSERT(count <= RUN_BATCH);
	for (unsigned i = 0; i < count; i++) {
		const packed_header *h = header_of(&packet[i]);

		if (expected && continues(&packet[i], ++in_block == per_block)) {
			follows |= 1ull << i;
			expected--;
			if (in_block < per_block)
				continue;
			in_block = 0;
		} else if (packet[i].len < HEADER) {
			expected = 0;
			continue;
		} else {
			per_block = xbd_frags_per_block(h->len);
			expected = per_block ? count_expected(h) : 0;
			in_block = expected ? h->frag % per_block : 0;
		}
		tagged |= 1ull << i;
		header[ntags++] = h;
	}
	right = ntags ? codec_check_tags(header, ntags, kr) : 0;
	if (first_bit(~right) < ntags)
		FOR_BITS (i, tagged) {
			wrong |= (~right & 1) << i;
			right >>= 1;
		}
	*r = (struct run_reader){packet, kr, 0, count, tagged & ~wrong, follows & ~wrong};
}

static void locate_body(struct xbd_msg *m, const struct xbd_packet *p)
{
	m->body = p->bytes + HEADER;
	m->rest = p->len > p->first ? p->rest : NULL;
	m->first = p->first - (uint32_t)HEADER;
	m->run = p;
}

int run_next(struct run_reader *r, struct xbd_msg *m, enum xbd_side side)
{
	const struct xbd_packet *p = &r->packet[r->at];
	int v;

	XBD_ASSERT(r->at < r->count);
	v = codec_decode_checked(m, p->bytes, p->len, r->kr, side, r->checked >> r->at & 1);
	locate_body(m, p);
	m->more = v == XBD_V_ACCEPTED ? first_bit(~(r->follows >> r->at >> 1)) : 0;
	r->at += 1 + m->more;
	return v;
}

struct xbd_msg run_fragment(const struct xbd_msg *m, uint32_t i)
{
	struct xbd_msg one = *m;

	XBD_ASSERT(i <= m->more);
	one.more = 0;
	if (i) {
		memcpy(&one.h, m->run[i].bytes, HEADER);
		locate_body(&one, &m->run[i]);
	}
	return one;
}

bool run_next_piece(const struct xbd_msg *m, struct run_piece *p)
{
	uint32_t i = p->first + p->count, per_block;
	const packed_header *h;

	if (i > m->more)
		return false;
	per_block = xbd_frags_per_block(m->h.len);
	h = i ? header_of(&m->run[i]) : &m->h;
	*p = (struct run_piece){
		frag_locate(m->h.frag + i, m->h.len), m->h.len, i, 1, h->crc, h->ver2};
	if (!p->at.offset && i + per_block <= 1 + m->more) {
		p->at.units = FRAG_UNITS_ALL;
		p->len = XBD_BLOCK_SIZE;
		p->count = per_block;
	}
	return true;
}

void run_copy(uint8_t *block, const struct xbd_msg *m, const struct run_piece *p)
{
	for (uint32_t i = p->first; i < p->first + p->count; i++) {
		struct xbd_msg one = run_fragment(m, i);

		codec_copy_body(block + frag_locate(one.h.frag, one.h.len).offset, &one);
	}
}

static bool find_thirds(const struct xbd_packet *packet, const uint8_t *third[3])
{
	for (unsigned i = 0; i < 3; i++)
		third[i] = packet[i].bytes + HEADER;
	return !packet[0].rest && !packet[1].rest && !packet[2].rest;
}

/* A block in one packet. If its last third spans two buffers, that is joined in `block`. */
static bool cut_in_thirds(const struct xbd_msg *m, uint8_t *block, const uint8_t *third[3])
{
	const uint32_t last = XBD_BLOCK_SIZE - XBD_FRAG_THIRD;

	third[0] = m->body;
	third[1] = m->body + XBD_FRAG_THIRD;
	third[2] = (m->rest ? block : m->body) + last;
	if (!m->rest)
		return true;
	if (m->first < 2 * XBD_FRAG_THIRD)
		return false;
	memcpy(block + last, m->body + last, m->first - last);
	memcpy(block + m->first, m->rest, XBD_BLOCK_SIZE - m->first);
	return true;
}

bool run_copy_last(uint8_t *block, const struct xbd_msg *m, const struct run_piece *p, uint64_t ver)
{
	uint32_t number = m->h.block + p->at.block;
	const uint8_t *third[3];
	bool in_thirds = p->count == 3 && find_thirds(&m->run[p->first], third);

	if (m->h.len == XBD_BLOCK_SIZE) {
		struct xbd_msg one = run_fragment(m, p->first);

		in_thirds = cut_in_thirds(&one, block, third);
	}
	if (in_thirds)
		return crc32c_copy_block(m->h.shard, number, ver, block, third) == p->crc;
	run_copy(block, m, p);
	return crc32c_block(m->h.shard, number, ver, block) == p->crc;
}
