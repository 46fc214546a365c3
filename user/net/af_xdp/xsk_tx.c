/* SPDX-License-Identifier: BSD-2-Clause */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "base/assert.h"
#include "net/af_xdp/xsk_private.h"

/* Without zero-copy the kernel sends 32 frames per call. */
#define KICKS_MAX 64u

int xskq_tx_init(struct xskq *q)
{
	uint32_t n = q->frames / 4, first = q->frames - n;

	q->free_tx = calloc(n, sizeof(*q->free_tx));
	if (!q->free_tx)
		return -ENOMEM;
	for (uint32_t i = 0; i < n; i++)
		q->free_tx[q->nfree++] = (uint64_t)(first + i) * XSK_FRAME;
	return 0;
}

void xskq_tx_free(struct xskq *q)
{
	free(q->free_tx);
}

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

static inline void queue_descriptor(struct xskq *q, uint64_t addr, uint32_t len, uint32_t options)
{
	uint32_t at, got = xsk_ring_prod__reserve(&q->tx, 1, &at);

	XBD_ASSERT(got == 1); /* xskq_room() has made sure of it */
	*xsk_ring_prod__tx_desc(&q->tx, at) = (struct xdp_desc){addr, len, options};
	q->queued++;
}

void xskq_send(struct xskq *q, const struct frame_head *below, const struct xbd_hdr *h,
	       const void *body, uint32_t body_len, struct net_counters *count)
{
	uint64_t addr, addr2;
	uint32_t head, first;
	uint8_t *frame;

	XBD_ASSERT(q->nfree);
	addr = q->free_tx[--q->nfree];
	frame = q->area + addr;
	memcpy(frame, below->bytes, sizeof(below->bytes));
	memcpy(frame + below->len, h, sizeof(*h));
	head = below->len + (uint32_t)sizeof(*h);
	first = head + body_len <= XSK_FRAME ? body_len : XSK_FRAME - head;
	if (first)
		memcpy(frame + head, body, first);
	queue_descriptor(q, addr, head + first, first < body_len ? XDP_PKT_CONTD : 0);
	if (first < body_len) {
		XBD_ASSERT(q->multibuf && q->nfree);
		addr2 = q->free_tx[--q->nfree];
		memcpy(q->area + addr2, (const uint8_t *)body + first, body_len - first);
		queue_descriptor(q, addr2, body_len - first, 0);
	}
	count->tx_packets++;
	count->tx_xsk++;
	count->tx_bytes += sizeof(*h) + body_len;
	count->data_bytes += h->nfrag ? h->len : 0;
	count->copied_bytes += h->nfrag ? h->len : 0;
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
	}
	q->again = count_unsent(q) && xsk_ring_prod__needs_wakeup(&q->tx);
}

bool xskq_pending(const struct xskq *q)
{
	return q->queued || q->again;
}
