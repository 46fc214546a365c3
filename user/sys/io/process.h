/* SPDX-License-Identifier: BSD-2-Clause */
/* Child processes, and the request to stop. The simulator replaces forks with coroutines. */
#ifndef XBD_IO_PROCESS_H
#define XBD_IO_PROCESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/*
 * Runs fn in a child with default signal handling, which gets SIGTERM when its parent dies. It may
 * use only the `size` bytes at arg, not what they point to. Returns its ID or a negative errno.
 */
pid_t process_start(int (*fn)(void *arg), void *arg, size_t size);
/* True once it has ended. *result: that of fn, 0 to 255, or -1 if a signal ended it. */
bool process_reap(pid_t pid, int *result);
void process_signal(pid_t pid, int signo);

/* For a descriptor of a program: /dev/null, or a buffer that is returned when it has ended. */
enum { PROGRAM_NULL = -1, PROGRAM_CAPTURE = -2 };

/* With "sh -c", runs `script`. That may contain a secret, so it is in the environment, which other
 * users cannot read. */
#define PROGRAM_RUN_SCRIPT "eval \"unset XBD_SCRIPT; $XBD_SCRIPT\""

/* Another executable. The caller sets the first group of fields, and zeroes the rest. */
struct program {
	const char *const *words; /* its arguments, up to NULL; the first is looked up in PATH */
	const char *path;	  /* optional: the file to run instead */
	const char *script;	  /* optional: for PROGRAM_RUN_SCRIPT */
	int in, out, errors;	  /* descriptors; 0 = that of this process */
	bool has_group;		  /* a process group of its own, which is killed with it */
	bool defers_stop; /* it is a daemon, which reads an early SIGTERM once it is ready */

	pid_t pid;  /* 0 = it does not run */
	int status; /* its exit status; -1 = none: it was killed, or SIGCHLD is ignored */
	int signal; /* that ended it, or 0 */
	int64_t cpu_ms;
	struct program_output {
		int fd;	    /* while it runs; else 0 */
		char *text; /* ends with a NUL; NULL = empty */
		size_t len;
	} output, error_output;
};

/* It gets no blocked signals, and none that xbd ignores. 0 or a negative errno. */
int program_start(struct program *p);
/* True once it has ended. Otherwise it keeps running. */
bool program_wait(struct program *p, unsigned timeout_ms);
/* If it still runs. Waits only briefly, as a process may hang in the kernel. */
void program_kill(struct program *p);
/* All three. 0: see p->status. -ETIMEDOUT: it was killed. Other errors: it was not started. */
int program_run(struct program *p, unsigned timeout_ms);
/* Frees what was captured. */
void program_free(struct program *p);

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
