/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/loop_request.h"

#include <poll.h>
#include <stdlib.h>

struct poll_request {
	struct loop_request r; /* first */
	void (*fn)(void *owner);
	int fd, fatal;
};

void loop_request_cancel(struct loop *l, struct loop_request *r)
{
	struct io_uring_sync_cancel_reg reg = {
		.addr = (uintptr_t)&r->cb,
		.timeout = {.tv_sec = 1},
	};

	(void)io_uring_submit(&l->ring); /* it may not even have been submitted */
	(void)io_uring_register_sync_cancel(&l->ring, &reg);
	(void)io_uring_get_events(&l->ring);
}

void loop_request_close(struct loop *l, struct loop_request *r)
{
	r->owner = NULL;
	r->l = l;
	r->next = l->closing;
	l->closing = r;
	loop_request_cancel(l, r);
}

bool loop_request_is_closed(struct loop_request *r, unsigned cqe_flags)
{
	struct loop_request **at;

	if (r->owner)
		return false;
	if (cqe_flags & IORING_CQE_F_MORE)
		return true;
	at = &r->l->closing;
	while (*at && *at != r)
		at = &(*at)->next;
	if (*at)
		*at = r->next;
	free(r);
	return true;
}

static void start_poll(struct poll_request *p)
{
	io_uring_prep_poll_multishot(loop_sqe(p->r.l, &p->r.cb), p->fd, POLLIN);
}

static void on_poll(struct loop_cb *cb, int res, unsigned flags)
{
	struct poll_request *p = (struct poll_request *)cb;

	if (loop_request_is_closed(&p->r, flags))
		return;
	if (!(flags & IORING_CQE_F_MORE) && res >= 0 && !(res & p->fatal))
		start_poll(p);
	p->fn(p->r.owner);
}

struct loop_request *loop_request_poll(struct loop *l, int fd, int fatal, void (*fn)(void *owner),
				       void *owner)
{
	struct poll_request *p = malloc(sizeof(*p));

	if (!p)
		return NULL;
	*p = (struct poll_request){{.cb.fn = on_poll, .l = l, .owner = owner}, fn, fd, fatal};
	start_poll(p);
	return &p->r;
}
