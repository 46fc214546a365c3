/* SPDX-License-Identifier: GPL-2.0-only */
/* What the tracing programs remember of operations under way. */
#ifndef XBD_KERN_TRACE_MAPS_H
#define XBD_KERN_TRACE_MAPS_H

#include <linux/bpf.h>
#include <linux/ptrace.h>
#include <stdbool.h>
#include <bpf/bpf_helpers.h>

#include "map.h"
#include "proto/trace.h"
#include "proto/wire.h"

#define OPS_BITS     14
#define ARRIVAL_BITS 15
#define ANSWERS	     8u /* not less than XBD_REPLICAS_MAX */
#define STEERED_MASK (XBD_TRACE_STEERED - 1)

/* Something in the memory of one daemon. */
struct place {
	__u64 at;
	__u64 daemon;
};

/* A request from its arrival at the NBD server until the outcome; then, by its reply, on. */
struct request {
	__u64 come_ns, given_ns; /* 0 = none */
	__u64 way;
};

/* Blocks of a shard that are being read or written, in one word: way << 63 | shard << 32 | block.
 */
static __always_inline __u64 blocks_id(__u64 way, __u64 shard, __u64 block)
{
	return way << 63 | shard << 32 | block;
}

/* How one node dealt with an operation: the stages from WIRE to STORE. */
#define NODE_STAGES (XBD_TRACE_STORE - XBD_TRACE_WIRE + 1)
struct answer {
	__u64 at_ns;
	__u32 ns[NODE_STAGES];
};

/*
 * What the exporting host sent, and who has answered. These and the arrivals are in plain arrays,
 * each in the slot that its blocks are hashed to: quick, nothing to clean up, and of two
 * that meet in a slot the older one is not counted.
 */
struct op {
	__u64 blocks, ver;
	__u64 sent_ns, left; /* left: number of the send that it leaves with */
	__u32 daemon;
	__u32 answered, answers; /* bit = node; their number */
	__u32 need;		 /* answers that complete it, if it is a write */
	struct answer answer[ANSWERS];
};

/* At a node: the last packet of an operation. */
struct arrival {
	__u64 blocks, ver, daemon;
	__u64 steered_ns, xdp_ns, taken_ns;
};

/* Packets that XDP has steered to one AF_XDP socket, in the order in which they are received. */
struct ring {
	__u32 head, tail;
};

struct steered {
	__u64 ns, xdp_ns;
};

XBD_MAP(hists, PERCPU_ARRAY, XBD_TRACE_WAYS *XBD_TRACE_STAGE_END, __u32, struct xbd_trace_hist);
XBD_MAP(daemons, ARRAY, XBD_TRACE_DAEMONS, __u32, struct xbd_trace_daemon);
/* The cluster's number of a shard, by exporting host and place in its volume. */
XBD_MAP_FLAGS(shards, HASH, BPF_F_NO_PREALLOC, XBD_SHARDS_MAX, struct place, __u32);
/* The shards of the traced volumes: how many answers complete a write. */
XBD_MAP_FLAGS(needs, HASH, BPF_F_NO_PREALLOC, XBD_SHARDS_MAX, __u32, __u32);
/* Exporting hosts: when a socket had data for the callback that waits for it; connections. */
XBD_MAP(woken, LRU_HASH, 4096, __u64, __u64);
XBD_MAP(conns, LRU_HASH, 4096, struct place, __u64);
XBD_MAP(requests, LRU_HASH, 32768, struct place, struct request);
XBD_MAP(ops, ARRAY, 1 << OPS_BITS, __u32, struct op);
/* Nodes. `xskmaps`: the daemon that has an XSKMAP, by the map's id. */
XBD_MAP(arrivals, ARRAY, 1 << ARRIVAL_BITS, __u32, struct arrival);
XBD_MAP(xskmaps, HASH, XBD_TRACE_RINGS, __u32, __u32);
XBD_MAP(rings, ARRAY, XBD_TRACE_RINGS, __u32, struct ring);
XBD_MAP(steered, ARRAY, XBD_TRACE_RINGS *XBD_TRACE_STEERED, __u32, struct steered);
/* When the kernel began with the packet it has in hands on a CPU; 0 = not known. */
XBD_MAP(begun, PERCPU_ARRAY, 1, __u32, __u64);

#endif
