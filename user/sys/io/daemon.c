/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/daemon.h"

#include <errno.h>
#include <linux/capability.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/container.h"
#include "base/error.h"
#include "base/time.h"
#include "sys/io/log.h"
#include "sys/io/service.h"

#define RING_ENTRIES 1024u
#define TIMERS	     64u

static void handle_signal(struct loop_signals *s, int signo)
{
	struct daemon *d = container_of(s, struct daemon, signals);

	d->is_interrupted |= !d->signalled && signo == SIGINT;
	d->hurry |= d->signalled;
	d->signalled = true;
	d->stopping = true;
}

/* Nothing to do here: the turn looks at what is due. */
static void handle_wake_timer(struct loop_timer *t)
{
}

static void handle_stop_timer(struct loop_timer *t)
{
	container_of(t, struct daemon, stop_timer)->hurry = true;
}

/* Sent from the loop, so that a service manager ends and restarts a process whose loop stands
 * still. */
static void handle_watchdog_timer(struct loop_timer *t)
{
	struct daemon *d = container_of(t, struct daemon, watchdog_timer);

	service_tell("WATCHDOG=1");
	loop_timer_set(&d->loop, t, loop_now(&d->loop) + d->watchdog_ns);
}

static void start_watchdog(struct daemon *d)
{
	d->watchdog_ns = service_watchdog_ns() / 3;
	d->watchdog_timer.fn = handle_watchdog_timer;
	if (d->watchdog_ns)
		loop_timer_set(&d->loop, &d->watchdog_timer, d->start_ns);
}

int daemon_start(struct daemon *d, unsigned spin_us)
{
	int err = loop_init_daemon(&d->loop, RING_ENTRIES, TIMERS);

	XBD_ASSERT(d->turn);
	if (err)
		return log_failed(err, "cannot set up io_uring", loop_why(err));
	/* A file system of this host may be on a volume: memory reclaim must not write to it on
	 * behalf of this process. Set before any thread starts, since threads inherit the flag. */
	d->flusher_err = prctl(PR_SET_IO_FLUSHER, 1, 0, 0, 0) ? -errno : 0;
	d->loop.spin.max_ns = spin_us * 1000;
	d->start_ns = loop_now(&d->loop);
	d->wake_timer.fn = handle_wake_timer;
	d->stop_timer.fn = handle_stop_timer;
	start_watchdog(d);
	d->signals.fn = handle_signal;
	err = loop_signals_start(&d->signals, &d->loop);
	return err ? log_failed(err, "cannot catch signals", NULL) : 0;
}

void daemon_raise_file_limit(void)
{
	struct rlimit files;

	if (!getrlimit(RLIMIT_NOFILE, &files)) {
		files.rlim_cur = files.rlim_max;
		(void)setrlimit(RLIMIT_NOFILE, &files);
	}
}

static bool has_no_lock_limit(void)
{
	struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct set[_LINUX_CAPABILITY_U32S_3] = {{0}};
	struct rlimit limit;

	return (!getrlimit(RLIMIT_MEMLOCK, &limit) && limit.rlim_cur == RLIM_INFINITY) ||
	       (!syscall(SYS_capget, &head, set) && set[0].effective & 1u << CAP_IPC_LOCK);
}

/* Memory that is not touched yet is not taken by this. */
void daemon_lock_memory(struct daemon *d, bool with_future)
{
	errno = ENOMEM; /* under a limit, MCL_FUTURE would make allocations fail */
	if ((with_future && !has_no_lock_limit()) ||
	    mlockall(MCL_CURRENT | MCL_ONFAULT | (with_future ? MCL_FUTURE : 0)))
		log_info("memory is not locked and may be swapped out: %s; grant CAP_IPC_LOCK",
			 xbd_strerror(errno));
	if (d->flusher_err)
		log_info("not an I/O flusher (%s): a volume mounted on this host can deadlock when "
			 "memory is short; grant CAP_SYS_RESOURCE",
			 xbd_strerror(d->flusher_err));
}

int daemon_run(struct daemon *d)
{
	int err = 0;

	daemon_lock_memory(d, false);
	/* The first turn must not sleep: nobody has said yet when the next one is due. */
	for (bool first = true; !d->stopping && !err; first = false)
		err = d->turn(d, !first);
	return err ? log_failed(err, "event loop", NULL) : 0;
}

void daemon_stop(struct daemon *d)
{
	d->stopping = true;
}

int daemon_finish(struct daemon *d, bool (*is_done)(struct daemon *d), unsigned ms)
{
	int err = 0;

	loop_timer_set(&d->loop, &d->stop_timer, loop_now(&d->loop) + ms * NS_MS);
	/* The first turn must not sleep: the caller has just begun something. */
	for (bool first = true; !err && !d->hurry && !is_done(d); first = false)
		err = d->turn(d, !first);
	loop_timer_cancel(&d->loop, &d->stop_timer);
	return err || is_done(d) ? err : -ETIMEDOUT;
}

void daemon_wake_at(struct daemon *d, uint64_t deadline_ns)
{
	if (deadline_ns == UINT64_MAX)
		loop_timer_cancel(&d->loop, &d->wake_timer);
	else if (!d->wake_timer.heap_index || d->wake_timer.deadline_ns != deadline_ns)
		loop_timer_set(&d->loop, &d->wake_timer, deadline_ns);
}

void daemon_free(struct daemon *d)
{
	loop_timer_cancel(&d->loop, &d->wake_timer);
	loop_timer_cancel(&d->loop, &d->watchdog_timer);
	loop_signals_stop(&d->signals);
	loop_free(&d->loop);
}
