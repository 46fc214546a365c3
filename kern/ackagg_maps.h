/* SPDX-License-Identifier: GPL-2.0-only */
/* The maps of the program that aggregates acknowledgements. */
#ifndef XBD_KERN_ACKAGG_MAPS_H
#define XBD_KERN_ACKAGG_MAPS_H

#include "maps.h"

XBD_MAP_FLAGS(ops, ARRAY, BPF_F_MMAPABLE, XBD_ACKAGG_SLOTS, __u32, struct xbd_ackagg_op);
XBD_MAP(senders, HASH, XBD_SENDERS_MAX, struct xbd_endpoint, struct xbd_ackagg_sender);

/* Acknowledgements by enum xbd_ackagg_result. */
XBD_MAP(ackagg_counts, PERCPU_ARRAY, XBD_ACKAGG_END + XBD_ACKAGG_PACKETS, __u32, __u64);

/* The body of a packet. XBD_ACKS_MAX, rounded up to what the verifier can follow. */
struct scratch {
	__u64 words[2 * 64];
};

XBD_MAP(scratches, PERCPU_ARRAY, 1, __u32, struct scratch);

#endif
