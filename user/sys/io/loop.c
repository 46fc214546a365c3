/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/loop.h"

#include <errno.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "sys/io/clock.h"
#include "sys/io/clofork.h"
#include "sys/io/loop_request.h"
#include "sys/io/loop_sleep.h"

#define CQ_FACTOR 4u
/* Submission is retried that often while the kernel is short of memory: about a second. */
#define SUBMIT_TRIES 1000u

uint64_t loop_clock(void)
{
	return clock_read_ns(CLOCK_BOOTTIME);
}

/* The best set of flags this kernel takes; each step gives up what is newest. */
static int ring_init(struct io_uring *ring, unsigned entries, bool may_defer)
{
	static const unsigned ladder[] = {
		IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_DEFER_TASKRUN |
			IORING_SETUP_TASKRUN_FLAG | IORING_SETUP_SUBMIT_ALL,
		IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_COOP_TASKRUN | IORING_SETUP_TASKRUN_FLAG |
			IORING_SETUP_SUBMIT_ALL,
		IORING_SETUP_COOP_TASKRUN | IORING_SETUP_TASKRUN_FLAG | IORING_SETUP_SUBMIT_ALL,
		0,
	};
	int err = -EINVAL;

	for (unsigned i = may_defer ? 0 : 1;
	     i < sizeof(ladder) / sizeof(ladder[0]) && err == -EINVAL; i++) {
		struct io_uring_params p;

		memset(&p, 0, sizeof(p));
		p.flags = ladder[i] | IORING_SETUP_CQSIZE | IORING_SETUP_CLAMP;
		p.cq_entries = entries * CQ_FACTOR;
		err = io_uring_queue_init_params(entries, ring, &p);
		/* A wait with a timeout in one system call is what everything here is built on. */
		if (!err && !(p.features & IORING_FEAT_EXT_ARG)) {
			io_uring_queue_exit(ring);
			err = -ENOSYS;
		}
	}
	return err;
}

static int init(struct loop *l, unsigned entries, unsigned timers_max, bool is_polled)
{
	int err;

	memset(l, 0, sizeof(*l));
	err = ring_init(&l->ring, entries, !is_polled);
	if (err)
		return err;
	/* Pending requests keep their sockets open for as long as any process has the ring. */
	clofork_set(l->ring.ring_fd);
	(void)io_uring_ring_dontfork(&l->ring);
	l->stash_max = l->ring.cq.ring_entries;
	l->stash = calloc(l->stash_max, sizeof(*l->stash));
	l->heap_max = timers_max;
	l->heap = calloc((size_t)timers_max + 1, sizeof(struct loop_timer *));
	if (!l->heap || !l->stash) {
		loop_free(l);
		return -ENOMEM;
	}
	if (is_polled)
		l->sleep.method = LOOP_SLEEP_POLL;
	else if (l->ring.features & FEAT_NO_IOWAIT)
		l->sleep.method = LOOP_SLEEP_FLAG;
	/* Both only make system calls cheaper; a refusal changes nothing else. */
	if (io_uring_register_ring_fd(&l->ring) == 1)
		l->enter_flags = IORING_ENTER_REGISTERED_RING;
	l->files = io_uring_register_files_sparse(&l->ring, LOOP_FILES) == 0;
	l->now_ns = loop_clock();
	return 0;
}

int loop_init(struct loop *l, unsigned entries, unsigned timers_max)
{
	return init(l, entries, timers_max, false);
}

int loop_init_polled(struct loop *l, unsigned entries, unsigned timers_max)
{
	return init(l, entries, timers_max, true);
}

/* Only a ring can tell which features the kernel has. */
int loop_init_daemon(struct loop *l, unsigned entries, unsigned timers_max)
{
	int err = loop_init(l, entries, timers_max);

	if (err || l->sleep.method == LOOP_SLEEP_FLAG)
		return err;
	loop_free(l);
	return loop_init_polled(l, entries, timers_max);
}

/* These have had no last completion. */
static void free_closed_requests(struct loop *l)
{
	while (l->closing) {
		struct loop_request *r = l->closing;

		l->closing = r->next;
		free(r);
	}
}

void loop_free(struct loop *l)
{
	if (!l->stash && !l->heap)
		return;
	if (!l->keeps_ring) {
		clofork_clear(l->ring.ring_fd);
		io_uring_queue_exit(&l->ring);
	}
	free_closed_requests(l);
	free(l->stash);
	free(l->heap);
	memset(l, 0, sizeof(*l));
}

static void run_cqe(struct loop *l, uint64_t user_data, int res, unsigned flags)
{
	struct loop_cb *cb = (struct loop_cb *)(uintptr_t)user_data;

	l->stats.cqes++;
	if (cb)
		cb->fn(cb, res, flags);
}

/* Take completions out of the queue. Their callbacks run later: the caller expects none now. */
static void stash_cqes(struct loop *l)
{
	struct io_uring_cqe *cqe;

	while (l->nstash < l->stash_max && io_uring_peek_cqe(&l->ring, &cqe) == 0) {
		l->stash[l->nstash].user_data = cqe->user_data;
		l->stash[l->nstash].res = cqe->res;
		l->stash[l->nstash].flags = cqe->flags;
		l->nstash++;
		io_uring_cqe_seen(&l->ring, cqe);
	}
}

static bool has_overflowed(const struct loop *l)
{
	return ring_flags(l) & IORING_SQ_CQ_OVERFLOW;
}

/*
 * Make room in the submission queue. The kernel refuses submissions while completions wait for room
 * (EBUSY) or memory is short (EAGAIN): take completions in and try again.
 */
static void submit_some(struct loop *l)
{
	for (unsigned i = 0; io_uring_sq_space_left(&l->ring) == 0; i++) {
		int n = io_uring_submit(&l->ring);

		l->stats.enters++;
		if (n > 0)
			continue;
		XBD_ASSERT(n == -EBUSY || n == -EAGAIN || n == -EINTR || n == -ENOMEM || n == 0);
		XBD_ASSERT(i < SUBMIT_TRIES);
		if (n == -EINTR)
			continue;
		stash_cqes(l);
		(void)io_uring_get_events(&l->ring);
		l->stats.enters++;
		if (n != -EBUSY)
			clock_sleep_ms(1);
	}
}

struct io_uring_sqe *loop_sqe(struct loop *l, struct loop_cb *cb)
{
	struct io_uring_sqe *sqe = io_uring_get_sqe(&l->ring);

	if (!sqe) {
		submit_some(l);
		sqe = io_uring_get_sqe(&l->ring);
		XBD_ASSERT(sqe);
	}
	memset(sqe, 0, sizeof(*sqe));
	io_uring_sqe_set_data(sqe, cb);
	return sqe;
}

int loop_file_add(struct loop *l, int fd)
{
	if (!l->files)
		return -ENOTSUP;
	for (int i = 0; i < (int)LOOP_FILES; i++) {
		if (l->file_used & 1u << i)
			continue;
		int n = io_uring_register_files_update(&l->ring, (unsigned)i, &fd, 1);

		if (n != 1)
			return n < 0 ? n : -EIO;
		l->file_used |= 1u << i;
		return i;
	}
	return -ENFILE;
}

void loop_file_remove(struct loop *l, int index)
{
	int none = -1;

	if (index < 0)
		return;
	XBD_ASSERT(l->file_used & 1u << index);
	(void)io_uring_register_files_update(&l->ring, (unsigned)index, &none, 1);
	l->file_used &= ~(1u << index);
}

void loop_hook_add(struct loop *l, struct loop_hook *h)
{
	struct loop_hook **at = &l->hooks;

	while (*at) {
		XBD_ASSERT(*at != h);
		at = &(*at)->next;
	}
	l->busy = true; /* ask it before the next sleep */
	h->next = NULL;
	*at = h;
}

void loop_hook_remove(struct loop *l, struct loop_hook *h)
{
	for (struct loop_hook **at = &l->hooks; *at; at = &(*at)->next) {
		if (*at != h)
			continue;
		*at = h->next;
		if (l->hook_next == h)
			l->hook_next = h->next;
		h->next = NULL;
		return;
	}
}

/* Completions that were there when the turn began: new ones wait for the next turn. */
static void run_completions(struct loop *l)
{
	unsigned n, stashed = l->nstash;

	for (unsigned i = 0; i < stashed; i++)
		run_cqe(l, l->stash[i].user_data, l->stash[i].res, l->stash[i].flags);
	/* A callback may have put more aside. */
	memmove(l->stash, l->stash + stashed, (l->nstash - stashed) * sizeof(*l->stash));
	l->nstash -= stashed;
	if (l->nstash)
		return;

	n = io_uring_cq_ready(&l->ring);
	for (unsigned i = 0; i < n; i++) {
		struct io_uring_cqe *cqe;
		uint64_t user_data;
		int res;
		unsigned flags;

		/* A callback that had to put completions aside has taken the rest: keep order. */
		if (l->nstash || io_uring_peek_cqe(&l->ring, &cqe))
			return;
		user_data = cqe->user_data;
		res = cqe->res;
		flags = cqe->flags;
		io_uring_cqe_seen(&l->ring, cqe);
		run_cqe(l, user_data, res, flags);
	}
}

static void run_timers(struct loop *l)
{
	/* A timer that arms itself for a time that has passed runs again in the next turn. */
	for (unsigned n = l->nheap; n && l->nheap && l->heap[1]->deadline_ns <= l->now_ns; n--) {
		struct loop_timer *t = l->heap[1];

		loop_timer_cancel(l, t);
		t->fn(t);
	}
}

/* Runs all hooks; true = one of them has more to do. */
static bool run_hooks(struct loop *l)
{
	bool busy = false;
	struct loop_hook *h;

	for (h = l->hooks; h; h = l->hook_next) {
		l->hook_next = h->next;
		h->fn(h);
	}
	for (h = l->hooks; h && !busy; h = h->next)
		busy = h->busy && h->busy(h);
	return busy;
}

static int submit_and_sleep(struct loop *l)
{
	uint64_t timeout_ns = UINT64_MAX;

	if (l->nheap) {
		uint64_t now = loop_clock(), deadline = l->heap[1]->deadline_ns;

		if (deadline <= now)
			return submit_nowait(l);
		timeout_ns = deadline - now;
	}
	l->stats.sleeps++;
	return loop_sleep(l, timeout_ns);
}

/* Looks for events for a moment. True = something has come, and there is no need to sleep. */
static bool wait_awake(struct loop *l)
{
	uint64_t then = loop_clock(), end = then + l->spin.max_ns, now;

	if (l->nheap && l->heap[1]->deadline_ns < end)
		end = l->heap[1]->deadline_ns;
	l->stats.spins++;
	while (then < end) {
		if (loop_has_events(l)) {
			spin_note_event(&l->spin);
			return true;
		}
		sched_yield(); /* lets other processes run */
		now = loop_clock();
		l->spin.spent_ns += now - then > SPIN_LOOK_NS ? 0 : now - then;
		if (now - then > (l->spin.turn_ns ?: SPIN_LOOK_NS)) {
			l->stats.crowded++;
			spin_note_crowded(&l->spin, now);
			return loop_has_events(l);
		}
		then = now;
	}
	return false;
}

/* Awake for a moment if that pays, then asleep. */
static int submit_and_wait(struct loop *l, uint64_t began_ns)
{
	int err;

	if (!spin_pays(&l->spin, began_ns))
		return submit_and_sleep(l);
	err = submit_nowait(l);
	if (err < 0)
		return err;
	return wait_awake(l) ? submit_nowait(l) : submit_and_sleep(l);
}

int loop_receive(struct loop *l, bool may_sleep)
{
	bool wait = may_sleep && !l->nstash && !io_uring_cq_ready(&l->ring);
	uint64_t cqes = l->stats.cqes, began = 0;
	int err;

	l->stats.turns++;
	if (has_overflowed(l))
		l->stats.overflows++;
	if (wait && l->spin.max_ns)
		began = loop_clock();
	err = wait ? submit_and_wait(l, began) : submit_nowait(l);
	l->now_ns = loop_clock();
	run_completions(l);
	if (began)
		spin_learn(&l->spin, l->now_ns - began, l->stats.cqes - cqes);
	run_timers(l);
	/* Refused for now; with completions taken in, the next turn tries again. */
	if (err == -ETIME || err == -EINTR || err == -EBUSY || err == -EAGAIN)
		err = 0;
	return err < 0 ? err : 0;
}

int loop_turn(struct loop *l, bool may_sleep)
{
	int err = loop_receive(l, may_sleep && !l->busy);

	l->busy = run_hooks(l);
	return err;
}

const char *loop_why(int err)
{
	if (err == -EPERM)
		return "not permitted: see sysctl kernel.io_uring_disabled, or a container's "
		       "seccomp filter";
	return err == -ENOSYS ? "not supported by this kernel: Linux 6.1 or later is required"
			      : NULL;
}

int loop_run(struct loop *l)
{
	int err = 0;

	while (!l->stopping && !err)
		err = loop_turn(l, true);
	l->stopping = false;
	/* What the last callbacks wanted to send still leaves. */
	if (!err)
		(void)submit_nowait(l);
	return err;
}

void loop_stop(struct loop *l)
{
	l->stopping = true;
}
