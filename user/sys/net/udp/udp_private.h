/* SPDX-License-Identifier: BSD-2-Clause */
/* What udp.c, udp_rx.c and udp_tx.c share. */
#ifndef XBD_NET_UDP_PRIVATE_H
#define XBD_NET_UDP_PRIVATE_H

#include <sys/uio.h>

#include "sys/io/loop_request.h"
#include "sys/net/udp/udp.h"

#define UDP_MSGS	 256u	     /* messages of one sendmmsg */
#define UDP_HDRS	 1024u	     /* packets queued */
#define UDP_ARENA	 (1u << 20)  /* bytes of bodies copied while they wait for the flush */
#define UDP_COPY_MAX	 (16u << 10) /* larger data is sent at once instead of being copied */
#define UDP_GSO_BYTES	 65000u	     /* one GSO send: below what fits an IP datagram */
#define UDP_GSO_SEGMENTS 60u	     /* kernels before 6.9 take 64 */
/* Heads forward at the same time, on loaded links: long bursts would overflow the ports. */
#define UDP_FORWARD_BYTES 24000u
#define UDP_RX_BUFFERS	  128u	      /* at most; a power of two */
#define UDP_RX_FEW	  16u	      /* at first, and when little comes */
#define UDP_RX_BUFFER	  (68u << 10) /* bytes: a GRO datagram and what describes it */

/* Control messages of one send: source address, segment length, mark. */
struct udp_control {
	_Alignas(struct cmsghdr)
		uint8_t b[CMSG_SPACE(sizeof(struct in6_pktinfo)) + CMSG_SPACE(sizeof(uint16_t)) +
			  CMSG_SPACE(sizeof(uint32_t))];
	uint8_t source_len; /* bytes of the first one; 0 = the kernel chooses the source */
	bool segmented;
	uint8_t socket;
};

/* One message, encoded: its packets are iov[0, n * step). */
struct bundle {
	struct iovec *iov;
	unsigned n;
	unsigned step; /* vectors of one packet: header, or header and body */
	uint32_t packet_len;
	uint64_t group; /* of the peers that it is for, if it leaves once for several; else 0 */
	bool is_data;	/* of blocks */
	bool is_forwarded;
};

/* Writes alternate between remote and local peers. Each kind is batched in a lane of its own. */
struct udp_lane {
	struct bundle last; /* queued */
	unsigned end;	    /* of its messages in udp_tx.msg */
	unsigned niov;
	struct iovec iov[2 * UDP_HDRS];
};

struct udp_tx {
	unsigned nmsgs, nhdrs;
	size_t used; /* of the arena */
	bool gso, gso_refused, shared_refused;
	bool names_source; /* see udp_report_arrival() */
	uint32_t mark;	   /* of packets for several replicas; 0 = none */
	struct mmsghdr msg[UDP_MSGS];
	struct udp_control control[UDP_MSGS];
	struct xbd_hdr hdr[UDP_HDRS];
	uint8_t *arena;
	struct sealer *sealer;
	struct udp_lane lane[2]; /* by peer.is_local */
};

struct udp_rx_op {
	struct loop_request op;
	struct msghdr msg; /* template: room for name and control data */
	uint8_t socket;
	struct udp_rx_op *next_ended;
};

struct udp_rx {
	struct udp_rx_op *ended; /* of closed sockets, until their last completion */
	struct udp_rx_op *op[XBD_SOCKETS_MAX];
	struct io_uring_buf_ring *ring;
	size_t ring_bytes;
	uint8_t *buffers;
	size_t stride; /* whole pages, so that each buffer can be discarded alone */
	int group;
	bool registered;
	uint16_t spare[UDP_RX_BUFFERS]; /* buffers that the kernel may not fill for now */
	unsigned nspare;
	uint64_t turn_ns; /* of the loop, when it last returned a buffer ... */
	unsigned in_turn; /* ... and how many it did */
	uint64_t busy_ns; /* when they last were many */
};

struct udp {
	struct loop *l;
	int fd[XBD_SOCKETS_MAX], family;
	uint8_t sockets;	      /* no higher one is open */
	bool splits, reports_arrival; /* options of all of them */
	struct addresses listen;
	const struct udp_ops *ops;
	void *ctx;
	struct net_counters *count;
	struct udp_tx tx;
	struct udp_rx rx;
};

int udp_rx_start(struct udp *u);
void udp_rx_stop(struct udp *u);
int udp_rx_add(struct udp *u, uint8_t socket);
void udp_rx_remove(struct udp *u, uint8_t socket);
int udp_tx_init(struct udp *u);
void udp_tx_free(struct udp *u);
/* Their headers and bodies stay, for sends that are queued later. */
void udp_flush_messages(struct udp *u);

/* Packets of a queued message: a header and a body each, or one vector of headers alone. */
static inline unsigned udp_count_packets(const struct msghdr *m)
{
	if (m->msg_iovlen == 1)
		return (unsigned)(m->msg_iov->iov_len / sizeof(struct xbd_hdr));
	return (unsigned)m->msg_iovlen / 2;
}

#endif
