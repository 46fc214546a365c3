/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/core/codec.h"

#include <string.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/minmax.h"

/* IPv6 + UDP + our header and the seal: what a datagram carries besides the fragment. */
#define OVERHEAD (40u + 8u + sizeof(struct xbd_hdr) + sizeof(struct xbd_seal))

void codec_keyring_public(struct xbd_keyring *kr)
{
	memset(kr, 0, sizeof(*kr));
	kr->live = 1;
}

static bool carries_data(const struct xbd_send *s)
{
	return s->crc != NULL;
}

/* Is it a PING as long as a fragment, or its answer? */
static bool is_probe(const struct xbd_send *s)
{
	return s->body_len && (s->type == XBD_T_PING || s->type == XBD_T_PONG);
}

/*
 * How many further acknowledgements leave in headers of their own. They do if the body would have
 * to be sealed and they are few: BPF programs on the way can read them then, and to seal and open a
 * body costs more than a packet.
 */
static uint32_t count_separate_acks(const struct xbd_send *s, const struct xbd_keyring *kr)
{
	uint32_t n = s->body_len / (uint32_t)sizeof(struct xbd_ack);

	if (s->type != XBD_T_ACK || s->flags & XBD_F_PARTIAL || !(kr->use & XBD_KEY_SEALS))
		return 0;
	return n <= CODEC_ACKS_APART ? n : 0;
}

static void fill_header(struct xbd_hdr *h, const struct xbd_send *s, uint8_t key)
{
	*h = (struct xbd_hdr){
		.magic = XBD_MAGIC,
		.version = XBD_VERSION,
		.type = s->type,
		.flags = s->flags,
		.shard = s->shard,
		.ver = s->ver,
		.block = s->block,
		.key = key,
		.sender = s->sender,
		.count = s->count,
		.ver2 = s->ver2,
		.commit = s->commit,
		.stamp = XBD_STAMP(s->stamp, s->status),
	};
}

static void set_ack(struct xbd_hdr *h, const struct xbd_ack *a)
{
	h->ver = a->ver;
	h->block = a->block;
	h->count = a->count;
	h->flags = a->flags;
	h->stamp = XBD_STAMP(h->stamp, a->status);
}

/* A checksum can be kept while the body changes, and the body of COPY says where data goes. */
static uint64_t tag_body(const struct xbd_key *key, const uint8_t *body, uint32_t len)
{
	__u64 tag = 0;

	for (uint32_t at = 0; at < len; at += 48) {
		__u64 words[7] = {tag};

		memcpy(&words[1], body + at, min_u64(len - at, 48));
		tag = xbd_siphash56(key, words);
	}
	return tag;
}

static struct xbd_hdr *add_packet(struct codec_iter *it, uint32_t n, const struct xbd_hdr *like,
				  const uint8_t *body, uint32_t crc)
{
	struct xbd_hdr *h = &it->headers[n];

	*h = *like;
	h->crc = like->key & XBD_KEY_SEALS ? 0
					   : crc; /* it would tell something about the contents */
	it->header[n] = h;
	it->body[n] = body;
	it->crcs[n] = crc;
	return h;
}

static void encode_control(struct codec_iter *it, const struct xbd_send *s,
			   const struct xbd_keyring *kr)
{
	struct xbd_hdr h;

	XBD_ASSERT(s->body_len <= (is_probe(s) ? XBD_BODY_MAX : XBD_CONTROL_MAX));
	it->nfrag = 1 + count_separate_acks(s, kr);
	it->len = it->nfrag > 1 ? 0 : s->body_len;
	fill_header(&h, s, kr->use);
	h.len = (uint16_t)it->len;
	h.nfrag = is_probe(s); /* a fragment of nothing: only its length counts */
	if (h.type == XBD_T_COPY)
		h.ver2 = tag_body(&kr->key[h.key], s->body, h.len);
	add_packet(it, 0, &h, s->body, h.len && !h.nfrag ? crc32c(0, s->body, h.len) : 0);
	for (uint32_t k = 1; k < it->nfrag; k++)
		set_ack(add_packet(it, k, &h, s->body, 0), (const struct xbd_ack *)s->body + k - 1);
}

/* A fragment is sent unless the receiver has all of its units. */
static void encode_data(struct codec_iter *it, const struct xbd_send *s, uint8_t key,
			uint32_t frag_len)
{
	uint32_t per_block = xbd_frags_per_block(frag_len), n = 0;
	struct frag_place place[FRAG_UNITS];
	struct xbd_hdr like;

	XBD_ASSERT(s->count <= XBD_OP_BLOCKS && s->body_len == s->count * XBD_BLOCK_SIZE);
	fill_header(&like, s, key);
	like.nfrag = (uint8_t)(s->count * per_block);
	like.len = (uint16_t)frag_len;
	for (uint32_t i = 0; i < per_block; i++)
		place[i] = frag_locate(i, frag_len);
	for (uint32_t b = 0; b < s->count; b++) {
		const uint8_t *block = (const uint8_t *)s->body + (size_t)b * XBD_BLOCK_SIZE;
		uint64_t missing =
			s->skip ? ~s->skip->bits[b * FRAG_UNITS / 64] >> b * FRAG_UNITS % 64
				: FRAG_UNITS_ALL;

		if (!(missing & FRAG_UNITS_ALL))
			continue;
		if (s->vers)
			like.ver2 = s->vers[b];
		for (uint32_t i = 0; i < per_block; i++)
			if (missing & place[i].units)
				add_packet(it, n++, &like, block + place[i].offset, s->crc[b])
					->frag = (uint8_t)(b * per_block + i);
	}
	it->nfrag = n;
	it->len = frag_len;
}

void codec_begin(struct codec_iter *it, const struct xbd_send *s, const struct xbd_keyring *kr,
		 uint32_t frag_len)
{
	XBD_ASSERT(xbd_frags_per_block(frag_len) && kr->use < XBD_KEYS);
	it->next = it->crc = 0;
	if (carries_data(s))
		encode_data(it, s, kr->use, frag_len);
	else
		encode_control(it, s, kr);
	for (uint32_t at = 0; at < it->nfrag; at += TAGS_AT_ONCE) {
		unsigned n = min_u64(it->nfrag - at, TAGS_AT_ONCE);
		uint64_t tag[TAGS_AT_ONCE];

		tags_compute(&kr->key[kr->use], it->header + at, n, tag);
		for (unsigned i = 0; i < n; i++)
			it->headers[at + i].tag = tag[i];
	}
}

bool codec_next(struct codec_iter *it, struct xbd_hdr *h, const uint8_t **body, uint32_t *len)
{
	uint32_t n = it->next;

	if (n == it->nfrag)
		return false;
	it->next++;
	it->crc = it->crcs[n];
	*h = it->headers[n];
	*body = it->body[n];
	*len = it->len;
	return true;
}

uint64_t codec_check_tags(const void *const *pkt, unsigned count, const struct xbd_keyring *kr)
{
	uint64_t right = 0, tag[TAGS_AT_ONCE];

	XBD_ASSERT(count <= 64);
	for (unsigned at = 0; at < count; at += TAGS_AT_ONCE) {
		const uint8_t *const *p = (const uint8_t *const *)pkt + at;
		unsigned n = min_u64(count - at, TAGS_AT_ONCE);
		uint8_t id = p[0][offsetof(struct xbd_hdr, key)];

		if (id >= XBD_KEYS || !(kr->live >> id & 1))
			continue;
		tags_compute(&kr->key[id], pkt + at, n, tag);
		for (unsigned i = 0; i < n; i++)
			if (p[i][offsetof(struct xbd_hdr, key)] == id &&
			    !memcmp(p[i] + offsetof(struct xbd_hdr, tag), &tag[i], sizeof(*tag)))
				right |= 1ull << (at + i);
	}
	return right;
}

int codec_decode(struct xbd_msg *m, const void *pkt, size_t len, const struct xbd_keyring *kr,
		 enum xbd_side side)
{
	return codec_decode_checked(m, pkt, len, kr, side, false);
}

int codec_decode_checked(struct xbd_msg *m, const void *pkt, size_t len,
			 const struct xbd_keyring *kr, enum xbd_side side, bool tag_checked)
{
	int v;

	if (len < sizeof(m->h) || len > XBD_PACKET_MAX)
		return XBD_V_SHORT;
	memcpy(&m->h, pkt, sizeof(m->h));
	m->body_len = m->h.len;
	m->body = (const uint8_t *)pkt + sizeof(m->h);
	m->rest = NULL;
	m->more = 0;
	v = xbd_check(&m->h, (uint32_t)(len - sizeof(m->h)), side);
	if (v != XBD_V_ACCEPTED)
		return v;
	if (!tag_checked)
		v = xbd_check_tag(&m->h, kr->key, kr->live);
	if (v != XBD_V_ACCEPTED || xbd_seal_len(&m->h))
		return v;
	/* a fragment's checksum covers its whole block: its receiver checks it when all is there */
	if (m->h.nfrag == 0 && m->body_len && crc32c(0, m->body, m->body_len) != m->h.crc)
		return XBD_V_BODY_CRC;
	if (m->h.type == XBD_T_COPY &&
	    tag_body(&kr->key[m->h.key], m->body, m->body_len) != m->h.ver2)
		return XBD_V_TAG;
	return XBD_V_ACCEPTED;
}

void codec_copy_body(void *to, const struct xbd_msg *m)
{
	uint32_t first = m->rest ? m->first : m->body_len;

	XBD_ASSERT(first <= m->body_len);
	memcpy(to, m->body, first);
	if (m->rest)
		memcpy((uint8_t *)to + first, m->rest, m->body_len - first);
}

uint32_t codec_frag_len(uint32_t mtu)
{
	if (mtu >= XBD_FRAG_MAX + OVERHEAD)
		return XBD_FRAG_MAX;
	return mtu >= 2048 + OVERHEAD ? 2048 : XBD_FRAG_MIN;
}

bool codec_thirds_fit(uint32_t mtu, bool ipv4, bool sealed)
{
	return mtu + (ipv4 ? 20 : 0) + (sealed ? 0 : sizeof(struct xbd_seal)) >=
	       XBD_FRAG_THIRD + OVERHEAD;
}
