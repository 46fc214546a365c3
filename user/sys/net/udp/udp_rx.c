/* SPDX-License-Identifier: BSD-2-Clause */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/udp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "base/assert.h"
#include "engine/core/run.h"
#include "sys/io/pages.h"
#include "sys/net/udp/udp_private.h"

#define CONTROL_BYTES (CMSG_SPACE(sizeof(int)) + CMSG_SPACE(sizeof(struct in6_pktinfo)))
/* Room for a sender's address that keeps what follows it aligned. */
#define NAME_BYTES ((sizeof(struct sockaddr_in6) + 7) / 8 * 8)

_Static_assert(UDP_RX_BUFFER >=
		       65535 + sizeof(struct io_uring_recvmsg_out) + NAME_BYTES + CONTROL_BYTES,
	       "a buffer holds the largest datagram");

/* Longer than the pauses of a client that is at work. */
#define IDLE_NS 5000000000u

static void give_buffer(struct udp_rx *rx, unsigned id)
{
	io_uring_buf_ring_add(rx->ring, rx->buffers + id * rx->stride, UDP_RX_BUFFER,
			      (unsigned short)id, io_uring_buf_ring_mask(UDP_RX_BUFFERS), 0);
	io_uring_buf_ring_advance(rx->ring, 1);
}

/* Twice as many buffers for the kernel, if there are. */
static void give_more(struct udp_rx *rx)
{
	unsigned given = UDP_RX_BUFFERS - rx->nspare;

	for (unsigned i = 0; i < given && rx->nspare; i++)
		give_buffer(rx, rx->spare[--rx->nspare]);
}

/*
 * The kernel fills all buffers in turn, however few datagrams come. So when little has come for a
 * while it gets fewer of them back, and their memory goes back to the system.
 */
static void return_buffer(struct udp *u, unsigned id)
{
	struct udp_rx *rx = &u->rx;
	uint64_t now = loop_now(u->l);

	rx->in_turn = now == rx->turn_ns ? rx->in_turn + 1 : 1;
	rx->turn_ns = now;
	if (rx->in_turn > UDP_RX_FEW / 2)
		rx->busy_ns = now;
	if (UDP_RX_BUFFERS - rx->nspare <= UDP_RX_FEW || now - rx->busy_ns < IDLE_NS) {
		give_buffer(rx, id);
		return;
	}
	rx->spare[rx->nspare++] = (uint16_t)id;
	pages_discard(rx->buffers + id * rx->stride, rx->stride);
}

static void start_receive(struct udp *u, struct udp_rx_op *op)
{
	struct io_uring_sqe *sqe = loop_sqe(u->l, &op->op.cb);

	io_uring_prep_recvmsg_multishot(sqe, u->fd[op->socket], &op->msg, MSG_TRUNC);
	io_uring_sqe_set_data(sqe, &op->op.cb);
	sqe->flags |= IOSQE_BUFFER_SELECT;
	sqe->buf_group = (uint16_t)u->rx.group;
}

/* Fills *a. Returns the length of the datagrams that were merged into this one; 0 if none were. */
static size_t read_control(struct io_uring_recvmsg_out *o, struct msghdr *msg,
			   struct udp_arrival *a)
{
	struct in6_pktinfo v6;
	struct in_pktinfo v4;
	int size = 0;

	for (struct cmsghdr *c = io_uring_recvmsg_cmsg_firsthdr(o, msg); c;
	     c = io_uring_recvmsg_cmsg_nexthdr(o, msg, c)) {
		if (c->cmsg_level == SOL_UDP && c->cmsg_type == UDP_GRO) {
			memcpy(&size, CMSG_DATA(c), sizeof(size));
		} else if (c->cmsg_level == IPPROTO_IP && c->cmsg_type == IP_PKTINFO) {
			memcpy(&v4, CMSG_DATA(c), sizeof(v4));
			a->to.s6_addr16[5] = 0xffff;
			a->to.s6_addr32[3] = v4.ipi_spec_dst.s_addr;
			a->ifindex = (unsigned)v4.ipi_ifindex;
		} else if (c->cmsg_level == IPPROTO_IPV6 && c->cmsg_type == IPV6_PKTINFO) {
			memcpy(&v6, CMSG_DATA(c), sizeof(v6));
			a->to = v6.ipi6_addr;
			a->ifindex = v6.ipi6_ifindex;
		}
	}
	return size > 0 ? (size_t)size : 0;
}

static void hand_over_datagrams(struct udp *u, struct udp_rx_op *op, void *buf, int res)
{
	struct io_uring_recvmsg_out *o = io_uring_recvmsg_validate(buf, res, &op->msg);
	struct udp_arrival a = {.socket = op->socket};
	size_t len, seg;
	const uint8_t *p;

	if (!o || o->namelen > sizeof(struct sockaddr_in6) || o->flags & MSG_TRUNC)
		return;
	memcpy(&a.from, io_uring_recvmsg_name(o), o->namelen);
	p = io_uring_recvmsg_payload(o, &op->msg);
	len = io_uring_recvmsg_payload_length(o, res, &op->msg);
	seg = read_control(o, &op->msg, &a);
	do {
		struct xbd_packet batch[RUN_BATCH];
		unsigned count = 0;

		do {
			size_t n = seg && seg < len ? seg : len;

			batch[count++] = (struct xbd_packet){.bytes = p, .len = (uint32_t)n};
			p += n;
			len -= n;
		} while (len && count < RUN_BATCH);
		u->ops->rx(u->ctx, &a, batch, count);
	} while (len && op->op.owner);
}

static void free_ended(struct udp_rx *rx, struct udp_rx_op *op)
{
	struct udp_rx_op **at = &rx->ended;

	while (*at != op)
		at = &(*at)->next_ended;
	*at = op->next_ended;
	free(op);
}

static void on_received(struct loop_cb *cb, int res, unsigned flags)
{
	struct udp_rx_op *op = (struct udp_rx_op *)cb;
	struct udp *u = op->op.owner;

	if (loop_request_is_closed(&op->op, flags))
		return;
	u->count->wakeups++;
	if (flags & IORING_CQE_F_BUFFER) {
		unsigned id = flags >> IORING_CQE_BUFFER_SHIFT;

		XBD_ASSERT(id < UDP_RX_BUFFERS);
		if (res >= 0 && u->rx.op[op->socket] == op)
			hand_over_datagrams(u, op, u->rx.buffers + id * u->rx.stride, res);
		if (loop_request_is_closed(&op->op, flags)) /* the callback has closed the socket */
			return;
		return_buffer(u, id);
	}
	if (res == -ENOBUFS) {
		give_more(&u->rx);
		u->rx.busy_ns = loop_now(u->l);
	}
	/* Out of buffers, an error of the network, a full completion queue: start again. */
	if (flags & IORING_CQE_F_MORE)
		return;
	if (u->rx.op[op->socket] == op)
		start_receive(u, op);
	else
		free_ended(&u->rx, op);
}

static int register_ring(struct udp *u)
{
	struct udp_rx *rx = &u->rx;
	struct io_uring_buf_reg reg;
	int err;

	rx->group = u->l->buffer_groups++ & 0x7fff;
	reg = (struct io_uring_buf_reg){
		.ring_addr = (uintptr_t)rx->ring,
		.ring_entries = UDP_RX_BUFFERS,
		.bgid = (uint16_t)rx->group,
	};
	io_uring_buf_ring_init(rx->ring);
	err = io_uring_register_buf_ring(&u->l->ring, &reg, 0);
	if (err)
		return err;
	rx->registered = true;
	for (unsigned i = 0; i < UDP_RX_BUFFERS; i++)
		if (i < UDP_RX_FEW)
			give_buffer(rx, i);
		else
			rx->spare[rx->nspare++] = (uint16_t)i;
	return 0;
}

int udp_rx_start(struct udp *u)
{
	struct udp_rx *rx = &u->rx;
	int prot = PROT_READ | PROT_WRITE, flags = MAP_PRIVATE | MAP_ANONYMOUS;
	void *buffers, *ring;

	rx->stride = pages_round_up(UDP_RX_BUFFER);
	rx->ring_bytes = UDP_RX_BUFFERS * sizeof(struct io_uring_buf);
	ring = mmap(NULL, rx->ring_bytes, prot, flags, -1, 0);
	buffers = mmap(NULL, UDP_RX_BUFFERS * rx->stride, prot, flags, -1, 0);
	rx->ring = ring == MAP_FAILED ? NULL : ring;
	rx->buffers = buffers == MAP_FAILED ? NULL : buffers;
	if (!rx->ring || !rx->buffers)
		return -ENOMEM;
	return register_ring(u);
}

int udp_rx_add(struct udp *u, uint8_t socket)
{
	struct udp_rx_op *op = u->rx.op[socket] = calloc(1, sizeof(*op));

	if (!op)
		return -ENOMEM;
	op->op.cb.fn = on_received;
	op->op.owner = u;
	op->msg.msg_namelen = NAME_BYTES;
	op->msg.msg_controllen = CONTROL_BYTES;
	op->socket = socket;
	start_receive(u, op);
	return 0;
}

/* The sockets share their buffers, so the request stays ours until it has returned all of them. */
void udp_rx_remove(struct udp *u, uint8_t socket)
{
	struct udp_rx_op *op = u->rx.op[socket];

	if (!op)
		return;
	u->rx.op[socket] = NULL;
	op->next_ended = u->rx.ended;
	u->rx.ended = op;
	loop_request_cancel(u->l, &op->op);
}

void udp_rx_stop(struct udp *u)
{
	struct udp_rx *rx = &u->rx;

	for (unsigned i = 0; i < XBD_SOCKETS_MAX; i++)
		if (rx->op[i])
			loop_request_close(u->l, &rx->op[i]->op);
	for (struct udp_rx_op *op = rx->ended, *next; op; op = next) {
		next = op->next_ended;
		loop_request_close(u->l, &op->op);
	}
	if (rx->registered)
		(void)io_uring_unregister_buf_ring(&u->l->ring, rx->group);
	if (rx->buffers)
		munmap(rx->buffers, UDP_RX_BUFFERS * rx->stride);
	if (rx->ring)
		munmap(rx->ring, rx->ring_bytes);
}
