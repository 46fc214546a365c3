/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by xdp_ports.c, xdp.c, xdp_queue.c and xdp_send.c. */
#ifndef XBD_NET_XDP_PRIVATE_H
#define XBD_NET_XDP_PRIVATE_H

#include "io/loop_request.h"
#include "net/af_xdp/store_entry.h"
#include "net/af_xdp/xdp.h"
#include "net/af_xdp/xdp_health.h"
#include "net/af_xdp/xdp_prog.h"
#include "net/af_xdp/xsk.h"

#define BUDGET 512u /* frames of one queue before the others' turn */

struct xdp_queue {
	struct xdp *x;
	struct xskq *q;
	struct loop_request *poll;
	uint16_t index;
	uint64_t received;    /* frames */
	uint64_t given_up_ns; /* another store is to have it: no frames come any more; 0 = ours */
	struct queue_watch watch;
};

struct xdp {
	struct loop *l;
	const struct xdp_ops *ops;
	void *ctx;
	struct net_counters *count;
	struct xdp_prog *prog;
	struct store_entry *entry;
	struct iface port;
	unsigned scope; /* of link-local senders: the interface that the stack receives them on */
	uint8_t number;
	struct xbd_endpoint at; /* what we listen on; address :: = all of the interface */
	struct sealer *sealer;
	uint8_t sealed[XBD_BODY_MAX + sizeof(struct xbd_seal)]; /* on its way into a frame */

	uint64_t wanted; /* queues that we were told to take, a bit each; 0 = a fair share */
	uint32_t frames; /* of each queue */
	bool zerocopy, multibuf; /* sockets are opened so */
	unsigned nqueues;
	struct xdp_queue *queue[XBD_QUEUES_MAX];    /* those that are open ... */
	struct xdp_queue *by_index[XBD_QUEUES_MAX]; /* ... and by number; NULL = not open */
	uint64_t other_queue, other_queue_ns; /* packets that came on queues of others; when last */
	uint64_t take_at, pause_ns;	      /* a queue could not be had: when to try again */
};

/*
 * Open the queues that we are to serve and do not have. 0 or the last error; -EBUSY: some still
 * belong to others. waits: for them, or for the kernel to let go of sockets that were closed.
 */
int xdp_take_queues(struct xdp *x, bool waits);
void xdp_close_queues(struct xdp *x);
void xdp_receive_queue(struct xdp_queue *q);

#endif
