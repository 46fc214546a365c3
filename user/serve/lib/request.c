/* SPDX-License-Identifier: BSD-2-Clause */
/* Passes the caller's requests to the block layer, and defers their callbacks to a safe point. */
#include <errno.h>
#include <inttypes.h>
#include <stdckdint.h>
#include <stdlib.h>

#include "serve/lib/private.h"

_Static_assert(sizeof(struct xbd_extent) == sizeof(struct blk_extent) &&
		       offsetof(struct xbd_extent, flags) == offsetof(struct blk_extent, flags) &&
		       XBD_EXTENT_HOLE == BLK_EXTENT_HOLE && XBD_EXTENT_ZERO == BLK_EXTENT_ZERO,
	       "the block layer fills the caller's extents");

static void move_request(struct request *r, struct list *to)
{
	list_remove(&r->link);
	list_append(to, &r->link);
}

static void handle_completion(struct blk_request *req)
{
	struct request *r = container_of(req, struct request, req);
	struct xbd_volume *v = req->channel->ctx;

	if (v->closing) /* lib_requests_fail follows */
		return;
	if (r->count)
		*r->count = r->list.count;
	move_request(r, &v->completed);
}

static const struct blk_channel_ops channel_ops = {.done = handle_completion};

int lib_requests_init(struct xbd_volume *v)
{
	v->requests = calloc(LIB_REQUESTS, sizeof(*v->requests));
	if (!v->requests)
		return -ENOMEM;
	list_init(&v->free);
	list_init(&v->active);
	list_init(&v->completed);
	for (unsigned i = 0; i < LIB_REQUESTS; i++)
		list_append(&v->free, &v->requests[i].link);
	blk_channel_open(&v->channel, &v->vol.blk, &channel_ops, NULL, v);
	return 0;
}

int lib_requests_complete(struct xbd_volume *v)
{
	struct request *r;
	int n = 0;

	for (; (r = LIST_FIRST(struct request, &v->completed, link)); n++) {
		list_remove(&r->link);
		list_prepend(&v->free, &r->link);
		v->used--;
		if (r->done)
			r->done(r->arg, r->req.result);
	}
	return n;
}

void lib_requests_fail(struct xbd_volume *v, int err)
{
	LIST_FOR_EACH (struct request, r, &v->active, link)
		r->req.result = err;
	list_append_all(&v->completed, &v->active);
	(void)lib_requests_complete(v);
	XBD_ASSERT(!v->used);
}

static int check_request(struct xbd_volume *v, const struct blk_request *req)
{
	int err = blk_check(&v->channel, req);

	if (err == -EROFS)
		return lib_fail(v, err, "the volume is open read-only");
	if (err == -ERANGE)
		return lib_fail(v, -EINVAL,
				"%" PRIu64 " bytes at offset %" PRIu64
				" exceed the size of the volume, %" PRIu64 " bytes",
				req->len, req->offset, v->channel.size);
	if (err)
		return lib_fail(v, err, "the range is empty");
	if ((req->op == BLK_READ || req->op == BLK_WRITE) && req->len > LIB_LENGTH_MAX)
		return lib_fail(v, -EINVAL, "a read or write has at most %u bytes", LIB_LENGTH_MAX);
	if (list_is_empty(&v->free))
		return lib_fail(v, -EAGAIN, "%u requests are in flight: call xbd_run first",
				LIB_REQUESTS);
	return 0;
}

static int submit_request(struct xbd_volume *v, const struct request *wanted, xbd_done_fn *done,
			  void *arg)
{
	int err = lib_check_caller(v) ?: check_request(v, &wanted->req);
	struct request *r;

	if (err)
		return err;
	r = LIST_FIRST(struct request, &v->free, link);
	list_remove(&r->link);
	*r = *wanted;
	list_append(&v->active, &r->link);
	r->done = done;
	r->arg = arg;
	r->req.iov = r->req.iov ? r->req.iov : &r->iov;
	r->req.list = &r->list;
	v->used++;
	blk_submit(&v->channel, &r->req);
	if (!v->running)
		lib_poll_signal(v);
	return 0;
}

int xbd_read(struct xbd_volume *v, void *buf, size_t length, uint64_t offset, xbd_done_fn *done,
	     void *arg)
{
	struct request r = {.req = {.op = BLK_READ, .offset = offset, .len = length},
			    .iov = {buf, length}};

	return submit_request(v, &r, done, arg);
}

int xbd_write(struct xbd_volume *v, const void *buf, size_t length, uint64_t offset,
	      xbd_done_fn *done, void *arg)
{
	struct request r = {.req = {.op = BLK_WRITE, .offset = offset, .len = length},
			    .iov = {(void *)buf, length}};

	return submit_request(v, &r, done, arg);
}

static int submit_vector(struct xbd_volume *v, enum blk_op op, const struct iovec *iov, int iovcnt,
			 uint64_t offset, xbd_done_fn *done, void *arg)
{
	struct request r = {.req = {.op = op, .offset = offset, .iov = iov}};

	if (iovcnt < 0 || (iovcnt && !iov))
		return lib_fail(v, -EINVAL, "invalid vector of %d buffers", iovcnt);
	for (int i = 0; i < iovcnt; i++)
		if (ckd_add(&r.req.len, r.req.len, iov[i].iov_len))
			return lib_fail(v, -EINVAL, "the lengths of the buffers overflow");
	return submit_request(v, &r, done, arg);
}

int xbd_readv(struct xbd_volume *v, const struct iovec *iov, int iovcnt, uint64_t offset,
	      xbd_done_fn *done, void *arg)
{
	return submit_vector(v, BLK_READ, iov, iovcnt, offset, done, arg);
}

int xbd_writev(struct xbd_volume *v, const struct iovec *iov, int iovcnt, uint64_t offset,
	       xbd_done_fn *done, void *arg)
{
	return submit_vector(v, BLK_WRITE, iov, iovcnt, offset, done, arg);
}

int xbd_flush(struct xbd_volume *v, xbd_done_fn *done, void *arg)
{
	return submit_request(v, &(struct request){.req.op = BLK_FLUSH}, done, arg);
}

int xbd_trim(struct xbd_volume *v, uint64_t length, uint64_t offset, xbd_done_fn *done, void *arg)
{
	struct request r = {.req = {.op = BLK_TRIM, .offset = offset, .len = length}};

	return submit_request(v, &r, done, arg);
}

int xbd_write_zeroes(struct xbd_volume *v, uint64_t length, uint64_t offset, unsigned flags,
		     xbd_done_fn *done, void *arg)
{
	struct request r = {.req = {.op = BLK_ZERO, .offset = offset, .len = length}};

	if (flags & ~XBD_KEEP_SPACE)
		return lib_fail(v, -EINVAL, "unknown flags: 0x%x", flags);
	r.req.flags = flags & XBD_KEEP_SPACE ? BLK_KEEP_SPACE : 0;
	return submit_request(v, &r, done, arg);
}

int xbd_get_extents(struct xbd_volume *v, struct xbd_extent *extents, size_t *count,
		    uint64_t length, uint64_t offset, xbd_done_fn *done, void *arg)
{
	struct request r = {.req = {.op = BLK_EXTENTS, .offset = offset, .len = length},
			    .list.extents = (struct blk_extent *)extents,
			    .count = count};

	if (!extents || !count || !*count)
		return lib_fail(v, -EINVAL, "*count must be the capacity of the array, at least 1");
	r.list.max = *count < UINT32_MAX ? (uint32_t)*count : UINT32_MAX;
	return submit_request(v, &r, done, arg);
}
