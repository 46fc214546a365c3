/* SPDX-License-Identifier: BSD-2-Clause */
/* Encodes messages, and joins them into as few sends as possible. */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/udp.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "sys/net/udp/udp_private.h"

#define FRAGS_MAX     XBD_OP_UNITS
#define BARE_PER_SEND 32u
#define BARE_BYTES    (BARE_PER_SEND * sizeof(struct xbd_hdr))
#define LOOK_BACK     16u /* messages among which the bare headers for a peer are looked for */

_Static_assert(BARE_BYTES <= UDP_COPY_MAX, "they take the place of a body in the arena");
_Static_assert(FRAGS_MAX <= UDP_HDRS, "one message always fits an empty queue");
#define SEALED_MAX (XBD_OP_BLOCKS * XBD_BLOCK_SIZE + FRAGS_MAX * (uint32_t)sizeof(struct xbd_seal))
_Static_assert(UDP_COPY_MAX <= UDP_ARENA && SEALED_MAX <= UDP_ARENA, "and so does its body");

int udp_tx_init(struct udp *u)
{
	u->tx.arena = malloc(UDP_ARENA);
	u->tx.gso = true;
	return u->tx.arena ? 0 : -ENOMEM;
}

void udp_tx_free(struct udp *u)
{
	free(u->tx.arena);
}

bool udp_pending(const struct udp *u)
{
	return u->tx.nmsgs != 0;
}

static bool is_sealed(const struct xbd_send *s, const struct xbd_keyring *kr)
{
	return s->body_len && kr->use & XBD_KEY_SEALS;
}

/* Bytes of the arena that a message may take. */
static size_t max_arena_bytes(const struct xbd_send *s, const struct xbd_keyring *kr)
{
	return is_sealed(s, kr) ? SEALED_MAX : UDP_COPY_MAX;
}

/* The body must stay until the flush, so it is copied. Not if it is large: then the caller flushes
 * at once. And not if it is sealed: sealing makes a copy. */
static const void *keep_body(struct udp *u, const struct xbd_send *s, const struct xbd_keyring *kr)
{
	struct udp_tx *tx = &u->tx;
	uint8_t *copy = tx->arena + tx->used;

	if (!s->body_len || s->body_stays || s->body_len > UDP_COPY_MAX || is_sealed(s, kr))
		return s->body;
	XBD_ASSERT(tx->used + s->body_len <= UDP_ARENA);
	memcpy(copy, s->body, s->body_len);
	u->count->copied_bytes += s->crc ? s->body_len : 0;
	tx->used += (s->body_len + 63u) & ~63u;
	return copy;
}

/* The sealed body, in the arena; NULL = it cannot be sealed. */
static const uint8_t *seal_into_arena(struct udp *u, const struct xbd_keyring *kr, uint32_t crc,
				      const struct xbd_hdr *h, const uint8_t *body)
{
	struct udp_tx *tx = &u->tx;
	uint8_t *to = tx->arena + tx->used;

	XBD_ASSERT(tx->sealer && tx->used + h->len + sizeof(struct xbd_seal) <= UDP_ARENA);
	if (seal_body(tx->sealer, kr, h, crc, body, to))
		return NULL;
	tx->used += h->len + sizeof(struct xbd_seal);
	u->count->copied_bytes += h->nfrag ? h->len : 0;
	return to;
}

static struct bundle encode_message(struct udp *u, struct udp_lane *lane, const struct xbd_send *s,
				    const struct xbd_keyring *kr, uint32_t frag_len)
{
	struct udp_tx *tx = &u->tx;
	struct xbd_send kept = *s;
	struct bundle b = {.iov = &lane->iov[lane->niov]};
	struct codec_iter it;
	uint32_t seal;

	kept.body = keep_body(u, s, kr);
	codec_begin(&it, &kept, kr, frag_len);
	seal = it.nfrag ? xbd_seal_len(it.headers) : 0;
	b.step = it.len ? 2 : 1;
	b.packet_len = (uint32_t)sizeof(struct xbd_hdr) + it.len + seal;
	for (uint32_t i = 0; i < it.nfrag; i++) {
		struct xbd_hdr *h = &tx->hdr[tx->nhdrs + b.n];
		struct iovec *iov = &b.iov[b.n * b.step];
		const uint8_t *body = it.body[i];

		*h = it.headers[i];
		if (seal && !(body = seal_into_arena(u, kr, it.crcs[i], h, body))) {
			u->count->tx_dropped++;
			continue;
		}
		iov[0] = (struct iovec){h, sizeof(*h)};
		if (it.len)
			iov[1] = (struct iovec){(void *)body, it.len + seal};
		b.n++;
	}
	tx->nhdrs += b.n;
	lane->niov += b.n * b.step;
	return b;
}

static void add_control(struct msghdr *m, int level, int type, const void *value, size_t len)
{
	struct cmsghdr *c = (void *)((uint8_t *)m->msg_control + m->msg_controllen);

	c->cmsg_level = level;
	c->cmsg_type = type;
	c->cmsg_len = CMSG_LEN(len);
	memcpy(CMSG_DATA(c), value, len);
	m->msg_controllen += CMSG_SPACE(len);
}

static void add_segment_len(struct msghdr *m, const struct bundle *b)
{
	struct udp_control *control = m->msg_control;

	if (!control->segmented)
		add_control(m, SOL_UDP, UDP_SEGMENT, &(uint16_t){(uint16_t)b->packet_len}, 2);
	control->segmented = true;
}

/* A peer takes answers only from the address that it has asked. */
static void add_source(const struct udp *u, struct msghdr *m, const struct peer *to)
{
	struct in_pktinfo v4 = {.ipi_spec_dst.s_addr = to->link.local.s6_addr32[3]};
	struct in6_pktinfo v6 = {.ipi6_addr = to->link.local, .ipi6_ifindex = to->key.scope};

	if (IN6_IS_ADDR_UNSPECIFIED(&to->link.local))
		return;
	if (u->family == AF_INET)
		add_control(m, IPPROTO_IP, IP_PKTINFO, &v4, sizeof(v4));
	else
		add_control(m, IPPROTO_IPV6, IPV6_PKTINFO, &v6, sizeof(v6));
}

/* Queue packets [at, at + n) of a bundle to one peer. */
static void queue_packets(struct udp *u, const struct peer *to, const struct bundle *b, unsigned at,
			  unsigned n)
{
	struct udp_tx *tx = &u->tx;
	struct msghdr *m;

	if (tx->nmsgs == UDP_MSGS)
		udp_flush_messages(u);
	m = &tx->msg[tx->nmsgs].msg_hdr;
	*m = (struct msghdr){
		.msg_name = (void *)&to->sa,
		.msg_namelen = to->sa_len,
		.msg_iov = &b->iov[at * b->step],
		.msg_iovlen = n * b->step,
	};
	m->msg_control = &tx->control[tx->nmsgs];
	if (tx->names_source)
		add_source(u, m, to);
	tx->control[tx->nmsgs].source_len = (uint8_t)m->msg_controllen;
	tx->control[tx->nmsgs].segmented = false;
	tx->control[tx->nmsgs].socket = to->socket;
	/*
	 * A single packet for several replicas is sent as a GSO send of one: then the kernel keeps
	 * the data apart from the headers, and copies share it.
	 */
	if (n > 1 || (b->group && tx->gso))
		add_segment_len(m, b);
	if (b->group && tx->mark)
		add_control(m, SOL_SOCKET, SO_MARK, &tx->mark, sizeof(tx->mark));
	tx->nmsgs++;
}

static unsigned packets_per_send(const struct udp_tx *tx, const struct bundle *b)
{
	unsigned n = (b->is_forwarded ? UDP_FORWARD_BYTES : UDP_GSO_BYTES) / b->packet_len;

	if (!tx->gso || b->step == 1)
		return 1;
	return min_u64(n, UDP_GSO_SEGMENTS);
}

/* Are the packets of both of one kind and length, and are copies made of both alike? */
static bool is_like(const struct bundle *a, const struct bundle *b)
{
	return a->is_data && b->is_data && a->packet_len == b->packet_len && a->group == b->group;
}

/*
 * Data that leaves one after the other for the same peers is one GSO send to each of them: the
 * kernel goes through its stack once for all of it. TC copies it as its first packet says.
 */
static bool append_to_last(struct udp_tx *tx, const struct udp_lane *lane,
			   const struct peer *const *to, unsigned count, const struct bundle *b)
{
	unsigned first = lane->end - count;

	if (!tx->gso || lane->end < count || !is_like(&lane->last, b))
		return false;
	for (unsigned i = 0; i < count; i++) {
		const struct msghdr *m = &tx->msg[first + i].msg_hdr;

		if ((m->msg_name != &to[i]->sa && !b->group) ||
		    m->msg_iov + m->msg_iovlen != b->iov ||
		    udp_count_packets(m) + b->n > packets_per_send(tx, b))
			return false;
	}
	for (unsigned i = first; i < lane->end; i++) {
		struct msghdr *m = &tx->msg[i].msg_hdr;

		add_segment_len(m, b);
		m->msg_iovlen += b->n * b->step;
	}
	return true;
}

/* A large write first fills the last send of the one before. Returns what is left of it. */
static struct bundle fill_last(struct udp_tx *tx, const struct udp_lane *lane,
			       const struct peer *const *to, struct bundle b)
{
	const unsigned per = packets_per_send(tx, &b);
	const unsigned has = lane->end ? udp_count_packets(&tx->msg[lane->end - 1].msg_hdr) : per;
	struct bundle head = b;

	if (b.n <= per || has >= per)
		return b;
	head.n = per - has;
	if (append_to_last(tx, lane, to, 1, &head)) {
		b.iov += (size_t)head.n * b.step;
		b.n -= head.n;
	}
	return b;
}

static void queue_bundle(struct udp *u, struct udp_lane *lane, const struct peer *const *to,
			 unsigned count, const struct bundle *b)
{
	unsigned per = packets_per_send(&u->tx, b);
	struct bundle rest;

	if (append_to_last(&u->tx, lane, to, count, b))
		return;
	rest = count == 1 ? fill_last(&u->tx, lane, to, *b) : *b;
	lane->last = rest;
	for (unsigned i = 0; i < count; i++)
		for (unsigned at = 0; at < rest.n; at += per)
			queue_packets(u, to[i], &rest, at, min_u64(rest.n - at, per));
	lane->end = u->tx.nmsgs;
}

/* There are many of them, and they may overtake others. A LEASE may not: it ends a burst. */
static bool may_join(uint8_t type)
{
	return type == XBD_T_READ || type == XBD_T_PEEK || type == XBD_T_ACK;
}

/* The message to this peer that holds the bare headers of this turn, if it has room for one more.
 */
static struct msghdr *find_bare(struct udp_tx *tx, const struct peer *to)
{
	for (unsigned i = tx->nmsgs; i-- > 0 && tx->nmsgs - i <= LOOK_BACK;) {
		struct msghdr *m = &tx->msg[i].msg_hdr;
		const struct xbd_hdr *h = m->msg_iov->iov_base;

		if (m->msg_name == &to->sa && m->msg_iovlen == 1 && may_join(h->type))
			return udp_count_packets(m) < BARE_PER_SEND ? m : NULL;
	}
	return NULL;
}

/* READs and most ACKs are only headers. Those for one peer are one GSO send, whatever their shard.
 */
static void queue_bare(struct udp *u, const struct peer *to, const struct bundle *b)
{
	struct udp_tx *tx = &u->tx;
	struct msghdr *m = find_bare(tx, to);
	struct iovec *own = b->iov, *all;

	if (!m) {
		queue_packets(u, to, b, 0, 1);
		return;
	}
	all = m->msg_iov;
	if (udp_count_packets(m) == 1) {
		XBD_ASSERT(tx->used + BARE_BYTES <= UDP_ARENA);
		all->iov_base = memcpy(tx->arena + tx->used, all->iov_base, all->iov_len);
		tx->used += BARE_BYTES;
		add_segment_len(m, b);
	}
	memcpy((uint8_t *)all->iov_base + all->iov_len, own->iov_base, own->iov_len);
	all->iov_len += own->iov_len;
}

static void queue_message(struct udp *u, const struct peer *const *to, unsigned count,
			  uint64_t group, const struct xbd_send *s, const struct xbd_keyring *kr,
			  uint32_t frag_len)
{
	struct udp_tx *tx = &u->tx;
	struct udp_lane *lane = &tx->lane[to[0]->is_local];
	struct bundle b;

	XBD_ASSERT(count && s->body_len <= XBD_OP_BLOCKS * XBD_BLOCK_SIZE);
	if (tx->nhdrs + FRAGS_MAX > UDP_HDRS || tx->used + max_arena_bytes(s, kr) > UDP_ARENA)
		udp_flush(u);
	b = encode_message(u, lane, s, kr, frag_len);
	if (!b.n)
		return;
	if (to[0]->is_local)
		u->count->tx_local += (uint64_t)count * b.n;
	if (may_join(s->type) && tx->gso && b.step == 1 && count == 1) {
		queue_bare(u, *to, &b);
		return;
	}
	if (s->crc)
		u->count->data_bytes += (uint64_t)count * b.n * u->tx.hdr[u->tx.nhdrs - 1].len;
	b.group = group;
	b.is_data = s->crc && b.step == 2;
	b.is_forwarded = s->type == XBD_T_REPAIR; /* resync shares loaded links, too */
	queue_bundle(u, lane, to, count, &b);
	if (s->body_len > UDP_COPY_MAX && !s->body_stays && !is_sealed(s, kr))
		udp_flush(u);
}

void udp_send(struct udp *u, const struct peer *const *to, unsigned count, const struct xbd_send *s,
	      const struct xbd_keyring *kr, uint32_t frag_len)
{
	queue_message(u, to, count, 0, s, kr, frag_len);
}

void udp_send_shared(struct udp *u, const struct peer *to, uint64_t group, const struct xbd_send *s,
		     const struct xbd_keyring *kr, uint32_t frag_len)
{
	XBD_ASSERT(group && s->type == XBD_T_WRITE && s->ver2);
	queue_message(u, &to, 1, group, s, kr, frag_len);
}

void udp_send_from(struct udp *u, uint8_t socket, const struct peer *to, const struct xbd_send *s,
		   const struct xbd_keyring *kr)
{
	udp_send(u, &to, 1, s, kr, XBD_FRAG_MIN);
	u->tx.control[u->tx.nmsgs - 1].socket = socket;
}

void udp_confirm_neighbor(const struct udp *u, const struct peer *to)
{
	/* MSG_PROXY is the C library's name for the kernel's MSG_PROBE. */
	(void)sendto(u->fd[to->socket], "", 0, MSG_CONFIRM | MSG_PROXY | MSG_DONTWAIT,
		     (const struct sockaddr *)&to->sa, to->sa_len);
}

void udp_forward(struct udp *u, const struct peer *const *to, unsigned count,
		 const struct xbd_msg *m, const struct xbd_keyring *kr)
{
	struct udp_tx *tx = &u->tx;
	struct udp_lane *lane = &tx->lane[0];
	uint32_t seal = xbd_seal_len(&m->h), len = m->body_len + seal;
	struct bundle b = {.n = 1,
			   .step = 2,
			   .packet_len = sizeof(m->h) + len,
			   .is_data = true,
			   .is_forwarded = true};
	struct xbd_hdr *h;
	uint8_t *body;

	if (tx->nhdrs == UDP_HDRS || tx->used + len > UDP_ARENA)
		udp_flush(u);
	h = &tx->hdr[tx->nhdrs];
	body = tx->arena + tx->used;
	*h = m->h;
	codec_copy_body(body, m);
	if (seal)
		h->crc = 0; /* as it was signed */
	if (seal && seal_body(tx->sealer, kr, h, m->h.crc, body, body)) {
		u->count->tx_dropped += count;
		return;
	}
	b.iov = &lane->iov[lane->niov];
	lane->iov[lane->niov++] = (struct iovec){h, sizeof(*h)};
	lane->iov[lane->niov++] = (struct iovec){body, len};
	tx->nhdrs++;
	tx->used += len;
	u->count->copied_bytes += m->body_len;
	u->count->data_bytes += (uint64_t)count * m->body_len;
	queue_bundle(u, lane, to, count, &b);
}

void udp_send_train(struct udp *u, const struct peer *to, const struct xbd_send *s,
		    const struct xbd_keyring *kr, unsigned count, bool segmented)
{
	struct udp_tx *tx = &u->tx;
	struct udp_lane *lane = &tx->lane[to->is_local];
	unsigned per = segmented ? count : 1;
	struct bundle b;

	XBD_ASSERT(count && count <= OFFLOAD_TRAIN && !s->crc);
	if (tx->nhdrs + count > UDP_HDRS || tx->used + max_arena_bytes(s, kr) > UDP_ARENA)
		udp_flush(u);
	b = encode_message(u, lane, s, kr, XBD_FRAG_MIN);
	for (unsigned i = 1; i < count && b.n == i; i++)
		b.n += encode_message(u, lane, s, kr, XBD_FRAG_MIN).n;
	u->count->tx_local += to->is_local ? b.n : 0;
	for (unsigned at = 0; at + per <= b.n; at += per)
		queue_packets(u, to, &b, at, per);
}
