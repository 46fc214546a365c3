/* SPDX-License-Identifier: BSD-2-Clause */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "io/clofork.h"
#include "io/patience.h"
#include "net/af_xdp/xsk_private.h"

#define SEND_BUFFER (4 << 20) /* in copy mode frames on their way count against it */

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
	return xsk_umem__create(&q->umem, q->area, q->area_bytes, &q->fill, &q->comp, &cfg);
}

static void dont_fork(void *start, void *entries, size_t bytes)
{
	uintptr_t page = (uintptr_t)start & -(uintptr_t)getpagesize();

	(void)madvise((void *)page, (uintptr_t)entries + bytes - page, MADV_DONTFORK);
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
		.rx_size = q->frames / 2,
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

/* Three quarters of the frames receive; the kernel has them from the start. */
static void give_all_frames(struct xskq *q)
{
	uint32_t n = q->frames / 4 * 3, at, got = xsk_ring_prod__reserve(&q->fill, n, &at);

	XBD_ASSERT(got == n); /* the ring is empty and has room for all frames */
	for (uint32_t i = 0; i < n; i++)
		*xsk_ring_prod__fill_addr(&q->fill, at + i) = (uint64_t)i * XSK_FRAME;
	xsk_ring_prod__submit(&q->fill, n);
}

int xskq_open(struct xskq **out, const struct xskq_config *cfg)
{
	struct xskq *q = calloc(1, sizeof(*q));
	int err;

	XBD_ASSERT(cfg->frames >= 256 && (cfg->frames & (cfg->frames - 1)) == 0);
	XBD_ASSERT(!cfg->zerocopy || !cfg->multibuf);
	if (!q)
		return -ENOMEM;
	q->frames = cfg->frames;
	q->multibuf = cfg->multibuf;
	err = make_umem(q, cfg->zerocopy);
	if (!err)
		err = make_socket(q, cfg);
	if (!err)
		err = xskq_tx_init(q);
	if (err) {
		xskq_close(q);
		return err;
	}
	give_all_frames(q);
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
	xskq_tx_free(q);
	free(q);
}

int xskq_fd(const struct xskq *q)
{
	return q->fd;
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
static void return_frames(struct xskq *q, const uint64_t *addr, unsigned n)
{
	uint32_t at, got = xsk_ring_prod__reserve(&q->fill, n, &at);

	XBD_ASSERT(got == n); /* a frame that came back has left its place in the ring */
	for (unsigned i = 0; i < n; i++)
		*xsk_ring_prod__fill_addr(&q->fill, at + i) = addr[i];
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
	struct xsk_frame f[XSK_BATCH];
	unsigned count = 0;

	for (uint32_t i = 0; i < n; i++) {
		const struct xdp_desc *d = xsk_ring_cons__rx_desc(&q->rx, at + i);
		const struct xdp_desc *next = xsk_ring_cons__rx_desc(&q->rx, at + i + 1);
		bool more = d->options & XDP_PKT_CONTD, begins = !q->part_len && !q->part_bad;
		const uint8_t *data = q->area + d->addr;

		if (begins && !more) {
			f[count++] = (struct xsk_frame){.data = data, .len = d->len};
			continue;
		}
		if (begins && i + 1 < n && is_pair(d, next)) {
			f[count++] =
				(struct xsk_frame){data, d->len, q->area + next->addr, next->len};
			i++;
			continue;
		}
		if (append_part(q, data, d->len, more)) {
			f[count++] = (struct xsk_frame){q->part, q->part_len, .copied = true};
			rx(ctx, f, count); /* before q->part is used again */
			count = 0;
		}
		if (!more)
			q->part_len = 0;
	}
	if (count)
		rx(ctx, f, count);
}

unsigned xskq_receive(struct xskq *q, unsigned budget, xskq_rx rx, void *ctx)
{
	uint64_t addr[XSK_BATCH];
	unsigned done = 0;

	while (done < budget) {
		uint32_t at, n = min_u64(budget - done, XSK_BATCH);

		n = xsk_ring_cons__peek(&q->rx, n, &at);
		if (!n)
			break;
		for (uint32_t i = 0; i < n; i++)
			addr[i] = xsk_ring_cons__rx_desc(&q->rx, at + i)->addr &
				  ~(uint64_t)(XSK_FRAME - 1);
		receive_buffers(q, at, n, rx, ctx);
		xsk_ring_cons__release(&q->rx, n);
		return_frames(q, addr, n);
		done += n;
	}
	return done;
}
