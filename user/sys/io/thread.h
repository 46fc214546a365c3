/* SPDX-License-Identifier: BSD-2-Clause */
#ifndef XBD_IO_THREAD_H
#define XBD_IO_THREAD_H

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>

/*
 * Starts a thread with all signals blocked: they are for the event loop, or for the program that
 * links libxbd. stack_bytes 0 = the default. 0 or negative errno.
 */
int thread_start(pthread_t *id, void *(*fn)(void *arg), void *arg, size_t stack_bytes);

/* One call at a time that may block, in a thread. Starts zeroed, and stays in place meanwhile. */
struct thread_job {
	bool is_running; /* until thread_job_wait() has returned true */
	pthread_t thread;
	void (*fn)(void *arg);
	void *arg;
};

#define THREAD_JOB_FOREVER (-1)

/* The job must not be running. 0 or negative errno. */
int thread_job_start(struct thread_job *j, void (*fn)(void *arg), void *arg);
/* True once for each call that has ended; the caller may then read its results. 0 ms polls. */
bool thread_job_wait(struct thread_job *j, int timeout_ms);

#endif
