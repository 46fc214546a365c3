/* SPDX-License-Identifier: BSD-2-Clause */
/* Sending by AF_XDP, on the queue where the peer's packets arrive. */
#include "base/assert.h"
#include "sys/net/af_xdp/xdp_private.h"

/* The queue, if it has room for n packets like h; they are then counted as sent. */
static struct xskq *reserve(struct xdp *x, const struct peer *to, const struct xbd_hdr *h,
			    uint32_t n)
{
	uint64_t len = h->len + xbd_seal_len(h), data = h->nfrag ? n * h->len : 0;
	const struct xdp_queue *queue;

	XBD_ASSERT(to->link.known && to->link.queue < XBD_QUEUES_MAX);
	queue = x->by_index[to->link.queue]; /* NULL: another store has it now */
	if (!queue || !xskq_room(queue->q, n, (uint32_t)len, x->count))
		return NULL;
	x->count->tx_packets += n;
	x->count->tx_xsk += n;
	x->count->tx_bytes += n * (sizeof(*h) + len);
	x->count->data_bytes += data;
	x->count->copied_bytes += data;
	return queue->q;
}

static void send_packets(const struct xdp *x, struct xskq *q, const struct peer *to,
			 const void *const *header, const uint8_t *const *body, uint32_t n,
			 uint32_t len)
{
	struct frame_head head = {0};

	frame_build(&head, to, x->at.port, len);
	xskq_send(q, &head, header, body, n, len);
}

static void send_sealed(struct xdp *x, struct xskq *q, const struct peer *to,
			const struct xbd_keyring *kr, const struct xbd_hdr *h, uint32_t crc,
			const uint8_t *body)
{
	if (seal_body(x->sealer, kr, h, crc, body, x->sealed))
		x->count->tx_dropped++;
	else
		send_packets(x, q, to, &(const void *){h}, &(const uint8_t *){x->sealed}, 1,
			     h->len + xbd_seal_len(h));
}

bool xdp_send(struct xdp *x, const struct peer *to, const struct codec_iter *it,
	      const struct xbd_keyring *kr)
{
	struct xskq *q = it->nfrag ? reserve(x, to, it->headers, it->nfrag) : NULL;

	if (!q)
		return false;
	if (!xbd_seal_len(it->headers)) {
		send_packets(x, q, to, it->header, it->body, it->nfrag, it->len);
		return true;
	}
	for (uint32_t i = 0; i < it->nfrag; i++)
		send_sealed(x, q, to, kr, &it->headers[i], it->crcs[i], it->body[i]);
	return true;
}

/* A fragment that lies in two buffers, or whose seal was opened in place. */
static void forward_copy(struct xdp *x, struct xskq *q, const struct peer *to, struct xbd_msg m,
			 const struct xbd_keyring *kr)
{
	uint32_t crc = m.h.crc;

	codec_copy_body(x->sealed, &m);
	if (!xbd_seal_len(&m.h)) {
		send_packets(x, q, to, &(const void *){&m.h}, &(const uint8_t *){x->sealed}, 1,
			     m.h.len);
		return;
	}
	m.h.crc = 0; /* as it was signed */
	send_sealed(x, q, to, kr, &m.h, crc, x->sealed);
}

bool xdp_forward(struct xdp *x, const struct peer *to, const struct xbd_msg *m,
		 const struct xbd_keyring *kr)
{
	struct xskq *q = reserve(x, to, &m->h, 1 + m->more);
	const uint8_t *body[RUN_BATCH];
	const void *header[RUN_BATCH];
	uint32_t n = 0;

	if (!q)
		return false;
	for (uint32_t i = 0; i <= m->more; i++) {
		if (m->run[i].rest || xbd_seal_len(&m->h)) {
			forward_copy(x, q, to, run_fragment(m, i), kr);
			continue;
		}
		header[n] = m->run[i].bytes;
		body[n++] = m->run[i].bytes + sizeof(m->h);
	}
	send_packets(x, q, to, header, body, n, m->h.len);
	return true;
}

bool xdp_flush(struct xdp *x)
{
	bool stalled = false;

	for (unsigned i = 0; i < x->nqueues; i++) {
		xskq_flush(x->queue[i]->q, x->count);
		stalled |= xskq_is_stalled(x->queue[i]->q);
	}
	return stalled;
}

uint64_t xdp_backlog(const struct xdp *x)
{
	uint64_t bytes = 0;

	for (unsigned i = 0; i < x->nqueues; i++)
		bytes += xskq_backlog(x->queue[i]->q);
	return bytes;
}
