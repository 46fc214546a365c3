/* SPDX-License-Identifier: BSD-2-Clause */
/* Child processes, and the request to stop. The simulator replaces them with coroutines. */
#ifndef XBD_IO_PROCESS_H
#define XBD_IO_PROCESS_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

/*
 * Runs fn in a child with default signal handling, which gets SIGTERM when its parent dies. It may
 * use only the `size` bytes at arg, not what they point to. Returns its ID or a negative errno.
 */
pid_t process_start(int (*fn)(void *arg), void *arg, size_t size);
/* True once it has ended. *result: that of fn, 0 to 255, or -1 if a signal ended it. */
bool process_reap(pid_t pid, int *result);
void process_signal(pid_t pid, int signo);

/* A shell command whose standard input and output are a socket. */
struct process_link {
	pid_t pid;  /* a child, as from process_start */
	int fd;	    /* non-blocking */
	int errors; /* collects its standard error */
};

/* Runs it as a service would: without a terminal or an SSH agent. The caller closes both
 * descriptors. 0 or a negative errno. */
int process_link_open(struct process_link *link, const char *command);
/* The last line of its standard error, or "". */
void process_link_explain(const struct process_link *link, char *text, size_t size);

/* From now on, SIGINT and SIGTERM only interrupt system calls and request a stop. */
void process_catch_stop(void);
bool process_is_stopping(void);

#endif
