/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A request of the user is cut into parts for the coordinator. What is written is copied: slow
 * replicas get it after the request has ended, when the user's memory may hold something else.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/container.h"
#include "base/error.h"
#include "coordinator/part.h"
#include "lib/private.h"

static void append(struct request_list *l, struct request *r)
{
	r->next = NULL;
	*l->last = r;
	l->last = &r->next;
}

static struct request *take_first(struct request_list *l)
{
	struct request *r = l->first;

	l->first = r->next;
	if (!l->first)
		l->last = &l->first;
	return r;
}

static void note_freed_buffer(struct nbd_pool *p)
{
	container_of(p, struct xbd_volume, pool)->has_buffers = true;
}

int lib_requests_init(struct xbd_volume *v)
{
	v->pool.freed = note_freed_buffer;
	v->requests = calloc(LIB_REQUESTS, sizeof(*v->requests));
	if (!v->requests)
		return -ENOMEM;
	v->free = NULL;
	for (unsigned i = LIB_REQUESTS; i-- > 0;) {
		v->requests[i].next = v->free;
		v->free = &v->requests[i];
	}
	v->used = 0;
	v->stalled = (struct request_list){.last = &v->stalled.first};
	v->ended = (struct request_list){.last = &v->ended.first};
	return 0;
}

static void end_if_done(struct xbd_volume *v, struct request *r)
{
	if (!r->outstanding && r->issued_to == r->end && !r->streams)
		append(&v->ended, r);
}

static bool is_direct(const struct request *r, const struct co_req *part)
{
	return part->buf && part->buf == r->data + (part->offset - r->offset);
}

/* The coordinator knows the outcome of a part: `done` of all of them. */
static void handle_part_end(struct co_req *part)
{
	struct request *r = part->owner;
	struct nbd_io *io = container_of(part, struct nbd_io, req);
	struct xbd_volume *v = container_of(io->pool, struct xbd_volume, pool);

	XBD_ASSERT(r->outstanding > 0);
	if (part->res && !r->result)
		r->result = part->res;
	if (r->kind == CO_READ && !part->res && !is_direct(r, part))
		memcpy(r->data + (part->offset - r->offset),
		       part->buf + part->offset % XBD_BLOCK_SIZE, part->len);
	co_req_put(part);
	r->outstanding--;
	end_if_done(v, r);
}

/*
 * May the coordinator read right into the user's memory? Only whole blocks: it fills no others. And
 * not if requests can fail before it has finished them, for it would go on to use the memory.
 */
static bool can_be_direct(const struct xbd_volume *v, const struct request *r, uint32_t len)
{
	uint64_t place = (uintptr_t)r->data + (r->issued_to - r->offset);

	return r->kind == CO_READ && !v->vol.has_queue &&
	       (place | r->issued_to | len) % XBD_BLOCK_SIZE == 0;
}

/* Gives the coordinator the next part. False: no buffer is free. */
static bool issue_part(struct xbd_volume *v, struct request *r)
{
	struct co_part part = co_part_next(r->kind, r->issued_to, r->end, r->keep_space);
	bool direct = can_be_direct(v, r, part.len);
	bool has_data = part.kind == CO_READ || part.kind == CO_WRITE;
	uint32_t head = r->issued_to % XBD_BLOCK_SIZE;
	struct nbd_io *io =
		nbd_pool_get(&v->pool, &v->share, has_data && !direct ? head + part.len : 0);
	struct co_req *req = io ? &io->req : NULL;

	if (!io)
		return false;
	if (part.kind == CO_WRITE && r->kind == CO_WRITE)
		memcpy(req->buf + head, r->data + (r->issued_to - r->offset), part.len);
	else if (part.kind == CO_WRITE)
		memset(req->buf + head, 0, part.len);
	else if (direct)
		req->buf = r->data + (r->issued_to - r->offset);
	else if (!has_data)
		req->buf = NULL;
	req->kind = (uint8_t)part.kind;
	req->offset = r->issued_to;
	req->len = part.len;
	req->done = handle_part_end;
	req->owner = r;
	r->issued_to += part.len;
	r->outstanding++;
	volume_submit(&v->vol, req);
	return true;
}

/* Gives the coordinator as much of a request as there are buffers for. True = all of it. */
static bool issue(struct xbd_volume *v, struct request *r)
{
	/* After an error the rest is of no use. */
	while (r->issued_to < r->end && !r->result)
		if (!issue_part(v, r))
			return false;
	r->issued_to = r->end;
	return true;
}

void lib_requests_go_on(struct xbd_volume *v)
{
	v->has_buffers = false;
	nbd_pool_unwait(&v->pool, &v->share);
	while (v->stalled.first && issue(v, v->stalled.first)) {
		struct request *r = take_first(&v->stalled);

		r->streams = false;
		end_if_done(v, r);
	}
}

int lib_requests_tell(struct xbd_volume *v)
{
	struct request_list ended = v->ended;
	int n = 0;

	/* Those that end while the user is told have to wait: he may start one in each call. */
	if (!ended.first)
		return 0;
	v->ended = (struct request_list){.last = &v->ended.first};
	while (ended.first) {
		struct request *r = ended.first, copy = *r;

		ended.first = r->next;
		r->next = v->free;
		v->free = r;
		v->used--;
		n++;
		if (copy.done)
			copy.done(copy.arg, copy.result);
	}
	return n;
}

void lib_requests_fail(struct xbd_volume *v, int err)
{
	(void)lib_requests_tell(v);
	for (unsigned i = 0; v->used && i < LIB_REQUESTS; i++) {
		struct request *r = &v->requests[i];

		if (!r->outstanding && !r->streams)
			continue;
		r->outstanding = 0;
		r->streams = false;
		v->used--;
		if (r->done)
			r->done(r->arg, err);
	}
	XBD_ASSERT(!v->used);
}

static int check(struct xbd_volume *v, const struct request *r, uint64_t length)
{
	int err = lib_check_caller(v);

	if (err)
		return err;
	if (r->offset > v->config.size || length > v->config.size - r->offset)
		return lib_fail(v, -EINVAL,
				"%llu bytes at %llu are beyond the end of the volume, %llu bytes",
				(unsigned long long)length, (unsigned long long)r->offset,
				(unsigned long long)v->config.size);
	if ((r->kind == CO_READ || r->kind == CO_WRITE) && length > LIB_LENGTH_MAX)
		return lib_fail(v, -EINVAL, "a read or write has at most %u bytes", LIB_LENGTH_MAX);
	if (v->read_only && r->kind != CO_READ && r->kind != CO_FLUSH)
		return lib_fail(v, -EROFS, "the volume was opened for reading only");
	if (!v->free)
		return lib_fail(v, -EAGAIN, "%u requests are under way: xbd_run ends some",
				LIB_REQUESTS);
	return 0;
}

/* The range is [r->offset, r->offset + length). */
static int start(struct xbd_volume *v, struct request *wanted, uint64_t length)
{
	int err = check(v, wanted, length);
	struct request *r = v->free;

	if (err)
		return err;
	wanted->end = wanted->offset + length;
	if (wanted->kind == CO_TRIM) {
		wanted->offset = (wanted->offset + XBD_BLOCK_SIZE - 1) & ~(XBD_BLOCK_SIZE - 1ull);
		wanted->end &= ~(XBD_BLOCK_SIZE - 1ull);
		if (wanted->end < wanted->offset)
			wanted->end = wanted->offset;
	}
	wanted->issued_to = wanted->offset;
	v->free = r->next;
	v->used++;
	*r = *wanted;
	/* What asks the coordinator for nothing has to hear of this, too. */
	if (r->offset == r->end && co_is_fenced(v->vol.co))
		r->result = -XBD_EFENCED;
	loop_update_clock(&v->loop);
	/* Those that wait for buffers come first. */
	r->streams = v->stalled.first || !issue(v, r);
	if (r->streams)
		append(&v->stalled, r);
	else
		end_if_done(v, r);
	if (!v->running)
		lib_poll_signal(v);
	return 0;
}

int xbd_read(struct xbd_volume *v, void *buf, size_t length, uint64_t offset, xbd_done_fn *done,
	     void *arg)
{
	struct request r = {
		.kind = CO_READ, .data = buf, .offset = offset, .done = done, .arg = arg};

	return start(v, &r, length);
}

int xbd_write(struct xbd_volume *v, const void *buf, size_t length, uint64_t offset,
	      xbd_done_fn *done, void *arg)
{
	struct request r = {
		.kind = CO_WRITE, .data = (void *)buf, .offset = offset, .done = done, .arg = arg};

	return start(v, &r, length);
}

int xbd_flush(struct xbd_volume *v, xbd_done_fn *done, void *arg)
{
	struct request r = {.kind = CO_FLUSH, .done = done, .arg = arg};

	return start(v, &r, 0);
}

int xbd_trim(struct xbd_volume *v, uint64_t length, uint64_t offset, xbd_done_fn *done, void *arg)
{
	struct request r = {.kind = CO_TRIM, .offset = offset, .done = done, .arg = arg};

	return start(v, &r, length);
}

int xbd_write_zeroes(struct xbd_volume *v, uint64_t length, uint64_t offset, unsigned flags,
		     xbd_done_fn *done, void *arg)
{
	struct request r = {.kind = CO_ZERO,
			    .keep_space = flags & XBD_KEEP_SPACE,
			    .offset = offset,
			    .done = done,
			    .arg = arg};

	if (flags & ~XBD_KEEP_SPACE)
		return lib_fail(v, -EINVAL, "unknown flags: 0x%x", flags);
	return start(v, &r, length);
}
