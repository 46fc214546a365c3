// SPDX-License-Identifier: GPL-2.0-only
/*
 * Aggregates the acknowledgements that arrive at an exporting host, as proto/ackagg.h says. A
 * packet is dropped if all acknowledgements in it have been recorded and the process need not wake
 * up for any of them. All other packets, those with sealed bodies among them, go on as if this
 * program were not there.
 *
 * The program comes in two forms. XDP runs before the kernel has spent any work on the packet. TC
 * runs later, and lets the device keep its offloads.
 *
 * Both keep the names that they were released with: by these names daemons of other versions find
 * them on an interface (user/sys/net/attach/shared.h).
 */
#include <stdbool.h>

#include "ackagg_maps.h"
#include "admit.h"

#define TCX_NEXT	 (-1) /* UNSPEC for clsact: the next program, or the stack */
#define TCX_DROP	 2
#define LOOPBACK_IFINDEX 1

/* CRC32C, eight bytes at a time; filled in by the loader. */
const volatile __u32 crc_table[8][256];

struct walk {
	struct xbd_ackagg_sender *from;
	const struct scratch *body;
	__u32 shard;
	__u32 slot; /* replica slot of the sender, by its own word */
	__u32 crc;
	__u32 up;
};

static __always_inline __u32 crc_word(__u32 crc, __u64 w)
{
	w ^= crc;
	return crc_table[7][w & 255] ^ crc_table[6][w >> 8 & 255] ^ crc_table[5][w >> 16 & 255] ^
	       crc_table[4][w >> 24 & 255] ^ crc_table[3][w >> 32 & 255] ^
	       crc_table[2][w >> 40 & 255] ^ crc_table[1][w >> 48 & 255] ^ crc_table[0][w >> 56];
}

static long crc_step(__u32 i, struct walk *w)
{
	if (i >= XBD_ACKS_MAX)
		return 1;
	w->crc = crc_word(crc_word(w->crc, w->body->words[2 * i]), w->body->words[2 * i + 1]);
	return 0;
}

static __always_inline void record_ack(struct walk *w, const struct xbd_ack *a)
{
	__u32 index = xbd_ackagg_index(w->shard, a->ver), result = XBD_ACKAGG_UNKNOWN;
	struct xbd_ackagg_op *op = bpf_map_lookup_elem(&ops, &index);
	__u64 *n;

	if (op)
		result = xbd_ackagg_record(op, w->shard, w->from->node, w->slot, a);
	w->up |= xbd_ackagg_passes_up(result);
	n = bpf_map_lookup_elem(&ackagg_counts, &result);
	if (n)
		++*n;
}

static long record_step(__u32 i, struct walk *w)
{
	const struct scratch *body = w->body;

	if (!body || i >= XBD_ACKS_MAX) /* never NULL, but the verifier of Linux 6.1 cannot tell */
		return 1;
	record_ack(w, (const struct xbd_ack *)&body->words[2 * i]);
	return 0;
}

/* Copies the body to a map, where it can be read. NULL = no, or its checksum is wrong. */
static __always_inline const struct scratch *load_body(void *ctx, bool skb, __u32 at, __u32 len,
						       struct walk *w, __u32 crc)
{
	__u32 zero = 0, above_1 = len - 1;
	struct scratch *s = bpf_map_lookup_elem(&scratches, &zero);

	/* the verifier of Linux 6.1 learns nothing from `len != 0`, so one comparison checks both
	 * bounds */
	asm volatile("" : "+r"(above_1));
	if (!s || above_1 >= XBD_ACKS_MAX * sizeof(struct xbd_ack))
		return NULL;
	len = above_1 + 1;
	if (load_bytes(ctx, skb, at, s, len))
		return NULL;
	w->body = s;
	w->crc = ~0u;
	bpf_loop(len / sizeof(struct xbd_ack), crc_step, w, 0);
	return ~w->crc == crc ? s : NULL;
}

static __always_inline bool is_usable(const struct xbd_hdr *h, __u32 body_len)
{
	return xbd_check(h, body_len, XBD_SIDE_CLIENT) == XBD_V_ACCEPTED &&
	       check_tag(h) == XBD_V_ACCEPTED && !(h->flags & XBD_F_PARTIAL) && !xbd_seal_len(h);
}

static __always_inline struct xbd_ackagg_sender *find_sender(const struct xbd_frame *f)
{
	struct xbd_endpoint from = {.a = f->src, .port = f->src_port};

	return bpf_map_lookup_elem(&senders, &from);
}

static __always_inline void record_header(struct walk *w, const struct xbd_hdr *h)
{
	struct xbd_ack first = xbd_ackagg_first_ack(h);

	w->shard = h->shard;
	w->slot = h->sender;
	w->up |= xbd_ackagg_may_be_sample(h) &&
		 xbd_ackagg_take_sample(w->from, bpf_ktime_get_boot_ns());
	record_ack(w, &first);
}

static __always_inline void count_packets(__u32 count, bool are_consumed)
{
	__u32 index = XBD_ACKAGG_END + (are_consumed ? XBD_ACKAGG_CONSUMED : XBD_ACKAGG_PASSED);
	__u64 *n = bpf_map_lookup_elem(&ackagg_counts, &index);

	if (n)
		*n += count;
}

/* True = the process need not see this packet, whose body is at `at`. */
static __always_inline bool aggregate_acks(void *ctx, bool skb, const struct xbd_frame *f,
					   const struct xbd_hdr *h, __u32 at, __u32 len)
{
	struct walk w = {};

	if (!is_usable(h, len))
		return false;
	w.from = find_sender(f);
	if (!w.from)
		return false;
	if (h->len && !load_body(ctx, skb, at, h->len, &w, h->crc))
		return false;
	record_header(&w, h);
	if (h->len)
		bpf_loop(h->len / sizeof(struct xbd_ack), record_step, &w, 0);
	return !w.up;
}

/* True = the process need not see this packet. */
static __always_inline bool aggregate_packet(void *ctx, bool skb, struct xbd_cursor c,
					     __u32 frame_len)
{
	const struct xbd_xdp_config *cfg = get_config();
	struct xbd_frame f;
	struct xbd_hdr h;
	__u32 len, head;
	bool is_consumed;

	if (!cfg || parse_own(ctx, skb, c, &f, cfg) != XBD_V_ACCEPTED)
		return false;
	head = payload_offset(&f);
	len = xbd_datagram(&f, frame_len);
	if (!len || load_bytes(ctx, skb, head, &h, sizeof(h)) || h.type != XBD_T_ACK)
		return false;
	is_consumed = aggregate_acks(ctx, skb, &f, &h, head + sizeof(h), len - sizeof(h));
	if (!skb || ((struct __sk_buff *)ctx)->ifindex != LOOPBACK_IFINDEX)
		count_packets(1, is_consumed);
	return is_consumed;
}

struct train {
	struct walk walk;
	struct __sk_buff *skb;
	__u32 at, acks;
};

static long train_step(__u32 i, struct train *t)
{
	struct xbd_hdr h;
	bool is_ack = !bpf_skb_load_bytes(t->skb, t->at + i * sizeof(h), &h, sizeof(h)) &&
		      h.type == XBD_T_ACK;

	t->acks += is_ack;
	if (is_ack && is_usable(&h, 0))
		record_header(&t->walk, &h);
	else
		t->walk.up = 1;
	return 0;
}

/* A node sends the ACKs of several shards together, and they often arrive as one. */
static __always_inline bool aggregate_train(struct __sk_buff *skb, struct xbd_cursor c)
{
	const struct xbd_xdp_config *cfg = get_config();
	struct train t = {.skb = skb};
	struct xbd_frame f;
	__u32 len;

	if (!cfg || parse_own(skb, true, c, &f, cfg) != XBD_V_ACCEPTED)
		return false;
	t.at = payload_offset(&f);
	t.walk.from = find_sender(&f);
	len = xbd_datagram(&f, skb->len);
	if (!t.walk.from || !len || len % sizeof(struct xbd_hdr))
		return false;
	bpf_loop(len / sizeof(struct xbd_hdr), train_step, &t, 0);
	if (skb->ifindex != LOOPBACK_IFINDEX)
		count_packets(t.acks, !t.walk.up);
	return !t.walk.up;
}

SEC("xdp.frags")
int xbd_fold_xdp(struct xdp_md *ctx)
{
	struct xbd_cursor c = {(void *)(long)ctx->data, (void *)(long)ctx->data_end};

	return aggregate_packet(ctx, false, c, bpf_xdp_get_buff_len(ctx)) ? XDP_DROP : XDP_PASS;
}

SEC("tc")
int xbd_fold_tc(struct __sk_buff *ctx)
{
	struct xbd_cursor c = {(void *)(long)ctx->data, (void *)(long)ctx->data_end};

	if (ctx->gso_size) /* several datagrams in one */
		return ctx->gso_size == sizeof(struct xbd_hdr) && aggregate_train(ctx, c)
			       ? TCX_DROP
			       : TCX_NEXT;
	return aggregate_packet(ctx, true, c, ctx->len) ? TCX_DROP : TCX_NEXT;
}

char _license[] SEC("license") = "GPL";
