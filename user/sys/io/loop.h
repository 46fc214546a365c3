/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * One event loop: io_uring completions and timers, on one thread. It sleeps in the kernel when
 * there is nothing to do; submissions of a whole turn go down in the one system call that also
 * waits.
 *
 * A turn begins with loop_receive: submit and wait -> run the callbacks of all completions -> run
 * expired timers. The daemons list what follows in one function each (io/daemon.h). For programs
 * that have no such function loop_turn does both: it receives, then runs hooks. Waiting comes first
 * so that `while (!done) loop_turn(l, true);` ends with the turn in which done becomes true.
 *
 * Callbacks of any kind may add and remove requests, timers and hooks, also themselves. Only the
 * thread that called loop_init may use the loop.
 */
#ifndef XBD_LOOP_H
#define XBD_LOOP_H

#include <liburing.h>
#include <stdbool.h>
#include <stdint.h>

#include "sys/io/spin.h"

struct loop;
struct loop_request;

/* Embedded by whoever owns a request; fn runs once per CQE (several times for multishot). */
struct loop_cb {
	void (*fn)(struct loop_cb *cb, int res, unsigned cqe_flags);
};

/* Zeroed before its first use. */
struct loop_timer {
	void (*fn)(struct loop_timer *t);
	uint64_t deadline_ns; /* CLOCK_BOOTTIME; the loop's while armed */
	unsigned heap_index;  /* the loop's; 0 = not armed */
};

/* Run at the end of each loop_turn: where batches are flushed. */
struct loop_hook {
	void (*fn)(struct loop_hook *h);
	/* Optional: true = do not sleep this turn, more work is waiting. */
	bool (*busy)(struct loop_hook *h);
	struct loop_hook *next;
};

/* Counters: X(name, text) */
#define LOOP_COUNTERS(X)                                                                           \
	X(turns, "event loop iterations")                                                          \
	X(enters, "system calls of the event loop")                                                \
	X(cqes, "completions handled")                                                             \
	X(sleeps, "times the loop went to sleep")                                                  \
	X(spins, "times the loop busy-polled before sleeping")                                     \
	X(crowded, "times busy-polling competed with other tasks for the CPU")                     \
	X(overflows, "times the completion queue was full")

struct loop_stats {
#define X(name, text) uint64_t name;
	LOOP_COUNTERS(X)
#undef X
};

/* See loop_sleep.h. */
struct loop_sleep {
	enum { LOOP_SLEEP_IOWAIT, LOOP_SLEEP_FLAG, LOOP_SLEEP_POLL } method;
	unsigned short_ones; /* in a row */
};

struct loop {
	struct io_uring ring;
	uint64_t now_ns; /* CLOCK_BOOTTIME, read once per turn */
	struct loop_timer **heap;
	unsigned nheap, heap_max;
	struct loop_hook *hooks, *hook_next;
	struct loop_stats stats;
	struct io_uring_cqe *stash; /* completions taken early to let submission go on */
	unsigned nstash, stash_max;
	bool files;		      /* the ring has a table of registered files */
	uint32_t file_used;	      /* bit = index in use */
	uint16_t buffer_groups;	      /* numbers of provided buffers that were given out */
	struct loop_request *closing; /* closed ones that wait for their last completion */
	bool busy;		      /* a hook had more to do at the end of the last turn */
	bool stopping;
	bool keeps_ring;  /* loop_free leaves the ring open until the process ends; may be set */
	struct spin spin; /* its max_ns may be set at any time */
	struct loop_sleep sleep;
	unsigned enter_flags;	/* of every io_uring_enter() */
	unsigned disk_requests; /* in flight, counted by their owner: a sleep is then iowait */
};

/*
 * entries: SQ size, rounded up to a power of two; the completion queue has four times as many.
 * timers_max: timers that can be armed at once. 0 or negative errno. The struct must not move.
 */
int loop_init(struct loop *l, unsigned entries, unsigned timers_max);
/* The same for a process that is idle for long: its sleep is no iowait, on older kernels either. */
int loop_init_daemon(struct loop *l, unsigned entries, unsigned timers_max);
/* What to do about an error of loop_init, one line; NULL = the error's text says it all. */
const char *loop_why(int err);
/* No request may be in flight that writes to memory which will be freed. */
void loop_free(struct loop *l);

/*
 * A zeroed SQE whose completion goes to cb (NULL = it is ignored); submits first if the
 * queue is full. Never NULL. Fill it with io_uring_prep_* and IOSQE_* flags; user_data is the
 * loop's.
 */
struct io_uring_sqe *loop_sqe(struct loop *l, struct loop_cb *cb);

void loop_timer_set(struct loop *l, struct loop_timer *t, uint64_t deadline_ns);
void loop_timer_cancel(struct loop *l, struct loop_timer *t);
/* Hooks run in the order in which they were added. */
void loop_hook_add(struct loop *l, struct loop_hook *h);
void loop_hook_remove(struct loop *l, struct loop_hook *h);

/*
 * Register a file descriptor with the ring: its index for IOSQE_FIXED_FILE, or negative errno.
 * Not on a loop with volumes: a hung direct read keeps the ring's files open after the process.
 */
#define LOOP_FILES 16u
int loop_file_add(struct loop *l, int fd);
void loop_file_remove(struct loop *l, int index);

/* Time of this turn, nanoseconds of CLOCK_BOOTTIME. */
static inline uint64_t loop_now(const struct loop *l)
{
	return l->now_ns;
}

/* The same clock, now. */
uint64_t loop_clock(void);
/* Make it the time of this turn: for what comes between turns. */
static inline void loop_update_clock(struct loop *l)
{
	l->now_ns = loop_clock();
}

/* When the next timer is due; UINT64_MAX = there is none. */
static inline uint64_t loop_deadline(const struct loop *l)
{
	return l->nheap ? l->heap[1]->deadline_ns : UINT64_MAX;
}

/* Submit without waiting, for who waits for the ring's descriptor. 0 or negative errno. */
int loop_submit(struct loop *l);
/* Has anything come? Looks at memory only. */
bool loop_has_events(const struct loop *l);

/* Runs the callbacks of what has come and of timers. `may_sleep`: waits for that, at most until the
 * next timer. 0 or negative errno: the ring cannot be used any more. */
int loop_receive(struct loop *l, bool may_sleep);
/* loop_receive, then the hooks. */
int loop_turn(struct loop *l, bool may_sleep);
/* Turns until loop_stop. 0 or negative errno. */
int loop_run(struct loop *l);
void loop_stop(struct loop *l);

#endif
