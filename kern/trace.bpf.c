// SPDX-License-Identifier: GPL-2.0-only
/*
 * Follows operations through the probes of the daemons (user/base/probe.h) and tracepoints of the
 * kernel, and counts how long each stage took. Exporting host and nodes meet here if they run on
 * one host: by shard, block and version.
 */
#include "trace_maps.h"

#include <bpf/bpf_core_read.h>
#include <bpf/usdt.bpf.h>

#define SOFTIRQ_NET_RX 3

/* Of the kernel's structures only what is read; where it is, BTF knows. */
struct io_cqe {
	__u64 user_data;
} __attribute__((preserve_access_index));
struct io_kiocb {
	struct io_cqe cqe;
} __attribute__((preserve_access_index));

static __always_inline __u64 now_ns(void)
{
	return bpf_ktime_get_ns();
}

static __always_inline __u64 elapsed_ns(__u64 from, __u64 to)
{
	return to > from ? to - from : 0;
}

static __noinline void record_time(__u32 way, __u32 stage, __u64 ns)
{
	__u32 key = way * XBD_TRACE_STAGE_END + stage, b = xbd_trace_bucket(ns);
	struct xbd_trace_hist *h = bpf_map_lookup_elem(&hists, &key);

	if (!h || b >= XBD_TRACE_BUCKETS)
		return;
	h->count++;
	h->sum += ns;
	if (ns > h->max)
		h->max = ns;
	h->bucket[b]++;
}

/* The highest bits of the product depend on all of the value. */
static __always_inline __u32 hash_slot(__u64 value, __u32 bits)
{
	return value * 0x9e3779b97f4a7c15ull >> (64 - bits);
}

static __always_inline struct xbd_trace_daemon *daemon_row(__u32 number)
{
	return bpf_map_lookup_elem(&daemons, &number);
}

/* ---- exporting host: the NBD client's side ---- */

/* A request of io_uring can go on: for the sockets we know, that is when data came. */
SEC("raw_tp/io_uring_task_add")
int task_add(struct bpf_raw_tracepoint_args *ctx)
{
	struct io_kiocb *req = (void *)ctx->args[0];
	__u64 cb = BPF_CORE_READ(req, cqe.user_data), *at = bpf_map_lookup_elem(&woken, &cb);

	if (at && !*at)
		*at = now_ns();
	return 0;
}

SEC("usdt")
int BPF_USDT(nbd_received, __u64 cb, __u64 conn, int goes_on)
{
	struct place key = {conn, bpf_usdt_cookie(ctx)};
	__u64 *woke = bpf_map_lookup_elem(&woken, &cb), at = now_ns(), zero = 0;
	__u64 *come = bpf_map_lookup_elem(&conns, &key);

	if (woke && *woke) {
		at = *woke;
		*woke = 0;
	} else if (!woke) {
		bpf_map_update_elem(&woken, &cb, &zero, BPF_ANY);
	}
	if (!come)
		bpf_map_update_elem(&conns, &key, &at, BPF_ANY);
	else if (!goes_on)
		*come = at;
	return 0;
}

/* Entries stay: the daemons use the same requests and replies again and again. */
static __always_inline void store_request(const struct place *key, const struct request *what)
{
	struct request *r = bpf_map_lookup_elem(&requests, key);

	if (r)
		*r = *what;
	else
		bpf_map_update_elem(&requests, key, what, BPF_ANY);
}

SEC("usdt")
int BPF_USDT(nbd_request, __u64 req, __u64 conn)
{
	struct place key = {conn, bpf_usdt_cookie(ctx)};
	struct request r = {.given_ns = now_ns()};
	__u64 *come = bpf_map_lookup_elem(&conns, &key);

	r.come_ns = come ? *come : r.given_ns;
	key.at = req;
	store_request(&key, &r);
	return 0;
}

static __always_inline __u64 time_left(const struct op *op)
{
	struct xbd_trace_daemon *d = daemon_row(op->daemon);

	if (d && d->left > op->left && d->left - op->left <= XBD_TRACE_LEFT)
		return d->left_ns[op->left % XBD_TRACE_LEFT];
	return op->sent_ns;
}

static __always_inline void record_answer(__u32 way, const __u32 *ns)
{
	for (__u32 i = 0; i < NODE_STAGES; i++)
		if (ns[i]) /* else not passed, or not known */
			record_time(way, XBD_TRACE_WIRE + i, ns[i]);
}

/* The stages after `sent`, by the answer that made the operation complete. */
static __always_inline void record_nodes(const struct op *op, __u32 way, __u64 sent, __u64 at)
{
	__u32 need = way == XBD_TRACE_WRITE ? op->need : 1;
	const struct answer *a = &op->answer[(need - 1) % ANSWERS];

	if (op->answers < need || !a->at_ns) {
		record_time(way, XBD_TRACE_AWAY, elapsed_ns(sent, at));
		return;
	}
	record_answer(way, a->ns);
	record_time(way, XBD_TRACE_ANSWER, elapsed_ns(a->at_ns, at));
}

static __always_inline struct op *find_op(__u64 blocks)
{
	__u32 slot = hash_slot(blocks, OPS_BITS);

	return bpf_map_lookup_elem(&ops, &slot);
}

/* The cluster's number of a shard of the volume. */
static __always_inline __u32 shard_number(__u64 daemon, __u64 index)
{
	struct place key = {index, daemon};
	__u32 *number = bpf_map_lookup_elem(&shards, &key);

	return number ? *number : 0;
}

/*
 * what: kind, failed << 8, shard << 16, block << 32. A fourth argument has the cluster's number of
 * that shard; exports without it have only one volume.
 */
SEC("usdt")
int BPF_USDT(nbd_outcome, __u64 req, __u64 out, __u64 what)
{
	struct place key = {req, bpf_usdt_cookie(ctx)};
	struct request *r = bpf_map_lookup_elem(&requests, &key), reply = {.given_ns = now_ns()};
	__u64 id, sent, way = what & 0xffff; /* failed ones are none of ours */
	struct op *op;
	long shard;

	if (!r || !r->given_ns || way >= XBD_TRACE_WAYS)
		return 0;
	if (bpf_usdt_arg(ctx, 3, &shard))
		shard = shard_number(key.daemon, what >> 16 & 0xffff);
	id = blocks_id(way, shard, what >> 32);
	op = find_op(id);
	if (!op || op->blocks != id || op->daemon != key.daemon || op->sent_ns < r->given_ns)
		return 0;
	sent = time_left(op);
	record_time(way, XBD_TRACE_RECEIVE, elapsed_ns(r->come_ns, r->given_ns));
	record_time(way, XBD_TRACE_SEND, elapsed_ns(r->given_ns, sent));
	record_nodes(op, way, sent, reply.given_ns);
	reply.come_ns = r->come_ns;
	reply.way = way;
	key.at = out;
	store_request(&key, &reply);
	return 0;
}

SEC("usdt")
int BPF_USDT(nbd_replied, __u64 out)
{
	struct place key = {out, bpf_usdt_cookie(ctx)};
	struct request *r = bpf_map_lookup_elem(&requests, &key);
	__u64 at = now_ns();

	if (!r || !r->given_ns)
		return 0;
	record_time(r->way, XBD_TRACE_REPLY, elapsed_ns(r->given_ns, at));
	record_time(r->way, XBD_TRACE_WHOLE, elapsed_ns(r->come_ns, at));
	r->given_ns = 0;
	return 0;
}

/* ---- exporting host: the nodes' side ---- */

/* what: type, flags << 8, shard << 16, block << 32 */
SEC("usdt")
int BPF_USDT(export_send, __u64 what, __u64 ver)
{
	__u32 type = what & 0xff, number = bpf_usdt_cookie(ctx);
	__u64 id = blocks_id(type == XBD_T_WRITE, what >> 16 & 0xffff, what >> 32);
	struct xbd_trace_daemon *d = daemon_row(number);
	__u32 shard = what >> 16 & 0xffff, *need = bpf_map_lookup_elem(&needs, &shard);
	struct op *op = find_op(id);

	if (!d || !op || !need || (type != XBD_T_WRITE && type != XBD_T_READ))
		return 0;
	if (op->blocks == id && op->ver == ver) /* to another replica, or once more */
		return 0;
	op->ver = 0; /* late answers to the one before do not count for this one */
	op->blocks = id;
	op->sent_ns = now_ns();
	op->left = d->left;
	op->daemon = number;
	op->need = *need;
	op->answered = op->answers = 0;
	for (__u32 i = 0; i < ANSWERS; i++)
		op->answer[i].at_ns = 0;
	op->ver = ver;
	return 0;
}

SEC("usdt")
int BPF_USDT(export_leave)
{
	struct xbd_trace_daemon *d = daemon_row(bpf_usdt_cookie(ctx));

	if (!d)
		return 0;
	d->left_ns[d->left % XBD_TRACE_LEFT] = now_ns();
	d->left++;
	return 0;
}

/* ---- nodes: from the wire to the daemon ---- */

static __always_inline __u64 *find_begun(void)
{
	__u32 zero = 0;

	return bpf_map_lookup_elem(&begun, &zero);
}

SEC("raw_tp/softirq_entry")
int softirq_entry(struct bpf_raw_tracepoint_args *ctx)
{
	__u64 *at = ctx->args[0] == SOFTIRQ_NET_RX ? find_begun() : NULL;

	if (at)
		*at = now_ns();
	return 0;
}

SEC("raw_tp/softirq_exit")
int softirq_exit(struct bpf_raw_tracepoint_args *ctx)
{
	__u64 *at = ctx->args[0] == SOFTIRQ_NET_RX ? find_begun() : NULL;

	if (at)
		*at = 0;
	return 0;
}

/* One device has had its turn. */
SEC("raw_tp/napi_poll")
int napi_poll(struct bpf_raw_tracepoint_args *ctx)
{
	__u64 *at = find_begun();

	if (at && *at)
		*at = now_ns();
	return 0;
}

/* device, program, target, error, type of map, id of map, index: to a socket of ours? */
SEC("raw_tp/xdp_redirect")
int xdp_redirect(struct bpf_raw_tracepoint_args *ctx)
{
	__u32 map = ctx->args[5], index = ctx->args[6], *owner, at, slot;
	struct steered s = {.ns = now_ns()}, *to;
	__u64 *begin = find_begun();
	struct xbd_trace_daemon *d;
	struct ring *r;

	if (begin && *begin) {
		s.xdp_ns = elapsed_ns(*begin, s.ns);
		*begin = s.ns;
	}
	owner = bpf_map_lookup_elem(&xskmaps, &map);
	d = owner && !(int)ctx->args[3] ? daemon_row(*owner) : NULL;
	if (!d || index >= d->rings)
		return 0;
	at = d->ring + index;
	r = bpf_map_lookup_elem(&rings, &at);
	if (!r)
		return 0;
	slot = at * XBD_TRACE_STEERED + (r->head & STEERED_MASK);
	to = bpf_map_lookup_elem(&steered, &slot);
	if (to)
		*to = s;
	__sync_fetch_and_add(&r->head, 1);
	return 0;
}

/* The packet that the daemon takes now is the oldest that was steered to this socket. */
static __always_inline void take_steered(struct arrival *a, __u32 daemon, __u32 queue)
{
	struct xbd_trace_daemon *d = daemon_row(daemon);
	__u32 at, slot, waiting;
	struct steered *s;
	struct ring *r;

	if (!d || queue >= d->rings)
		return;
	at = d->ring + queue;
	r = bpf_map_lookup_elem(&rings, &at);
	if (!r)
		return;
	waiting = r->head - r->tail;
	if (!waiting) /* steered before we looked */
		return;
	if (waiting > XBD_TRACE_STEERED)
		r->tail = r->head - XBD_TRACE_STEERED;
	slot = at * XBD_TRACE_STEERED + (r->tail & STEERED_MASK);
	r->tail++;
	s = bpf_map_lookup_elem(&steered, &slot);
	if (!s)
		return;
	a->steered_ns = s->ns;
	a->xdp_ns = s->xdp_ns;
}

static __always_inline struct arrival *find_arrival(__u64 blocks, __u64 daemon)
{
	__u32 slot = hash_slot(blocks ^ daemon << 48, ARRIVAL_BITS);

	return bpf_map_lookup_elem(&arrivals, &slot);
}

SEC("usdt")
int BPF_USDT(node_packet, __u32 queue, __u64 pkt)
{
	struct arrival a = {.taken_ns = now_ns(), .daemon = bpf_usdt_cookie(ctx)}, *to;
	struct xbd_hdr h;

	take_steered(&a, a.daemon, queue);
	if (bpf_probe_read_user(&h, sizeof(h), (void *)pkt) || h.magic != XBD_MAGIC ||
	    (h.type != XBD_T_WRITE && h.type != XBD_T_READ))
		return 0;
	a.blocks = blocks_id(h.type == XBD_T_WRITE, h.shard, h.block);
	a.ver = h.ver;
	to = find_arrival(a.blocks, a.daemon);
	if (to)
		*to = a;
	return 0;
}

/* ---- nodes: the answer ---- */

/* 4 seconds are the most that an answer remembers of a stage. */
static __always_inline __u32 capped_ns(__u64 from, __u64 to)
{
	__u64 ns = elapsed_ns(from, to);

	return ns >> 32 ? (__u32)-1 : ns;
}

static __always_inline void fill_stages(__u32 *ns, const struct arrival *a, __u64 sent, __u64 at)
{
	__u64 steered = a->steered_ns ? a->steered_ns : a->taken_ns;

	ns[0] = sent ? capped_ns(sent, steered - a->xdp_ns) : 0;
	ns[1] = a->xdp_ns;
	ns[2] = capped_ns(steered, a->taken_ns);
	ns[3] = capped_ns(a->taken_ns, at);
}

/* Global, so that it is verified once and not for every acknowledgement of a packet. */
__noinline int record_node_answer(__u32 daemon, __u64 id, __u64 ver)
{
	struct arrival *a = find_arrival(id, daemon);
	__u32 bit = 1u << (daemon % XBD_TRACE_DAEMONS), ns[NODE_STAGES];
	struct op *op = find_op(id);
	struct answer *to;
	__u64 at = now_ns();

	if (!op || !a || a->blocks != id || a->daemon != daemon || a->ver != ver)
		return 0;
	a->ver = 0;
	if (op->blocks != id) { /* its exporting host is not here */
		fill_stages(ns, a, 0, at);
		record_answer(id >> 63, ns);
		return 0;
	}
	if (op->ver != ver || __sync_fetch_and_or(&op->answered, bit) & bit)
		return 0;
	to = &op->answer[__sync_fetch_and_add(&op->answers, 1) % ANSWERS];
	fill_stages(to->ns, a, time_left(op), at);
	to->at_ns = at;
	return 0;
}

/* What was acknowledged besides, in the body. */
static __always_inline void record_more_answers(struct pt_regs *ctx, __u32 daemon, __u64 shard)
{
	struct xbd_ack ack;
	long body, len;

	if (bpf_usdt_arg(ctx, 2, &body) || bpf_usdt_arg(ctx, 3, &len))
		return;
	for (__u32 i = 0; i < XBD_ACKS_MAX && i < (__u64)len / sizeof(ack); i++) {
		if (bpf_probe_read_user(&ack, sizeof(ack), (void *)(body + i * sizeof(ack))))
			break;
		record_node_answer(daemon, blocks_id(XBD_TRACE_WRITE, shard, ack.block), ack.ver);
	}
}

SEC("usdt")
int BPF_USDT(node_send, __u64 what, __u64 ver)
{
	__u32 daemon = bpf_usdt_cookie(ctx), type = what & 0xff, flags = what >> 8 & 0xff;
	__u64 shard = what >> 16 & 0xffff, block = what >> 32;

	if (type == XBD_T_DATA) {
		record_node_answer(daemon, blocks_id(XBD_TRACE_READ, shard, block), ver);
	} else if (type == XBD_T_ACK && !(flags & XBD_F_PARTIAL)) {
		record_node_answer(daemon, blocks_id(XBD_TRACE_WRITE, shard, block), ver);
		record_more_answers(ctx, daemon, shard);
	}
	return 0;
}

/* ---- nodes: the disk ---- */

enum { DISK_READ, DISK_WRITE, DISK_FLUSH }; /* as in user/engine/store/disk.h */

SEC("usdt")
int BPF_USDT(disk_end, __u32 kind, __u32 durable, __u64 begin_ns)
{
	__u64 ns = elapsed_ns(begin_ns, now_ns());

	if (kind == DISK_READ)
		record_time(XBD_TRACE_READ, XBD_TRACE_DISK_READ, ns);
	else if (kind == DISK_FLUSH || (kind == DISK_WRITE && durable))
		record_time(XBD_TRACE_WRITE, XBD_TRACE_FLUSH, ns);
	else if (kind == DISK_WRITE)
		record_time(XBD_TRACE_WRITE, XBD_TRACE_DISK_WRITE, ns);
	return 0;
}

char _license[] SEC("license") = "GPL";
