/* SPDX-License-Identifier: BSD-2-Clause */
/* virtio-blk requests (virtio 1.2, section 5.2.6), from a descriptor chain to their status. */
#include <stdckdint.h>
#include <string.h>

#include "base/error.h"
#include "base/minmax.h"
#include "serve/frontend/vhost/private.h"

#define SUBMITTED UINT8_MAX /* instead of a status */

/* Copies from the start of the readable buffers, which then begin after it. */
static void consume(struct vhost_chain *c, void *to, size_t len)
{
	XBD_ASSERT(len <= c->readable_bytes);
	c->readable_bytes -= len;
	for (struct iovec *iov = c->iov; len; iov++) {
		size_t n = min_u64(len, iov->iov_len);

		memcpy(to, iov->iov_base, n);
		*iov = (struct iovec){(uint8_t *)iov->iov_base + n, iov->iov_len - n};
		to = (uint8_t *)to + n;
		len -= n;
	}
	__asm__ volatile("" ::: "memory");
}

static uint8_t write_serial(const struct vhost_device *d, const struct vhost_chain *c)
{
	size_t len = min_u64(sizeof(d->export->serial), c->writable_bytes - 1), done = 0;

	for (const struct iovec *iov = c->iov + c->readable; done < len; iov++) {
		size_t n = min_u64(len - done, iov->iov_len);

		memcpy(iov->iov_base, d->export->serial + done, n);
		done += n;
	}
	return VIRTIO_BLK_S_OK;
}

static uint8_t submit(struct vhost_device *d, struct vhost_request *q, enum blk_op op,
		      uint64_t sector, uint64_t len)
{
	q->req.op = op;
	q->req.len = len;
	q->req.iov = q->chain.iov + (op == BLK_READ ? q->chain.readable : 0);
	if (ckd_mul(&q->req.offset, sector, VHOST_SECTOR) || len % VHOST_SECTOR ||
	    blk_check(&d->channel, &q->req))
		return VIRTIO_BLK_S_IOERR;
	blk_submit(&d->channel, &q->req);
	return SUBMITTED;
}

static uint8_t submit_range(struct vhost_device *d, struct vhost_request *q, enum blk_op op)
{
	uint32_t allowed = op == BLK_ZERO ? VIRTIO_BLK_WRITE_ZEROES_FLAG_UNMAP : 0;
	struct virtio_blk_discard_write_zeroes range;

	if (q->chain.readable_bytes != sizeof(range))
		return VIRTIO_BLK_S_UNSUPP;
	consume(&q->chain, &range, sizeof(range));
	if (range.flags & ~allowed)
		return VIRTIO_BLK_S_UNSUPP;
	if (range.num_sectors > VHOST_RANGE_SECTORS)
		return VIRTIO_BLK_S_IOERR;
	q->req.flags = op == BLK_ZERO && !range.flags ? BLK_KEEP_SPACE : 0;
	return submit(d, q, op, range.sector, (uint64_t)range.num_sectors * VHOST_SECTOR);
}

/* Returns its status, or SUBMITTED. */
static uint8_t execute(struct vhost_device *d, struct vhost_request *q)
{
	struct vhost_chain *c = &q->chain;
	struct virtio_blk_outhdr header;

	consume(c, &header, sizeof(header));
	q->req.flags = 0;
	switch (header.type) {
	case VIRTIO_BLK_T_IN:
		return submit(d, q, BLK_READ, header.sector, c->writable_bytes - 1);
	case VIRTIO_BLK_T_OUT:
		return submit(d, q, BLK_WRITE, header.sector, c->readable_bytes);
	case VIRTIO_BLK_T_FLUSH:
		return submit(d, q, BLK_FLUSH, 0, 0);
	case VIRTIO_BLK_T_DISCARD:
		return submit_range(d, q, BLK_TRIM);
	case VIRTIO_BLK_T_WRITE_ZEROES:
		return submit_range(d, q, BLK_ZERO);
	case VIRTIO_BLK_T_GET_ID:
		return write_serial(d, c);
	default:
		return VIRTIO_BLK_S_UNSUPP;
	}
}

static void free_request(struct vhost_device *d, struct vhost_request *q)
{
	list_remove(&q->link);
	list_prepend(&d->free, &q->link);
	d->long_lists_used &= ~q->chain.long_list_bit;
	d->has_work = true;
}

static void complete(struct vhost_device *d, struct vhost_request *q)
{
	/* The status byte may have been lost to a fault. */
	if (!d->error && (!d->has_gap || !d->memory.logs))
		vhost_ring_complete(d, q->ring, q->chain.head, (uint32_t)q->chain.writable_bytes);
	free_request(d, q);
}

static void complete_oldest(struct vhost_device *d)
{
	struct vhost_request *q;

	while ((q = LIST_FIRST(struct vhost_request, &d->active, link)) && q->finished)
		complete(d, q);
}

/*
 * During a migration, requests complete in ring order. If this export dies, QEMU does not transfer
 * the ring's record: the target repeats all requests from the used index on.
 */
static void finish(struct vhost_device *d, struct vhost_request *q, uint8_t status)
{
	const struct vhost_chain *c = &q->chain;
	const struct iovec *last = &c->iov[c->count - 1];

	((uint8_t *)last->iov_base)[last->iov_len - 1] = status;
	for (unsigned i = c->readable; i < c->count; i++)
		vhost_memory_log(&d->memory, c->guest_addr[i], c->iov[i].iov_len);
	q->finished = true;
	if (!d->memory.logs)
		complete(d, q);
	complete_oldest(d);
}

bool vhost_request_start(struct vhost_device *d, struct vhost_ring *r, bool only_inherited)
{
	struct vhost_request *q;
	uint8_t status;

	if (list_is_empty(&d->free) && d->requests_made < VHOST_REQUESTS_MAX) {
		q = &d->request[d->requests_made++];
		q->link = (struct list_node){0};
		list_append(&d->free, &q->link);
	}
	q = LIST_FIRST(struct vhost_request, &d->free, link);
	if (!q || !vhost_ring_take(d, r, &q->chain, only_inherited))
		return false;
	list_remove(&q->link);
	list_append(&d->active, &q->link);
	q->ring = r;
	q->finished = false;
	d->long_lists_used |= q->chain.long_list_bit;
	if (q->chain.error) {
		d->request_error = d->request_error ?: q->chain.error;
		finish(d, q, VIRTIO_BLK_S_IOERR);
		d->has_work = true;
		return false; /* one per loop iteration: it may have had 65,536 descriptors */
	}
	status = execute(d, q);
	if (status != SUBMITTED)
		finish(d, q, status);
	return true;
}

void vhost_request_done(struct blk_request *req)
{
	struct vhost_request *q = container_of(req, struct vhost_request, req);
	struct vhost_device *d = req->channel->ctx;

	/* Such a request stays in the ring's record, and the next export repeats it. */
	if (d->closing || d->error || req->result == -XBD_ECLOSED) {
		d->has_gap = true;
		free_request(d, q);
		if (!d->closing && !d->error)
			complete_oldest(d);
	} else {
		finish(d, q, req->result ? VIRTIO_BLK_S_IOERR : VIRTIO_BLK_S_OK);
	}
}

void vhost_request_cancel_all(struct vhost_device *d)
{
	LIST_FOR_EACH_SAFE (struct vhost_request, q, &d->active, link) {
		if (!q->finished)
			blk_cancel(&q->req);
		if (q->finished || !q->req.outstanding)
			free_request(d, q);
	}
}
