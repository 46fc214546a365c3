/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Calls that may block or hang, for the users of an event loop. Each runs in a thread that ends
 * with it, so a hung one delays no other, unlike in loop_worker.h. A burst is paced, to leave CPU
 * time to the loop.
 */
#ifndef XBD_IO_LOOP_CALL_H
#define XBD_IO_LOOP_CALL_H

#include "sys/io/loop_task.h"

/* A call waits while so many run that were started within this time. */
#define LOOP_CALLS_AT_ONCE 8u
#define LOOP_CALLS_PACE_MS 100u

struct loop_calls {
	struct loop *loop;
	struct list queued, threads;
	struct loop_timer timer;
	struct loop_request *poll;
	struct call_signals *signals; /* NULL before the first call */
};

/* Part of an allocated struct that has all that `run` uses, as that may outlive the caller. */
struct loop_call {
	void (*run)(struct loop_call *c);
	/* Frees the struct: on the loop, or in the thread if that outlives loop_calls_free. */
	void (*destroy)(struct loop_call *c);
	struct loop_task *task; /* is woken when the call has ended; may be NULL */
	const int *stop_fd;	/* for `run`: it becomes readable in loop_calls_free */

	enum { LOOP_CALL_IDLE, LOOP_CALL_QUEUED, LOOP_CALL_RUNNING, LOOP_CALL_ENDED } state;
	bool is_abandoned;
	struct list_node link;
};

void loop_calls_init(struct loop_calls *s, struct loop *l);
/* After loop_call_free of all calls. Waits a second at most for their threads. Zeroes are fine. */
void loop_calls_free(struct loop_calls *s);

/* The call must be idle. Fails only if memory or descriptors are exhausted. */
int loop_call_start(struct loop_calls *s, struct loop_call *c);
/* True once after each start, when `run` has returned. Until then its data belongs to the thread.
 */
bool loop_call_take(struct loop_call *c);
/* Never waits: a call that runs is destroyed when it has ended. NULL is fine. */
void loop_call_free(struct loop_call *c);

static inline bool loop_call_is_busy(const struct loop_call *c)
{
	return c->state != LOOP_CALL_IDLE;
}

#endif
