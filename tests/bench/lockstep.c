/* SPDX-License-Identifier: BSD-2-Clause */
#include "lockstep.h"

#include <bpf/bpf.h>
#include <dlfcn.h>
#include <err.h>
#include <errno.h>
#include <liburing.h>
#include <poll.h>
#include <semaphore.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <valgrind/callgrind.h>

#include "sys/io/clock.h"
#include "sys/io/loop_sleep.h"

#define START_NS (1000 * NS_S)
#define STEP_NS	 (25 * NS_US) /* for each pass of the token */

/* The value of a BPF map, whose ID is the token. */
static struct {
	uint64_t now_ns;
	uint64_t deadline_ns; /* the earliest of the idle processes */
	unsigned idle;	      /* processes in a row that had nothing to do */
	unsigned marks;
} *shared;

static int pipe_in, pipe_out, map = -1;
static unsigned members, marks;
static uint32_t token;
static struct io_uring *own_ring;
/* Other threads keep real time, and are not counted. */
static _Thread_local bool is_member __attribute__((tls_model("initial-exec")));

static void take_token(void)
{
	if (read(pipe_in, &token, sizeof(token)) != sizeof(token))
		_exit(0);
}

__attribute__((constructor)) static void join_ring(void)
{
	LIBBPF_OPTS(bpf_map_create_opts, opts, .map_flags = BPF_F_MMAPABLE);
	const char *ring = getenv("XBD_LOCKSTEP");
	struct bpf_map_info info = {0};
	uint32_t len = sizeof(info);

	if (!RUNNING_ON_VALGRIND) /* valgrind's launcher */
		return;
	if (!ring || sscanf(ring, "%d %d %u", &pipe_in, &pipe_out, &members) != 3)
		errx(1, "XBD_LOCKSTEP must be \"IN OUT MEMBERS\"");
	take_token();
	map = token ? bpf_map_get_fd_by_id(token)
		    : bpf_map_create(BPF_MAP_TYPE_ARRAY, "lockstep", 4, sizeof(*shared), 1, &opts);
	if (map < 0 || bpf_obj_get_info_by_fd(map, &info, &len))
		err(1, "BPF map for the clock");
	shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED, map, 0);
	if (shared == MAP_FAILED)
		err(1, "mmap");
	if (!token)
		shared->now_ns = START_NS;
	token = info.id;
	is_member = true;
}

static void pass_token(void)
{
	if (write(pipe_out, &token, sizeof(token)) != sizeof(token))
		_exit(0);
	take_token();
}

/* Called with collection off, the state to which the start of instrumentation resets it. */
static void follow_marks(void)
{
	for (; marks < shared->marks; marks++) {
		CALLGRIND_START_INSTRUMENTATION; /* the start is faster without it */
		CALLGRIND_DUMP_STATS;
	}
}

void lockstep_mark(void)
{
	CALLGRIND_TOGGLE_COLLECT;
	shared->marks++;
	follow_marks();
	pass_token();
	CALLGRIND_TOGGLE_COLLECT;
}

/* Skips the time in which all processes sleep. */
static void advance_clock(uint64_t deadline_ns)
{
	if (!shared->idle++ || deadline_ns < shared->deadline_ns)
		shared->deadline_ns = deadline_ns;
	shared->now_ns += STEP_NS;
	if (shared->idle > 2 * members && shared->deadline_ns != UINT64_MAX)
		shared->now_ns = max_u64(shared->now_ns, shared->deadline_ns);
}

static void sleep_in_step(struct io_uring *ring, unsigned wait_nr, uint64_t deadline_ns)
{
	CALLGRIND_TOGGLE_COLLECT;
	while (io_uring_cq_ready(ring) < wait_nr && shared->now_ns < deadline_ns) {
		advance_clock(deadline_ns);
		pass_token();
		follow_marks();
		io_uring_get_events(ring);
	}
	shared->idle = 0;
	CALLGRIND_TOGGLE_COLLECT;
}

static uint64_t deadline_of(const struct __kernel_timespec *ts)
{
	return ts ? shared->now_ns + (uint64_t)ts->tv_sec * NS_S + (uint64_t)ts->tv_nsec
		  : UINT64_MAX;
}

/* The call in which older commits sleep. Like the original, it counts as one system call. */
int io_uring_submit_and_wait_timeout(struct io_uring *ring, struct io_uring_cqe **cqe_ptr,
				     unsigned wait_nr, struct __kernel_timespec *ts,
				     sigset_t *sigmask)
{
	int n = io_uring_submit_and_get_events(ring);

	if (!is_member)
		errx(1, "lockstep supports only one event loop per process");
	if (n < 0)
		return n;
	sleep_in_step(ring, wait_nr, deadline_of(ts));
	return io_uring_cq_ready(ring) ? io_uring_peek_cqe(ring, cqe_ptr) : -ETIME;
}

/* With that feature, sys/io/loop_sleep.c sleeps only in io_uring_enter(), on any kernel. */
int io_uring_queue_init_params(unsigned entries, struct io_uring *ring, struct io_uring_params *p)
{
	typeof(io_uring_queue_init_params) *next = dlsym(RTLD_NEXT, __func__);
	int err = next(entries, ring, p);

	if (!err && is_member) {
		ring->features |= FEAT_NO_IOWAIT;
		own_ring = ring;
	}
	return err;
}

/* Not inlined: scripts/bench cost counts its calls. */
__attribute__((noipa)) static long wait_in_step(const struct io_uring_getevents_arg *arg)
{
	const struct __kernel_timespec *ts = (const void *)(uintptr_t)arg->ts;
	int n = io_uring_submit_and_get_events(own_ring);

	if (n < 0) {
		errno = -n;
		return -1;
	}
	sleep_in_step(own_ring, 1, deadline_of(ts));
	return 0;
}

/* xbd_open() queries the nodes before it has an event loop. */
int poll(struct pollfd *fds, nfds_t nfds, int timeout)
{
	struct timespec ts = timespec_from_ns(is_member ? 0 : (uint64_t)timeout * NS_MS);
	uint64_t deadline_ns;
	int n;

	if (!is_member)
		return ppoll(fds, nfds, timeout < 0 ? NULL : &ts, NULL);
	deadline_ns = timeout < 0 ? UINT64_MAX : shared->now_ns + (uint64_t)timeout * NS_MS;
	while (!(n = ppoll(fds, nfds, &ts, NULL)) && shared->now_ns < deadline_ns) {
		advance_clock(deadline_ns);
		pass_token();
	}
	shared->idle = 0;
	return n;
}

/* Without a semaphore, sys/io/loop_worker.c runs its jobs on the caller's thread: in step, and
 * counted.
 */
int sem_init(sem_t *sem, int is_shared, unsigned value)
{
	typeof(sem_init) *next = dlsym(RTLD_NEXT, __func__);

	if (!is_member)
		return next(sem, is_shared, value);
	errno = ENOSYS;
	return -1;
}

int clock_gettime(clockid_t clock, struct timespec *ts)
{
	if (!is_member)
		return (int)syscall(SYS_clock_gettime, clock, ts);
	*ts = timespec_from_ns(shared->now_ns);
	return 0;
}

/* libbpf loads programs by this function, and the event loop sleeps in it. */
long syscall(long number, ...)
{
	static _Thread_local long (*next)(long, ...) __attribute__((tls_model("initial-exec")));
	long a[6];
	va_list ap;

	if (!next)
		next = dlsym(RTLD_NEXT, "syscall");
	va_start(ap, number);
	for (unsigned i = 0; i < 6; i++)
		a[i] = va_arg(ap, long);
	va_end(ap);
	if (number == SYS_io_uring_enter && a[3] & IORING_ENTER_EXT_ARG) {
		if (!is_member)
			errx(1, "lockstep supports only one event loop per process");
		return wait_in_step((const void *)a[4]);
	}
	if (number == SYS_bpf && (int)a[0] == BPF_PROG_LOAD && map >= 0) {
		union bpf_attr attr;

		memset(&attr, 0, sizeof(attr));
		memcpy(&attr, (void *)a[1], min_u64((unsigned)a[2], sizeof(attr)));
		return lockstep_load_program(next, &attr, map);
	}
	return next(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}
