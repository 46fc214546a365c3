/* SPDX-License-Identifier: BSD-2-Clause */
/* Ethernet, IP and UDP headers of frames that go past the kernel's stack. */
#ifndef XBD_NET_FRAME_H
#define XBD_NET_FRAME_H

#include <stddef.h>

#include "sys/net/af_xdp/xsk.h"
#include "sys/net/peer/peers.h"
#include "proto/wire.h"

/* Ethernet, VLAN tag, IPv6, UDP. */
#define FRAME_HEAD_MAX (14u + 4u + 40u + 8u)
#define FRAME_MAX      (FRAME_HEAD_MAX + (unsigned)XBD_PACKET_MAX)

/* The sender of received frames. */
struct frame_source {
	struct peer_key from;
	struct peer_link link; /* how to answer */
};

/*
 * Strips frames down to their datagrams, in place, and drops those without a whole header. Returns
 * how many are left. Their sources are put into `sources`; port, queue and `known` of the links are
 * those of `arrival`. ifindex: scope of link-local addresses.
 */
unsigned frame_parse(struct xbd_packet *frames, unsigned count, unsigned ifindex,
		     const struct peer_link *arrival, struct frame_source *sources);

/* The headers below ours. */
struct frame_head {
	uint64_t sum; /* their share of the UDP checksum */
	uint32_t len;
	uint8_t bytes[FRAME_HEAD_MAX];
};

/*
 * Makes *head fit every datagram with `body_len` bytes behind its xbd header. port: our UDP port,
 * network byte order.
 */
void frame_build(struct frame_head *head, const struct peer *p, uint16_t port, uint32_t body_len);

/* Where a frame goes: its headers and `first` bytes of the body, then the `rest` of that. */
struct frame_place {
	uint8_t *frame, *next;
	uint32_t first, rest;
};

/* Writes a frame with the xbd header h, and its UDP checksum. */
void frame_fill(const struct frame_place *to, const struct frame_head *head, const void *h,
		const uint8_t *body);

#endif
