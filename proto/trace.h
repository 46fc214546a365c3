/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/*
 * What `xbd trace` measures: the stages of an operation and their histograms, shared by the BPF
 * program that fills them and the command that shows them.
 */
#ifndef XBD_TRACE_H
#define XBD_TRACE_H

#include <linux/types.h>

/*
 * Stages in the order in which an operation passes them. One begins where the one before ends, so
 * that they add up to the whole; those of place DISK are single requests to a node's disk, within
 * `store`. X(NAME, place, name, text)
 */
#define XBD_TRACE_STAGES(X)                                                                        \
	X(RECEIVE, EXPORT, "receive", "NBD: from arrival of data until the request is read")       \
	X(SEND, EXPORT, "send", "versioning, checksums, queueing; until the packets are sent")     \
	X(AWAY, NETWORK, "away", "network and nodes together, until enough nodes have replied")    \
	X(WIRE, NETWORK, "wire", "sender's kernel and network, until arrival at the node")         \
	X(XDP, NODE, "xdp", "driver and XDP program, until the redirect to the daemon")            \
	X(WAKE, NODE, "wake-up", "until the daemon reads the packet from its AF_XDP socket")       \
	X(STORE, NODE, "store", "data verification and disk I/O, until the node replies")          \
	X(DISK_READ, DISK, "disk read", "a read from the disk")                                    \
	X(DISK_WRITE, DISK, "disk write", "a write to the disk")                                   \
	X(FLUSH, DISK, "flush", "a flush, or a write that is durable on completion")               \
	X(ANSWER, NETWORK, "ack", "replies in transit, until the exporting host has enough")       \
	X(REPLY, EXPORT, "reply", "until the reply is written to the NBD client's socket")         \
	X(WHOLE, WHOLE, "whole", "from arrival of client data until the reply")

enum xbd_trace_stage {
#define X(name, place, word, text) XBD_TRACE_##name,
	XBD_TRACE_STAGES(X)
#undef X
		XBD_TRACE_STAGE_END
};

enum xbd_trace_way { XBD_TRACE_READ, XBD_TRACE_WRITE, XBD_TRACE_WAYS };

/*
 * Log-linear buckets: 16 to each power of two of nanoseconds, so a value is known to 3 per cent.
 * Values from 2^40 (18 minutes) on are in the last one.
 */
#define XBD_TRACE_SUB	  16u
#define XBD_TRACE_BUCKETS 592u

struct xbd_trace_hist {
	__u64 count, sum, max; /* nanoseconds */
	__u32 bucket[XBD_TRACE_BUCKETS];
};

static inline __u32 xbd_trace_bucket(__u64 ns)
{
	__u64 rest = ns >> 4;
	__u32 exp = 0; /* of the highest bit, less 4 */

	if (ns < XBD_TRACE_SUB)
		return (__u32)ns;
	if (ns >> 40)
		return XBD_TRACE_BUCKETS - 1;
	for (__u32 step = 32; step; step >>= 1) {
		if (rest >> step) {
			rest >>= step;
			exp += step;
		}
	}
	return (exp + 1) * XBD_TRACE_SUB + ((__u32)(ns >> exp) & (XBD_TRACE_SUB - 1));
}

/* Smallest value of a bucket; that of bucket + 1 is where it ends. */
static inline __u64 xbd_trace_least(__u32 bucket)
{
	if (bucket < XBD_TRACE_SUB)
		return bucket;
	return (__u64)(XBD_TRACE_SUB + bucket % XBD_TRACE_SUB) << (bucket / XBD_TRACE_SUB - 1);
}

#define XBD_TRACE_DAEMONS 32u	/* traced at the same time */
#define XBD_TRACE_RINGS	  64u	/* AF_XDP sockets of all of them */
#define XBD_TRACE_STEERED 4096u /* packets that wait in one of them */
#define XBD_TRACE_LEFT	  512u	/* sends remembered per exporting host */

/* Map `daemons`, by the number that the daemon's probes carry. The command writes the first row. */
struct xbd_trace_daemon {
	__u32 ring, rings; /* its first ring, and their number */
	__u64 left;	   /* how often packets have left it */
	__u64 left_ns[XBD_TRACE_LEFT];
};

#endif
