/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * One AF_XDP socket: one receive queue of an interface, with memory of its own. Received frames
 * are handed over in place; one that the driver spread over several buffers is put together first.
 * Frames to send are copied in and leave at xskq_flush().
 */
#ifndef XBD_NET_XSK_H
#define XBD_NET_XSK_H

#include <stdbool.h>
#include <stdint.h>

#include "engine/core/run.h"
#include "sys/net/af_xdp/xsk_layout.h"
#include "sys/net/net.h"
#include "sys/net/peer/peers.h"

struct frame_head;
struct xskq;

/* Of a frame in two buffers, the first has at least this many bytes. */
#define XSK_SPLIT_MIN 2048u
#define XSK_BATCH     RUN_BATCH

/* Whole frames, with `first` always set. copied: bytes that had to be put together. */
typedef void (*xskq_rx)(void *ctx, struct xbd_packet *frames, unsigned count, uint32_t copied);

struct xskq_config {
	const char *interface;
	uint32_t queue;
	uint32_t frames; /* a power of two, at least 256; a quarter is for sending */
	bool zerocopy;	 /* fail if the driver cannot */
	bool multibuf;	 /* fail if the kernel cannot */
	bool waits;	 /* while the queue still belongs to a socket that was closed just now */
};

/* 0 or negative errno. */
int xskq_open(struct xskq **out, const struct xskq_config *cfg);
void xskq_close(struct xskq *q);
int xskq_fd(const struct xskq *q);
/* Rises when frames are dropped because the process has not kept up. */
uint64_t xskq_overflows(const struct xskq *q);
/* At least `frames`, and enough to fill both the NIC's ring and the socket's. */
uint32_t xskq_zerocopy_frames(uint32_t frames, uint32_t nic_ring);

/* Hands over at most `budget` frames, XSK_BATCH at a time, valid during the call of rx. Returns
 * their number. */
unsigned xskq_receive(struct xskq *q, unsigned budget, xskq_rx rx, void *ctx);
/* Frames are waiting. */
bool xskq_ready(struct xskq *q);

/* Is there room for `packets` with bodies of up to body_len bytes? Makes some if it can. */
bool xskq_room(struct xskq *q, unsigned packets, uint32_t body_len, struct net_counters *count);
/* Queue n packets of one length; room has been asked for. Bodies include their seals. */
void xskq_send(struct xskq *q, const struct frame_head *below, const void *const *header,
	       const uint8_t *const *body, unsigned n, uint32_t body_len);
/* Make the kernel send what is queued. */
void xskq_flush(struct xskq *q, struct net_counters *count);
/* Are there queued frames that the kernel does not know of yet? */
bool xskq_pending(const struct xskq *q);
/* The kernel has not taken all frames, and needs another xskq_flush() soon. */
bool xskq_is_stalled(const struct xskq *q);
/* Bytes that wait for room in the NIC's ring, roughly. */
uint64_t xskq_backlog(const struct xskq *q);

#endif
