/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/process.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

static volatile sig_atomic_t is_stopping;

static void request_stop(int signo)
{
	is_stopping = 1;
}

static void set_handler(void (*handler)(int))
{
	sigaction(SIGINT, &(struct sigaction){.sa_handler = handler}, NULL);
	sigaction(SIGTERM, &(struct sigaction){.sa_handler = handler}, NULL);
}

void process_catch_stop(void)
{
	set_handler(request_stop);
}

bool process_is_stopping(void)
{
	return is_stopping;
}

pid_t process_start(int (*fn)(void *arg), void *arg, size_t size)
{
	pid_t parent = getpid(), pid;
	sigset_t signals, before;
	int result;

	/* Otherwise the parent's handler would swallow an early SIGTERM for the child. */
	sigfillset(&signals);
	sigprocmask(SIG_BLOCK, &signals, &before);
	fflush(NULL);
	pid = fork();
	if (pid) {
		pid = pid < 0 ? -errno : pid;
		sigprocmask(SIG_SETMASK, &before, NULL);
		return pid;
	}
	setpgid(0, 0); /* Ctrl-C is for the parent, which then stops the child */
	signal(SIGTTOU, SIG_IGN);
	set_handler(SIG_DFL);
	is_stopping = 0;
	prctl(PR_SET_PDEATHSIG, SIGTERM);
	sigprocmask(SIG_UNBLOCK, &signals, NULL);
	result = getppid() == parent ? fn(arg) : 1;
	fflush(NULL);
	_exit(result);
}

bool process_reap(pid_t pid, int *result)
{
	int status = -1;

	if (!waitpid(pid, &status, WNOHANG))
		return false;
	*result = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
	return true;
}

void process_signal(pid_t pid, int signo)
{
	kill(pid, signo);
}
