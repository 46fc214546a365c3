// SPDX-License-Identifier: GPL-2.0-only
/*
 * What is attached to an interface for all exports of a host. Each export has programs and maps of
 * its own (ackagg.bpf.c, fanout.bpf.c) and enters them here under its UDP port: so a packet runs
 * through the programs of one export, however many there are. Exports of different versions need to
 * agree on the two maps below and on nothing else.
 *
 * The programs have the names that those of a single export were released with: by these names
 * daemons of other versions find them on an interface (user/sys/net/attach/shared.h).
 */
#include "headers.h"
#include "map.h"

#define TCX_NEXT (-1)

/* By UDP port. The number in the names of the maps changes with what they hold. */
XBD_MAP(by_port_1, PROG_ARRAY, 65536, __u32, __u32);

/* Who is in there, for the processes: by UDP port the address that the export listens on. Under
 * port 0 the version of the program. */
XBD_MAP(exports_1, HASH, XBD_EXPORTS_MAX, __u32, struct xbd_address);

/* 0 = not a UDP datagram; nobody is entered there. */
static __always_inline __u32 destination_port(void *ctx, bool skb, __u64 data, __u64 end)
{
	struct xbd_cursor c = {(void *)data, (void *)end};
	struct xbd_frame f;

	return parse_headers(ctx, skb, c, &f) == XBD_V_ACCEPTED ? XBD_NTOHS(f.dst_port) : 0;
}

/* A tail call returns only if there is no program. */

SEC("tc")
int xbd_fold_tc(struct __sk_buff *skb)
{
	bpf_tail_call(skb, &by_port_1, destination_port(skb, true, skb->data, skb->data_end));
	return TCX_NEXT;
}

SEC("xdp.frags")
int xbd_fold_xdp(struct xdp_md *ctx)
{
	bpf_tail_call(ctx, &by_port_1, destination_port(ctx, false, ctx->data, ctx->data_end));
	return XDP_PASS;
}

/* Copies of a packet have no socket. */
SEC("tc")
int xbd_fan_out(struct __sk_buff *skb)
{
	struct bpf_sock *sk = skb->sk;

	sk = sk ? bpf_sk_fullsock(sk) : NULL;
	if (sk)
		bpf_tail_call(skb, &by_port_1, sk->src_port & 0xffff);
	return TCX_NEXT;
}

char _license[] SEC("license") = "GPL";
