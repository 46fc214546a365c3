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

/* loop_init with the method of older kernels, which works on all. */
int loop_init_polled(struct loop *l, unsigned entries, unsigned timers_max);
/* Submits, and waits for an event or the timeout; UINT64_MAX = none. Negative errno on failure. */
int loop_sleep(struct loop *l, uint64_t timeout_ns);

#endif
