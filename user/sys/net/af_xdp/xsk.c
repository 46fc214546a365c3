/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/af_xdp/xsk.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>
#include <xdp/xsk.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "sys/io/clofork.h"
#include "sys/io/pages.h"
#include "sys/io/patience.h"
#include "sys/net/af_xdp/frame.h"

#define SEND_BUFFER (4 << 20) /* in copy mode frames on their way count against it */

/* Of kernel 6.6; older headers lack the names. */
#ifndef XDP_USE_SG
#define XDP_USE_SG (1 << 4)
#endif
#ifndef XDP_PKT_CONTD
#define XDP_PKT_CONTD (1 << 0)
#endif

struct xskq {
	struct xsk_ring_cons rx, comp;
	struct xsk_ring_prod tx, fill;
	struct xsk_umem *umem;
	struct xsk_socket *socket;
	uint8_t *area;
	size_t area_bytes;
	uint32_t frames;
	int fd;
	bool multibuf;

	/* a frame whose last buffer has not come yet */
	bool part_bad; /* too long: skip to its end */
	uint32_t part_len;
	uint8_t part_align[2]; /* as in a receive buffer: the IP header at a multiple of 4 */
	uint8_t part[FRAME_MAX];

	uint64_t *free_tx; /* addresses of frames to send from */
	uint32_t nfree;
	uint32_t queued; /* given to the ring since the last wake-up */
	bool again;	 /* the kernel wants another wake-up */
};

_Static_assert((offsetof(struct xskq, part) + 14) % 4 == 0, "IP header in q->part");

static int make_umem(struct xskq *q, bool zerocopy)
{
	struct xsk_umem_config cfg = {
		.fill_size = q->frames, /* all receive frames at once */
		.comp_size = q->frames / 4,
		.frame_size = XSK_FRAME,
		.frame_headroom = xsk_headroom(zerocopy),
	};
	void *p;

	q->area_bytes = (size_t)q->frames * XSK_FRAME;
	p = mmap(NULL, q->area_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (p == MAP_FAILED)
		return -errno;
	q->area = p;
	(void)madvise(p, q->area_bytes, MADV_HUGEPAGE); /* otherwise each packet is a TLB miss */
	return xsk_umem__create(&q->umem, q->area, q->area_bytes, &q->fill, &q->comp, &cfg);
}

static void dont_fork(void *start, void *entries, size_t bytes)
{
	pages_dont_fork(start, (uintptr_t)entries + bytes - (uintptr_t)start);
}

/* The descriptor or a mapped ring in a child would keep the queue from the next socket. */
static void hide_from_children(const struct xskq *q)
{
	clofork_set(q->fd);
	dont_fork(q->rx.producer, q->rx.ring, q->rx.size * sizeof(struct xdp_desc));
	dont_fork(q->tx.producer, q->tx.ring, q->tx.size * sizeof(struct xdp_desc));
	dont_fork(q->fill.producer, q->fill.ring, q->fill.size * sizeof(uint64_t));
	dont_fork(q->comp.producer, q->comp.ring, q->comp.size * sizeof(uint64_t));
}

static int make_socket(struct xskq *q, const struct xskq_config *cfg)
{
	struct xsk_socket_config sc = {
		.rx_size = q->frames / 2, /* less than the buffers: see xskq_overflows() */
		.tx_size = q->frames / 4,
		.libxdp_flags = XSK_LIBXDP_FLAGS__INHIBIT_PROG_LOAD,
		.bind_flags =
			(uint16_t)(XDP_USE_NEED_WAKEUP | (cfg->zerocopy ? XDP_ZEROCOPY : XDP_COPY) |
				   (cfg->multibuf ? XDP_USE_SG : 0)),
	};
	int bytes = SEND_BUFFER, err;
	unsigned tries = 0;

	do /* the kernel lets go of a queue some time after its last socket was closed */
		err = xsk_socket__create(&q->socket, cfg->interface, cfg->queue, q->umem, &q->rx,
					 &q->tx, &sc);
	while (cfg->waits && patience(err == -EBUSY ? -XBD_EINUSE : err, &tries));
	if (err)
		return err;
	q->fd = xsk_socket__fd(q->socket);
	hide_from_children(q);
	if (setsockopt(q->fd, SOL_SOCKET, SO_SNDBUFFORCE, &bytes, sizeof(bytes)))
		(void)setsockopt(q->fd, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof(bytes));
	return 0;
}

/* Three quarters of the frames receive. A zero-copy driver takes its buffers inside bind(). */
static void give_all_frames(struct xskq *q)
{
	uint32_t n = q->frames / 4 * 3, at, got = xsk_ring_prod__reserve(&q->fill, n, &at);

	XBD_ASSERT(got == n); /* the ring is empty and has room for all frames */
	for (uint32_t i = 0; i < n; i++)
		*xsk_ring_prod__fill_addr(&q->fill, at + i) = (uint64_t)i * XSK_FRAME;
	xsk_ring_prod__submit(&q->fill, n);
}

static int init_tx(struct xskq *q)
{
	uint32_t n = q->frames / 4, first = q->frames - n;

	q->free_tx = calloc(n, sizeof(*q->free_tx));
	if (!q->free_tx)
		return -ENOMEM;
	for (uint32_t i = 0; i < n; i++)
		q->free_tx[q->nfree++] = (uint64_t)(first + i) * XSK_FRAME;
	return 0;
}

int xskq_open(struct xskq **out, const struct xskq_config *cfg)
{
	struct xskq *q = calloc(1, sizeof(*q));
	int err;

	XBD_ASSERT(cfg->frames >= 256 && (cfg->frames & (cfg->frames - 1)) == 0);
	if (!q)
		return -ENOMEM;
	q->frames = cfg->frames;
	q->multibuf = cfg->multibuf;
	err = make_umem(q, cfg->zerocopy);
	if (!err) {
		give_all_frames(q);
		err = make_socket(q, cfg);
	}
	if (!err)
		err = init_tx(q);
	if (err) {
		xskq_close(q);
		return err;
	}
	*out = q;
	return 0;
}

void xskq_close(struct xskq *q)
{
	if (!q)
		return;
	if (q->socket) {
		clofork_clear(q->fd);
		xsk_socket__delete(q->socket);
	}
	if (q->umem)
		(void)xsk_umem__delete(q->umem);
	if (q->area)
		munmap(q->area, q->area_bytes);
	free(q->free_tx);
	free(q);
}

int xskq_fd(const struct xskq *q)
{
	return q->fd;
}

uint64_t xskq_overflows(const struct xskq *q)
{
	struct xdp_statistics s = {0};

	(void)getsockopt(q->fd, SOL_XDP, XDP_STATISTICS, &s, &(socklen_t){sizeof(s)});
	return s.rx_ring_full + s.rx_fill_ring_empty_descs;
}

uint32_t xskq_zerocopy_frames(uint32_t frames, uint32_t nic_ring)
{
	while (frames / 4 < nic_ring)
		frames *= 2;
	return frames;
}

bool xskq_ready(struct xskq *q)
{
	return xsk_cons_nb_avail(&q->rx, 1) != 0;
}

/* A buffer of a frame that has several. Returns true when q->part is a whole frame. */
static bool append_part(struct xskq *q, const uint8_t *data, uint32_t len, bool more)
{
	bool whole;

	if (q->part_len + len > sizeof(q->part))
		q->part_bad = true;
	if (!q->part_bad) {
		memcpy(q->part + q->part_len, data, len);
		q->part_len += len;
	}
	if (more)
		return false;
	whole = !q->part_bad;
	q->part_bad = false;
	return whole;
}

/* Frames go back to the kernel as soon as they have been looked at, so it never runs out. */
static void return_frames(struct xskq *q, uint32_t from, unsigned n)
{
	uint32_t at, got = xsk_ring_prod__reserve(&q->fill, n, &at);

	XBD_ASSERT(got == n); /* a frame that came back has left its place in the ring */
	for (unsigned i = 0; i < n; i++)
		*xsk_ring_prod__fill_addr(&q->fill, at + i) =
			xsk_ring_cons__rx_desc(&q->rx, from + i)->addr & ~(uint64_t)(XSK_FRAME - 1);
	xsk_ring_cons__release(&q->rx, n);
	xsk_ring_prod__submit(&q->fill, n);
	if (xsk_ring_prod__needs_wakeup(&q->fill))
		(void)recvfrom(q->fd, NULL, 0, MSG_DONTWAIT, NULL, NULL);
}

/*
 * A frame of exactly two buffers, both here: nothing is copied. The first holds all headers and any
 * message that is not a long fragment.
 */
static bool is_pair(const struct xdp_desc *d, const struct xdp_desc *next)
{
	return !(next->options & XDP_PKT_CONTD) && d->len >= XSK_SPLIT_MIN;
}

/* Hands over the frames in `n` buffers from `at` on. */
static void receive_buffers(struct xskq *q, uint32_t at, uint32_t n, xskq_rx rx, void *ctx)
{
	const struct xsk_ring_cons ring = q->rx;
	bool begins = !q->part_len && !q->part_bad;
	struct xbd_packet all[XSK_BATCH], *f = all;

	for (uint32_t end = at + n; at != end; at++) {
		const struct xdp_desc *d = xsk_ring_cons__rx_desc(&ring, at), *next;
		const uint8_t *data = q->area + d->addr;
		bool more = d->options & XDP_PKT_CONTD;

		if (begins && !more) {
			*f++ = (struct xbd_packet){.bytes = data, .len = d->len, .first = d->len};
			continue;
		}
		next = xsk_ring_cons__rx_desc(&ring, at + 1);
		if (begins && at + 1 != end && is_pair(d, next)) {
			*f++ = (struct xbd_packet){data, q->area + next->addr, NULL,
						   d->len + next->len, d->len};
			at++;
			continue;
		}
		if (append_part(q, data, d->len, more)) {
			*f++ = (struct xbd_packet){
				.bytes = q->part, .len = q->part_len, .first = q->part_len};
			rx(ctx, all, (unsigned)(f - all),
			   q->part_len); /* before q->part is used again */
			f = all;
		}
		begins = !more;
		if (begins)
			q->part_len = 0;
	}
	if (f != all)
		rx(ctx, all, (unsigned)(f - all), 0);
}

unsigned xskq_receive(struct xskq *q, unsigned budget, xskq_rx rx, void *ctx)
{
	unsigned done = 0;

	while (done < budget) {
		uint32_t at, n = min_u64(budget - done, XSK_BATCH);

		n = xsk_ring_cons__peek(&q->rx, n, &at);
		if (!n)
			break;
		receive_buffers(q, at, n, rx, ctx);
		return_frames(q, at, n);
		done += n;
	}
	return done;
}

/* Without zero-copy the kernel sends 32 frames per call. */
#define KICKS_MAX 64u

/* Take back frames that have been sent. */
static void reclaim_frames(struct xskq *q)
{
	uint32_t at, n = xsk_ring_cons__peek(&q->comp, q->frames / 4, &at);

	for (uint32_t i = 0; i < n; i++)
		q->free_tx[q->nfree++] = *xsk_ring_cons__comp_addr(&q->comp, at + i);
	XBD_ASSERT(q->nfree <= q->frames / 4);
	if (n)
		xsk_ring_cons__release(&q->comp, n);
}

static bool fits_one_frame(uint32_t body_len)
{
	return FRAME_HEAD_MAX + sizeof(struct xbd_hdr) + body_len <= XSK_FRAME;
}

bool xskq_room(struct xskq *q, unsigned packets, uint32_t body_len, struct net_counters *count)
{
	uint32_t need = packets * (fits_one_frame(body_len) ? 1 : 2);

	if (!fits_one_frame(body_len) && !q->multibuf)
		return false;
	if (q->nfree < need)
		reclaim_frames(q);
	if (q->nfree < need && q->queued) {
		xskq_flush(q, count);
		reclaim_frames(q);
	}
	/* a free frame has a free place in the ring: there are as many */
	return q->nfree >= need && xsk_prod_nb_free(&q->tx, need) >= need;
}

/* The next frame to send, with `len` bytes. */
static inline uint8_t *queue_frame(struct xskq *q, uint32_t at, uint32_t len, uint32_t options)
{
	uint64_t addr = q->free_tx[--q->nfree];

	*xsk_ring_prod__tx_desc(&q->tx, at) = (struct xdp_desc){addr, len, options};
	return q->area + addr;
}

void xskq_send(struct xskq *q, const struct frame_head *below, const void *const *header,
	       const uint8_t *const *body, unsigned n, uint32_t body_len)
{
	uint32_t head = below->len + (uint32_t)sizeof(struct xbd_hdr), at = 0;
	uint32_t first = min_u64(body_len, XSK_FRAME - head), rest = body_len - first;
	uint32_t frames = rest ? 2 * n : n, got = xsk_ring_prod__reserve(&q->tx, frames, &at);
	struct frame_place to = {.first = first, .rest = rest};

	XBD_ASSERT(got == frames && q->nfree >= frames && (!rest || q->multibuf));
	q->queued += frames;
	for (unsigned i = 0; i < n; i++) {
		to.frame = queue_frame(q, at++, head + first, rest ? XDP_PKT_CONTD : 0);
		if (rest)
			to.next = queue_frame(q, at++, rest, 0);
		frame_fill(&to, below, header[i], body[i]);
	}
}

static uint32_t count_unsent(const struct xskq *q)
{
	return *q->tx.producer - __atomic_load_n(q->tx.consumer, __ATOMIC_ACQUIRE);
}

void xskq_flush(struct xskq *q, struct net_counters *count)
{
	if (!q->queued && !q->again)
		return;
	if (q->queued)
		xsk_ring_prod__submit(&q->tx, q->queued);
	q->queued = 0;
	q->again = false;
	for (unsigned i = 0; i < KICKS_MAX && xsk_ring_prod__needs_wakeup(&q->tx); i++) {
		uint32_t unsent = count_unsent(q);
		ssize_t n = sendto(q->fd, NULL, 0, MSG_DONTWAIT, NULL, 0);
		int err = n < 0 ? errno : 0;

		count->tx_calls++;
		if (!count_unsent(q))
			return;
		reclaim_frames(q); /* a full completion ring stops sending */
		if (err == ENOBUFS || err == EBUSY) {
			q->again = true;
			return;
		}
		if (err && err != EAGAIN && err != EINTR)
			return; /* interface down: goes out or is dropped when it is back */
		if (count_unsent(q) ==
		    unsent) /* the NIC's ring is full, or its driver sends later */
			break;
	}
	q->again = count_unsent(q) && xsk_ring_prod__needs_wakeup(&q->tx);
}

bool xskq_pending(const struct xskq *q)
{
	return q->queued;
}

bool xskq_is_stalled(const struct xskq *q)
{
	return q->again;
}

uint64_t xskq_backlog(const struct xskq *q)
{
	return (uint64_t)count_unsent(q) * XBD_FRAG_THIRD;
}
