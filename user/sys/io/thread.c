/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/thread.h"

#include <signal.h>

#include "base/assert.h"
#include "sys/io/clock.h"

int thread_start(pthread_t *id, void *(*fn)(void *arg), void *arg, size_t stack_bytes)
{
	sigset_t all, before;
	pthread_attr_t attr;
	int err;

	pthread_attr_init(&attr);
	if (stack_bytes)
		pthread_attr_setstacksize(&attr, stack_bytes);
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	err = pthread_create(id, &attr, fn, arg);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	pthread_attr_destroy(&attr);
	return -err;
}

static void *run_job(void *job)
{
	struct thread_job *j = job;

	j->fn(j->arg);
	return NULL;
}

int thread_job_start(struct thread_job *j, void (*fn)(void *arg), void *arg)
{
	int err;

	XBD_ASSERT(!j->is_running);
	j->fn = fn;
	j->arg = arg;
	err = thread_start(&j->thread, run_job, j, 0);
	j->is_running = !err;
	return err;
}

static int join_within(pthread_t thread, int timeout_ms)
{
	struct timespec until;

	if (timeout_ms == THREAD_JOB_FOREVER)
		return pthread_join(thread, NULL);
	until = timespec_from_ns(clock_read_ns(CLOCK_REALTIME) + (uint64_t)timeout_ms * NS_MS);
	return pthread_timedjoin_np(thread, NULL, &until);
}

bool thread_job_wait(struct thread_job *j, int timeout_ms)
{
	if (!j->is_running || join_within(j->thread, timeout_ms))
		return false;
	j->is_running = false;
	return true;
}
