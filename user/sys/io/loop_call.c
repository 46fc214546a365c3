/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/loop_call.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "sys/io/clock.h"
#include "sys/io/loop_request.h"
#include "sys/io/thread.h"

#define PACE_NS (LOOP_CALLS_PACE_MS * NS_MS)
#define END_MS	1000

/* A thread that hangs keeps them open. */
struct call_signals {
	int ended_fd, stop_fd;
	unsigned users; /* atomic */
};

struct call_thread {
	struct list_node link;
	struct thread_job thread;
	struct loop_call *call; /* NULL = it has ended, and the thread is about to */
	struct call_signals *signals;
	uint64_t start_ns;
	bool has_ended; /* atomic: set by the thread, or by a loop that gives it up */
};

static void release_signals(struct call_signals *s)
{
	if (__atomic_sub_fetch(&s->users, 1, __ATOMIC_ACQ_REL))
		return;
	if (s->ended_fd >= 0)
		close(s->ended_fd);
	if (s->stop_fd >= 0)
		close(s->stop_fd);
	free(s);
}

static void free_thread(struct call_thread *t)
{
	if (t->call)
		t->call->destroy(t->call);
	release_signals(t->signals);
	free(t);
}

static void run_thread(void *arg)
{
	struct call_thread *t = arg;

	t->call->run(t->call);
	if (__atomic_exchange_n(&t->has_ended, true, __ATOMIC_ACQ_REL))
		free_thread(t);
	else
		(void)eventfd_write(t->signals->ended_fd, 1);
}

static bool start_thread(struct loop_calls *s, struct loop_call *c)
{
	struct call_thread *t = malloc(sizeof(*t));

	if (!t)
		return false;
	*t = (struct call_thread){.call = c, .signals = s->signals, .start_ns = loop_now(s->loop)};
	if (thread_job_start(&t->thread, run_thread, t)) {
		free(t);
		return false;
	}
	__atomic_add_fetch(&s->signals->users, 1, __ATOMIC_RELAXED);
	list_append(&s->threads, &t->link);
	list_remove(&c->link);
	c->state = LOOP_CALL_RUNNING;
	return true;
}

static void finish_call(struct loop_call *c)
{
	c->state = LOOP_CALL_ENDED;
	if (c->is_abandoned)
		c->destroy(c);
	else
		loop_task_wake(c->task);
}

/* The timer also retries a thread that could not be started, or had not quite ended. */
static void run_calls(struct loop_calls *s)
{
	uint64_t now = loop_now(s->loop);
	bool has_leftovers = false;
	unsigned young = 0;
	struct loop_call *c;

	LIST_FOR_EACH_SAFE (struct call_thread, t, &s->threads, link) {
		if (t->call && __atomic_load_n(&t->has_ended, __ATOMIC_ACQUIRE)) {
			finish_call(t->call);
			t->call = NULL;
		}
		if (t->call) {
			young += now - t->start_ns < PACE_NS;
		} else if (thread_job_wait(&t->thread, 0)) {
			list_remove(&t->link);
			free_thread(t);
		} else {
			has_leftovers = true;
		}
	}
	while ((c = LIST_FIRST(struct loop_call, &s->queued, link)) && young < LOOP_CALLS_AT_ONCE &&
	       start_thread(s, c))
		young++;
	if ((c || has_leftovers) && !s->timer.heap_index)
		loop_timer_set(s->loop, &s->timer, now + PACE_NS);
}

static void handle_timer(struct loop_timer *t)
{
	run_calls(container_of(t, struct loop_calls, timer));
}

static void handle_ends(void *calls)
{
	struct loop_calls *s = calls;
	eventfd_t count;

	(void)eventfd_read(s->signals->ended_fd, &count);
	run_calls(s);
}

void loop_calls_init(struct loop_calls *s, struct loop *l)
{
	*s = (struct loop_calls){.loop = l, .timer.fn = handle_timer};
	list_init(&s->queued);
	list_init(&s->threads);
}

static int open_signals(struct loop_calls *s)
{
	struct call_signals *signals = malloc(sizeof(*signals));
	int err;

	if (!signals)
		return -ENOMEM;
	*signals = (struct call_signals){eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK),
					 eventfd(0, EFD_CLOEXEC), 1};
	if (signals->ended_fd < 0 || signals->stop_fd < 0) {
		err = -EMFILE;
	} else {
		s->poll = loop_request_poll(s->loop, signals->ended_fd, 0, handle_ends, s);
		err = s->poll ? 0 : -ENOMEM;
	}
	if (err)
		release_signals(signals);
	else
		s->signals = signals;
	return err;
}

int loop_call_start(struct loop_calls *s, struct loop_call *c)
{
	int err = s->signals ? 0 : open_signals(s);

	XBD_ASSERT(!loop_call_is_busy(c));
	if (err)
		return err;
	c->stop_fd = &s->signals->stop_fd;
	c->state = LOOP_CALL_QUEUED;
	list_append(&s->queued, &c->link);
	run_calls(s);
	return 0;
}

bool loop_call_take(struct loop_call *c)
{
	if (c->state != LOOP_CALL_ENDED)
		return false;
	c->state = LOOP_CALL_IDLE;
	return true;
}

void loop_call_free(struct loop_call *c)
{
	if (!c)
		return;
	if (c->state == LOOP_CALL_QUEUED)
		list_remove(&c->link);
	if (c->state == LOOP_CALL_RUNNING)
		c->is_abandoned = true;
	else
		c->destroy(c);
}

static void end_thread(struct call_thread *t, int timeout_ms)
{
	pthread_t id = t->thread.thread;

	XBD_ASSERT(!t->call || t->call->is_abandoned);
	list_remove(&t->link);
	if (!thread_job_wait(&t->thread, timeout_ms)) {
		if (!__atomic_exchange_n(&t->has_ended, true, __ATOMIC_ACQ_REL)) {
			pthread_detach(id);
			return;
		}
		(void)thread_job_wait(&t->thread, THREAD_JOB_FOREVER); /* its call has just ended */
	}
	free_thread(t);
}

/* Threads are waited for, unless they hang: libraries that they use are torn down at exit. */
void loop_calls_free(struct loop_calls *s)
{
	int64_t end_ms;

	if (!s->signals)
		return;
	XBD_ASSERT(list_is_empty(&s->queued));
	loop_request_close(s->loop, s->poll);
	loop_timer_cancel(s->loop, &s->timer);
	(void)eventfd_write(s->signals->stop_fd, 1);
	end_ms = clock_now_ms() + END_MS;
	LIST_FOR_EACH_SAFE (struct call_thread, t, &s->threads, link) {
		int64_t left_ms = end_ms - clock_now_ms();

		end_thread(t, left_ms > 0 ? (int)left_ms : 0);
	}
	release_signals(s->signals);
	s->signals = NULL;
}
