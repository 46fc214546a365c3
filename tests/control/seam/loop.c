/* SPDX-License-Identifier: BSD-2-Clause */
/* The event loop without io_uring. Its requests wait in ring.sq.sqes until they can complete. */
#include "sys/io/loop.h"

#include <poll.h>

#include "sys/io/loop_request.h"
#include "sys/io/signals.h"
#include "seam.h"

#define REQUESTS_MAX 256u
#define REQUESTS(l)  ((l)->ring.sq.sqes)
#define NREQUESTS(l) ((l)->ring.sq.sqe_tail)
#define OP_CANCELLED IORING_OP_NOP

REPLACE(int, loop_init, struct loop *l, unsigned entries, unsigned timers_max)
{
	*l = (struct loop){.now_ns = loop_clock(),
			   .heap = calloc(timers_max + 1, sizeof(struct loop_timer *)),
			   .heap_max = timers_max};
	REQUESTS(l) = malloc(REQUESTS_MAX * sizeof(struct io_uring_sqe));
	return 0;
}

STUB(int, loop_init_daemon, loop_init(l, entries, timers_max), struct loop *l, unsigned entries,
     unsigned timers_max)

REPLACE(void, loop_free, struct loop *l)
{
	free(REQUESTS(l));
	free(l->heap);
	memset(l, 0, sizeof(*l));
}

REPLACE(struct io_uring_sqe *, loop_sqe, struct loop *l, struct loop_cb *cb)
{
	XBD_ASSERT(NREQUESTS(l) < REQUESTS_MAX);
	REQUESTS(l)[NREQUESTS(l)] = (struct io_uring_sqe){.user_data = (uintptr_t)cb};
	return &REQUESTS(l)[NREQUESTS(l)++];
}

static int cancel(struct loop *l, uint64_t user_data)
{
	for (unsigned i = 0; i < NREQUESTS(l); i++)
		if (REQUESTS(l)[i].user_data == user_data)
			REQUESTS(l)[i].opcode = OP_CANCELLED;
	return 0;
}

REPLACE(void, loop_request_close, struct loop *l, struct loop_request *r)
{
	r->owner = NULL;
	r->l = l;
	cancel(l, (uintptr_t)&r->cb);
}

/* It stays, and fires once for each change. `off` has the number of the last one, plus 1. */
static bool is_edge_poll(const struct io_uring_sqe *r)
{
	return r->opcode == IORING_OP_POLL_ADD && r->len & IORING_POLL_ADD_MULTI &&
	       descriptor_find(r->fd)->kind != FD_DATAGRAM;
}

static uint64_t ready_at(const struct io_uring_sqe *r)
{
	bool reads = r->opcode == IORING_OP_READ || r->opcode == IORING_OP_RECVMSG ||
		     r->opcode == IORING_OP_RECV || r->opcode == IORING_OP_ACCEPT ||
		     r->opcode == IORING_OP_POLL_ADD;
	uint64_t at = reads ? descriptor_ready_at(r->fd) : 0;

	return !at && is_edge_poll(r) && r->off == descriptor_find(r->fd)->events + 1 ? NEVER : at;
}

static ssize_t send_pieces(int fd, const struct msghdr *m)
{
	struct buffer all = {0};
	ssize_t n;

	for (size_t i = 0; i < m->msg_iovlen; i++)
		buffer_append(&all, m->msg_iov[i].iov_base, m->msg_iov[i].iov_len);
	n = write(fd, all.bytes, all.len);
	free(all.bytes);
	return n;
}

static ssize_t execute(struct loop *l, const struct io_uring_sqe *r)
{
	void *bytes = (void *)(uintptr_t)r->addr;
	struct msghdr *m = bytes;

	switch (r->opcode) {
	case OP_CANCELLED:
		return fail_with(ECANCELED);
	case IORING_OP_ASYNC_CANCEL:
		return cancel(l, r->addr);
	case IORING_OP_POLL_ADD:
		return POLLIN;
	case IORING_OP_ACCEPT:
		return descriptor_accept(r->fd);
	case IORING_OP_READ:
	case IORING_OP_RECV:
		return read(r->fd, bytes, r->len);
	case IORING_OP_RECVMSG:
		m->msg_controllen = 0;
		return read(r->fd, m->msg_iov->iov_base, m->msg_iov->iov_len);
	case IORING_OP_WRITE: /* in pieces, so that a stream can end anywhere */
		return write(r->fd, bytes, min_u64(r->len, 1 + random_below(16384)));
	case IORING_OP_SEND:
		return write(r->fd, bytes, r->len);
	case IORING_OP_SENDMSG:
		return send_pieces(r->fd, m);
	default:
		violation("system-call", "io_uring operation %u is not simulated", r->opcode);
	}
}

static void complete_requests(struct loop *l)
{
	for (unsigned i = 0, left = NREQUESTS(l); left && i < NREQUESTS(l); left--) {
		struct io_uring_sqe r = REQUESTS(l)[i];
		struct loop_cb *cb = (struct loop_cb *)(uintptr_t)r.user_data;
		ssize_t result;

		if (ready_at(&r) > world.now) {
			i++;
			continue;
		}
		if (is_edge_poll(&r)) {
			REQUESTS(l)[i++].off = descriptor_find(r.fd)->events + 1;
			cb->fn(cb, POLLIN, IORING_CQE_F_MORE);
			continue;
		}
		memmove(&REQUESTS(l)[i], &REQUESTS(l)[i + 1], (--NREQUESTS(l) - i) * sizeof(r));
		result = execute(l, &r);
		if (cb)
			cb->fn(cb, result < 0 ? -errno : (int)result, 0);
	}
}

static bool has_signal(const struct loop *l)
{
	return self->pending_signals && self->signals && self->signals->loop == l;
}

REPLACE(int, loop_receive, struct loop *l, bool may_sleep)
{
	uint64_t boot_ns = world.machine[self->machine].boot_ns;
	uint64_t at =
		may_sleep && !has_signal(l) ? max_u64(loop_deadline(l), boot_ns) - boot_ns : 0;

	for (unsigned i = 0; i < NREQUESTS(l); i++)
		at = min_u64(at, ready_at(&REQUESTS(l)[i]));
	task_wait(at);
	l->now_ns = world.now + boot_ns;
	if (has_signal(l)) {
		self->pending_signals = 0;
		self->signals->fn(self->signals, self->signo);
	}
	complete_requests(l);
	for (unsigned n = l->nheap; n && loop_deadline(l) <= l->now_ns; n--) {
		struct loop_timer *t = l->heap[1];

		loop_timer_cancel(l, t);
		t->fn(t);
	}
	return 0;
}

REPLACE(int, loop_turn, struct loop *l, bool may_sleep)
{
	__wrap_loop_receive(l, may_sleep && !l->busy);
	for (struct loop_hook *h = l->hooks; h; h = l->hook_next) {
		l->hook_next = h->next;
		h->fn(h);
	}
	l->busy = false;
	for (struct loop_hook *h = l->hooks; h; h = h->next)
		l->busy |= h->busy && h->busy(h);
	return 0;
}

STUB(int, loop_submit, 0, struct loop *l)
STUB(bool, loop_has_events, false, const struct loop *l)

REPLACE(int, loop_signals_start, struct loop_signals *s, struct loop *l)
{
	s->loop = l;
	self->signals = s;
	self->blocks_signals = true;
	return 0;
}

REPLACE(void, loop_signals_stop, struct loop_signals *s)
{
	self->signals = NULL;
	self->blocks_signals = false;
}
