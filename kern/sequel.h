/* SPDX-License-Identifier: GPL-2.0-only */
/*
 * Frames mostly follow one of the same flow and length. Such a sequel needs no parsing and no
 * lookup of its store and flow. If it is also the next fragment of the same operation, it gets the
 * verdict of the first, and the daemon checks the tags of its blocks. To forge one, a sender must
 * have seen the first, and could replay that anyway.
 */
#ifndef XBD_KERN_SEQUEL_H
#define XBD_KERN_SEQUEL_H

#include "stores.h"

#define WORD_OF(field) (__builtin_offsetof(struct xbd_hdr, field) / 4)
/* The lookups are repeated after this many requests, or this time on the daemon's clock. */
#define SEQUELS_MAX 32u
#define SEQUEL_NS   1000000u

/* The last frame on this CPU, if it was steered. */
struct sequel {
	union {
		struct xbd_hdr h;
		__u32 words[16];
	};
	__u32 below[12];  /* IP and UDP header */
	__u32 link;	  /* EtherType and VLAN tag */
	__u32 linear_len; /* 0 = no sequel is expected */
	__u32 frame_len;
	__u32 number;
	__u32 requests; /* left of SEQUELS_MAX */
	__u64 turned_ns;
};

struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct sequel);
} sequels SEC(".maps");

/* Unrolled: a loop would cost twice as much. */
#define FOR_WORDS(i, from, to) _Pragma("unroll") for (__u32 i = (from); i < (to); i++)

/* A macro, because clang 19 unrolls only with bounds that are constant before inlining. */
#define ARE_SAME(a, b, from, to)                                                                   \
	({                                                                                         \
		bool same = true;                                                                  \
		FOR_WORDS (i, from, to)                                                            \
			same = same && (a)[i] == (b)[i];                                           \
		same;                                                                              \
	})

static __always_inline bool is_same_half(const __u32 *a, const __u32 *b, __u32 i)
{
	return ((const __u16 *)a)[i] == ((const __u16 *)b)[i];
}

/* The IP header, if there is room for IPv4, UDP and our header. */
static __always_inline const __u32 *find_ip(const struct xdp_md *ctx, __u32 *link)
{
	const __u16 *frame = (void *)(long)ctx->data;
	const void *end = (void *)(long)ctx->data_end;

	if ((void *)(frame + 9) > end)
		return NULL;
	*link = frame[6];
	if (*link == XBD_NTOHS(ETH_P_8021Q)) {
		*link = ~((__u32)frame[7] << 16 | frame[8]);
		frame += 2;
	}
	return (void *)(frame + 7) + 28 + sizeof(struct xbd_hdr) > end ? NULL : (void *)(frame + 7);
}

static __always_inline __u64 daemon_time(__u32 number)
{
	const struct xbd_alive *a = bpf_map_lookup_elem(&alive, &number);

	return a ? *(volatile __u64 *)&a->turned_ns : 0;
}

static __always_inline void expect_sequel(struct sequel *s, const struct xdp_md *ctx,
					  const struct receiver *r, const struct xbd_hdr *h,
					  __u32 frame_len)
{
	const __u32 *ip = find_ip(ctx, &s->link);

	if (!ip)
		return;
	FOR_WORDS (i, 0, 12)
		s->below[i] = ip[i];
	s->h = *h;
	s->linear_len = ctx->data_end - ctx->data;
	s->frame_len = frame_len;
	s->number = r->number;
	s->requests = h->type == XBD_T_WRITE || h->type == XBD_T_READ || h->type == XBD_T_DATA
			      ? SEQUELS_MAX
			      : 0;
	s->turned_ns = daemon_time(r->number);
}

/* Our header in a sequel, or NULL. Only the IPv4 ID and the checksums may differ below it. */
static __always_inline const __u32 *find_sequel(const struct sequel *s, const struct xdp_md *ctx)
{
	const __u32 *was = s->below, *ip;
	__u32 link;

	if (ctx->data_end - ctx->data != s->linear_len)
		return NULL;
	ip = find_ip(ctx, &link);
	if (!ip || link != s->link || ip[0] != was[0])
		return NULL;
	if ((was[0] & 0xf0) == 0x40) {
		if (!is_same_half(ip, was, 3) || !is_same_half(ip, was, 4))
			return NULL;
		return ARE_SAME(ip, was, 3, 6) && is_same_half(ip, was, 12) ? ip + 7 : NULL;
	}
	if ((void *)(ip + 12 + 16) > (void *)(long)ctx->data_end)
		return NULL;
	return ARE_SAME(ip, was, 1, 11) && is_same_half(ip, was, 22) ? ip + 12 : NULL;
}

static __always_inline bool take_fragment(struct sequel *s, const __u32 *h)
{
	if (s->h.frag + 1 >= s->h.nfrag)
		return false;
	s->h.frag++;
	return ARE_SAME(h, s->words, 0, WORD_OF(crc)) &&
	       ARE_SAME(h, s->words, WORD_OF(crc) + 1, WORD_OF(tag));
}

/*
 * Another request or reply with blocks. If type, flags, length, key, sender and count are those of
 * the last one, only the other fields are left to validate.
 */
static __always_inline bool take_request(struct sequel *s, struct xdp_md *ctx, const __u32 *h)
{
	const struct xbd_fence *fence;

	if (h[0] != s->words[0] || (h[WORD_OF(frag)] ^ s->words[WORD_OF(frag)]) >> 8 ||
	    h[WORD_OF(key)] != s->words[WORD_OF(key)] || !s->requests--)
		return false;
	FOR_WORDS (i, 1, 16)
		s->words[i] = h[i];
	if (daemon_time(s->number) - s->turned_ns > SEQUEL_NS ||
	    bpf_xdp_get_buff_len(ctx) != s->frame_len ||
	    check_tag(s->number, &s->h) != XBD_V_ACCEPTED)
		return false;
	fence = find_fence(s->number, s->h.shard);
	return fence && XBD_VER_EPOCH(s->h.ver) && !XBD_STATUS(s->h.stamp) &&
	       xbd_check_blocks(&s->h) == XBD_V_ACCEPTED &&
	       !xbd_is_stale(&s->h, *(volatile __u32 *)&fence->epoch);
}

/* True = steer the frame like the last one. False = it needs all checks. */
static __always_inline bool take_sequel(struct sequel *s, struct xdp_md *ctx)
{
	const __u32 *h = find_sequel(s, ctx);

	if (h && (take_fragment(s, h) || take_request(s, ctx, h)))
		return true;
	s->linear_len = 0;
	return false;
}

#endif
