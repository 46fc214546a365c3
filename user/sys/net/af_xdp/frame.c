/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/af_xdp/frame.h"

#include <string.h>

#include "base/assert.h"
#include "kern/parse.h"

#define TTL 64

_Static_assert(sizeof(struct xbd_address) == sizeof(struct in6_addr), "same bytes");

/* The frame that was parsed last. */
struct parsed {
	const uint8_t *bytes;
	uint32_t frame_len, head, len; /* of all, of the headers up to UDP, of the datagram */
};

static bool parse_one(const struct xbd_packet *frame, unsigned ifindex, struct frame_source *s,
		      struct parsed *out)
{
	struct xbd_cursor c = {frame->bytes, frame->bytes + frame->first};
	struct xbd_frame f;

	if (xbd_parse(&c, &f) != XBD_V_ACCEPTED || !xbd_datagram(&f, frame->len) ||
	    (const uint8_t *)c.pos + sizeof(struct xbd_hdr) > (const uint8_t *)c.end)
		return false;
	*out = (struct parsed){frame->bytes, frame->len,
			       (uint32_t)((const uint8_t *)c.pos - frame->bytes),
			       xbd_datagram(&f, frame->len)};
	memcpy(&s->from.addr, f.src.b, sizeof(s->from.addr));
	s->from.scope = IN6_IS_ADDR_LINKLOCAL(&s->from.addr) ? ifindex : 0;
	s->from.port = f.src_port;
	s->from.pad = 0;
	memcpy(&s->link.local, f.dst.b, sizeof(s->link.local));
	memcpy(s->link.local_mac, frame->bytes, ETH_ALEN);
	memcpy(s->link.mac, frame->bytes + ETH_ALEN, ETH_ALEN);
	s->link.tci = f.tci;
	s->link.tagged = f.tagged;
	return true;
}

/* Same link, addresses, ports and length? The IPv4 ID and the checksums differ within a run. */
static bool is_like(const struct xbd_packet *frame, const struct parsed *last)
{
	const uint8_t *a = frame->bytes, *b = last->bytes;
	uint32_t end = last->head - 2; /* before the UDP checksum */

	if (!b || frame->len != last->frame_len)
		return false;
	if (last->head > FRAME_HEAD_MAX - 20)
		return !memcmp(a, b, end);
	return !memcmp(a, b, 16) && !memcmp(a + end - 14, b + end - 14, 8) &&
	       !memcmp(a + end - 8, b + end - 8, 8);
}

unsigned frame_parse(struct xbd_packet *frames, unsigned count, unsigned ifindex,
		     const struct peer_link *arrival, struct frame_source *sources)
{
	struct xbd_packet *out = frames;
	struct parsed last = {0};

	for (const struct xbd_packet *f = frames; f < frames + count; f++) {
		if (!is_like(f, &last)) {
			sources->link = *arrival;
			if (!parse_one(f, ifindex, sources, &last))
				continue;
			sources++;
		}
		*out++ = (struct xbd_packet){f->bytes + last.head, f->rest, sources - 1, last.len,
					     f->first - last.head};
	}
	return (unsigned)(out - frames);
}

/* Sum of 16-bit words as they lie in memory, not folded. */
static inline uint64_t add_words(uint64_t acc, const void *data, uint32_t len)
{
	const uint8_t *p = data;
	uint32_t w;
	uint16_t h = 0;

#pragma GCC unroll 5
	for (; len >= 4; len -= 4, p += 4) {
		memcpy(&w, p, 4);
		acc += w;
	}
	if (len >= 2) {
		memcpy(&h, p, 2);
		acc += h;
		p += 2;
		len -= 2;
	}
	if (len) {
		h = *p;
		acc += h;
	}
	return acc;
}

static uint16_t finish_checksum(uint64_t acc)
{
	while (acc >> 16)
		acc = (acc & 0xffff) + (acc >> 16);
	return (uint16_t)~acc;
}

static uint8_t *write_eth(uint8_t *at, const struct peer *p, uint16_t proto)
{
	const struct peer_link *link = &p->link;
	struct ethhdr *eth = (void *)at;
	struct xbd_vlan *vlan = (void *)(eth + 1);

	memcpy(eth->h_dest, p->flow.next_hop, ETH_ALEN);
	memcpy(eth->h_source, link->local_mac, ETH_ALEN);
	if (!link->tagged) {
		eth->h_proto = XBD_NTOHS(proto);
		return at + sizeof(*eth);
	}
	eth->h_proto = XBD_NTOHS(ETH_P_8021Q);
	vlan->tci = XBD_NTOHS(link->tci);
	vlan->proto = XBD_NTOHS(proto);
	return at + sizeof(*eth) + sizeof(*vlan);
}

static uint8_t *write_ip4(uint8_t *at, const struct peer *p, uint32_t udp_len)
{
	struct iphdr ip = {
		.version = 4,
		.ihl = 5,
		.tot_len = XBD_NTOHS((uint16_t)(sizeof(ip) + udp_len)),
		.frag_off = XBD_NTOHS(0x4000), /* do not fragment */
		.ttl = TTL,
		.protocol = IPPROTO_UDP,
	};

	memcpy(&ip.saddr, &p->link.local.s6_addr[12], 4);
	memcpy(&ip.daddr, &p->key.addr.s6_addr[12], 4);
	ip.check = finish_checksum(add_words(0, &ip, sizeof(ip)));
	memcpy(at, &ip, sizeof(ip));
	return at + sizeof(ip);
}

static uint8_t *write_ip6(uint8_t *at, const struct peer *p, uint32_t udp_len)
{
	struct ipv6hdr ip = {
		.version = 6,
		.payload_len = XBD_NTOHS((uint16_t)udp_len),
		.nexthdr = IPPROTO_UDP,
		.hop_limit = TTL,
	};

	memcpy(&ip.saddr, &p->link.local, sizeof(ip.saddr));
	memcpy(&ip.daddr, &p->key.addr, sizeof(ip.daddr));
	memcpy(at, &ip, sizeof(ip));
	return at + sizeof(ip);
}

void frame_build(struct frame_head *head, const struct peer *p, uint16_t port, uint32_t body_len)
{
	uint32_t udp_len = (uint32_t)(sizeof(struct udphdr) + sizeof(struct xbd_hdr)) + body_len;
	bool v4 = peer_key_is_ipv4(&p->key);
	struct udphdr udp = {
		.source = port,
		.dest = p->key.port,
		.len = XBD_NTOHS((uint16_t)udp_len),
	};
	uint8_t *at;

	XBD_ASSERT(p->link.known && body_len + sizeof(struct xbd_hdr) <= XBD_PACKET_MAX);
	at = write_eth(head->bytes, p, v4 ? ETH_P_IP : ETH_P_IPV6);
	at = v4 ? write_ip4(at, p, udp_len) : write_ip6(at, p, udp_len);
	memcpy(at, &udp, sizeof(udp));
	head->len = (uint32_t)(at + sizeof(udp) - head->bytes);

	/* Both IP headers end with their addresses. */
	head->sum = add_words((uint64_t)udp.len + XBD_NTOHS(IPPROTO_UDP), &udp, sizeof(udp));
	head->sum = v4 ? add_words(head->sum, at - 8, 8) : add_words(head->sum, at - 32, 32);
}

typedef uint64_t quad __attribute__((vector_size(32), aligned(1), may_alias));

/* Reads each byte once: a guest may change its buffer meanwhile. */
[[gnu::always_inline]] static inline uint64_t copy_words(uint64_t acc, uint8_t *to,
							 const uint8_t *from, uint32_t len)
{
	quad all = {}, high = {};
	size_t at = 0;

#pragma GCC unroll 4
	for (; at + sizeof(quad) <= len; at += sizeof(quad)) {
		quad q = *(const volatile quad *)(from + at);

		*(quad *)(to + at) = q;
		all += q;
		high += q >> 32;
	}
	all += high - (high << 32); /* the sum of the low halves, and that of the high ones */
	if (at < len) {
		memcpy(to + at, from + at, len - at);
		acc = add_words(acc, to + at, len - (uint32_t)at);
	}
	return acc + all[0] + all[1] + all[2] + all[3];
}

/* IPv4 allows a datagram without a checksum, but the receiver's GRO does not merge it. */
#ifdef __x86_64__
[[gnu::target_clones("avx2", "default")]]
#endif
static void fill(const struct frame_place *to, const struct frame_head *head, const void *h,
		 const uint8_t *body)
{
	uint8_t *at = to->frame + head->len;
	uint64_t sum;
	uint16_t check;

	memcpy(to->frame, head->bytes, sizeof(head->bytes));
	sum = copy_words(head->sum, at, h, sizeof(struct xbd_hdr));
	sum = copy_words(sum, at + sizeof(struct xbd_hdr), body, to->first);
	if (to->rest)
		sum = copy_words(sum, to->next, body + to->first, to->rest);
	check = finish_checksum(sum) ?: 0xffff;
	memcpy(at - sizeof(check), &check, sizeof(check));
}

void frame_fill(const struct frame_place *to, const struct frame_head *head, const void *h,
		const uint8_t *body)
{
	XBD_ASSERT(!to->rest || to->first % 2 == 0);
	fill(to, head, h, body);
}
