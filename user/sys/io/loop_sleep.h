/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * How the loop sleeps. The kernel counts a task that sleeps in io_uring_enter() with any request
 * armed, even a poll, as waiting for a disk: an idle daemon would show as iowait and I/O pressure.
 * Linux 6.15 has a flag against that. On older kernels a daemon polls the ring's descriptor
 * instead.
 *
 * That needs a ring without IORING_SETUP_DEFER_TASKRUN, since deferred work wakes no poller on some
 * kernels. An eventfd on the ring is no way out: Linux 6.12 loses its signal for events that come
 * from another eventfd, such as a guest's kick.
 */
#ifndef XBD_IO_LOOP_SLEEP_H
#define XBD_IO_LOOP_SLEEP_H

#include "sys/io/loop.h"

/* Not in the headers of liburing 2.3. */
#define FEAT_NO_IOWAIT	(1u << 17)
#define ENTER_NO_IOWAIT (1u << 7)

/* Written by the kernel. */
static inline unsigned ring_flags(const struct loop *l)
{
	return __atomic_load_n(l->ring.sq.kflags, __ATOMIC_RELAXED);
}

/* Submit, and take in what is ready, without sleeping: no system call when there is nothing. */
static inline int submit_nowait(struct loop *l)
{
	unsigned pending = ring_flags(l) & (IORING_SQ_CQ_OVERFLOW | IORING_SQ_TASKRUN);

	if (!io_uring_sq_ready(&l->ring) && !pending)
		return 0;
	l->stats.enters++;
	return io_uring_submit_and_get_events(&l->ring);
}

/* loop_init with the method of older kernels, which works on all. */
int loop_init_polled(struct loop *l, unsigned entries, unsigned timers_max);
/* Submits, and waits for an event or the timeout; UINT64_MAX = none. Negative errno on failure. */
int loop_sleep(struct loop *l, uint64_t timeout_ns);

#endif
