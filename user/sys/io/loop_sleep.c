/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/loop_sleep.h"

#include <errno.h>
#include <poll.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/minmax.h"
#include "base/time.h"
#include "sys/io/clock.h"

/* ppoll() costs one more system call, so a busy loop does without it. */
#define SHORT_NS   NS_MS
#define BUSY_AFTER 8u /* short sleeps in a row */

int loop_submit(struct loop *l)
{
	int n = submit_nowait(l);

	return n < 0 && n != -EBUSY && n != -EAGAIN && n != -EINTR ? n : 0;
}

bool loop_has_events(const struct loop *l)
{
	return l->nstash || io_uring_cq_ready(&l->ring) ||
	       ring_flags(l) & (IORING_SQ_CQ_OVERFLOW | IORING_SQ_TASKRUN);
}

/* liburing 2.3 cannot pass further flags. */
static inline __attribute__((always_inline)) int sleep_in_ring(struct loop *l, uint64_t timeout_ns,
							       unsigned flags)
{
	struct __kernel_timespec ts = {.tv_sec = (long long)(timeout_ns / NS_S),
				       .tv_nsec = (long long)(timeout_ns % NS_S)};
	struct io_uring_getevents_arg arg = {.ts = timeout_ns == UINT64_MAX ? 0 : (uintptr_t)&ts};
	struct io_uring_sq *sq = &l->ring.sq;
	long n;

	sq->sqe_head = sq->sqe_tail;
	__atomic_store_n(sq->ktail, sq->sqe_tail, __ATOMIC_RELEASE);
	l->stats.enters++;
	n = syscall(__NR_io_uring_enter, l->ring.enter_ring_fd, sq->sqe_tail - *sq->khead, 1,
		    flags | l->enter_flags | IORING_ENTER_GETEVENTS | IORING_ENTER_EXT_ARG, &arg,
		    sizeof(arg));
	return n < 0 ? -errno : 0;
}

static int sleep_in_poll(struct loop *l, uint64_t timeout_ns)
{
	struct timespec ts = timespec_from_ns(timeout_ns);
	struct pollfd p = {.fd = l->ring.ring_fd, .events = POLLIN};
	int err = loop_submit(l);

	if (err || io_uring_sq_ready(&l->ring) || loop_has_events(l))
		return err;
	l->stats.enters++;
	return ppoll(&p, 1, timeout_ns == UINT64_MAX ? NULL : &ts, NULL) < 0 ? -errno : 0;
}

static __attribute__((noinline)) int sleep_without_flag(struct loop *l, uint64_t timeout_ns)
{
	uint64_t began = clock_now_ns();
	bool is_busy = l->sleep.short_ones >= BUSY_AFTER;
	int err = is_busy ? sleep_in_ring(l, min_u64(timeout_ns, SHORT_NS), 0)
			  : sleep_in_poll(l, timeout_ns);

	if (clock_now_ns() - began >= SHORT_NS)
		l->sleep.short_ones = 0;
	else if (!is_busy)
		l->sleep.short_ones++;
	return err;
}

int loop_sleep(struct loop *l, uint64_t timeout_ns)
{
	/* Real iowait, which also makes the kernel raise the CPU's frequency. */
	if (l->disk_requests || l->sleep.method == LOOP_SLEEP_IOWAIT)
		return sleep_in_ring(l, timeout_ns, 0);
	if (l->sleep.method == LOOP_SLEEP_FLAG)
		return sleep_in_ring(l, timeout_ns, ENTER_NO_IOWAIT);
	return sleep_without_flag(l, timeout_ns);
}
