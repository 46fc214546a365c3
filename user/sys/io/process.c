/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/process.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/minmax.h"
#include "sys/io/clock.h"

#define POLL_MS	  10
#define KILLED_MS 1000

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

/* In a file, as the program never blocks on that, and daemons that it leaves behind may keep it. */
static int open_output(struct program_output *o)
{
	int fd = memfd_create("output", MFD_CLOEXEC), err;

	if (fd < 0)
		return errno;
	o->fd = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1); /* those below may be closed */
	err = o->fd < 0 ? errno : 0;
	close(fd);
	return err;
}

static void collect_output(struct program_output *o)
{
	off_t len = o->fd > 0 ? lseek(o->fd, 0, SEEK_END) : 0;

	o->text = len > 0 ? calloc(1, (size_t)len + 1) : NULL;
	if (o->text && pread(o->fd, o->text, (size_t)len, 0) == len)
		o->len = (size_t)len;
	if (o->fd > 0)
		close(o->fd);
	o->fd = 0;
}

static void end_program(struct program *p)
{
	p->pid = 0;
	collect_output(&p->output);
	collect_output(&p->error_output);
}

/* 0 or a positive errno, as from posix_spawn(). */
static int redirect(posix_spawn_file_actions_t *files, int fd, int to, struct program_output *o)
{
	if (to == PROGRAM_NULL)
		return posix_spawn_file_actions_addopen(files, fd, "/dev/null", O_RDWR, 0);
	if (to == PROGRAM_CAPTURE && o)
		return open_output(o) ?: posix_spawn_file_actions_adddup2(files, o->fd, fd);
	return to ? posix_spawn_file_actions_adddup2(files, to, fd) : 0;
}

static void init_attributes(posix_spawnattr_t *attr, const struct program *p)
{
	sigset_t set;

	posix_spawnattr_init(attr);
	posix_spawnattr_setflags(attr, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF |
					       (p->has_group ? POSIX_SPAWN_SETPGROUP : 0));
	sigemptyset(&set);
	if (p->defers_stop) {
		sigaddset(&set, SIGTERM);
		sigaddset(&set, SIGINT);
	}
	posix_spawnattr_setsigmask(attr, &set);
	sigemptyset(&set);
	sigaddset(&set, SIGCHLD);
	sigaddset(&set, SIGPIPE);
	sigaddset(&set, SIGXFSZ);
	posix_spawnattr_setsigdefault(attr, &set);
}

/* One allocation with the environment of this process, and XBD_SCRIPT. */
static char **add_script(const char *script)
{
	static const char name[] = "XBD_SCRIPT=";
	const size_t len = sizeof(name) + strlen(script);
	size_t n = 0;
	char **all;

	while (environ[n])
		n++;
	all = calloc(1, (n + 2) * sizeof(*all) + len);
	if (!all)
		return NULL;
	all[0] = (char *)(all + n + 2);
	snprintf(all[0], len, "%s%s", name, script);
	for (size_t i = 0, at = 1; i < n; i++)
		if (strncmp(environ[i], name, sizeof(name) - 1) != 0)
			all[at++] = environ[i];
	return all;
}

int program_start(struct program *p)
{
	posix_spawn_file_actions_t files;
	posix_spawnattr_t attr;
	char **variables = p->script ? add_script(p->script) : NULL;
	int err;

	p->status = -1;
	if (p->script && !variables)
		return -ENOMEM;
	posix_spawn_file_actions_init(&files);
	init_attributes(&attr, p);
	err = redirect(&files, STDOUT_FILENO, p->out, &p->output);
	err = err ?: redirect(&files, STDERR_FILENO, p->errors, &p->error_output);
	err = err ?: redirect(&files, STDIN_FILENO, p->in, NULL);
	if (!err)
		err = posix_spawnp(&p->pid, p->path ?: p->words[0], &files, &attr,
				   (char *const *)p->words, variables ?: environ);
	free(variables);
	posix_spawnattr_destroy(&attr);
	posix_spawn_file_actions_destroy(&files);
	if (err)
		end_program(p);
	return -err;
}

static bool reap_program(struct program *p)
{
	struct rusage used = {0};
	int status = 0;
	pid_t pid = wait4(p->pid, &status, WNOHANG, &used);

	if (!pid)
		return false;
	if (pid > 0 && WIFEXITED(status))
		p->status = WEXITSTATUS(status);
	if (pid > 0 && WIFSIGNALED(status))
		p->signal = WTERMSIG(status);
	p->cpu_ms = (used.ru_utime.tv_sec + used.ru_stime.tv_sec) * 1000ll +
		    (used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1000;
	end_program(p);
	return true;
}

/* A container may forbid pidfds; poll() then only sleeps. */
bool program_wait(struct program *p, unsigned timeout_ms)
{
	struct pollfd end = {.fd = (int)syscall(SYS_pidfd_open, p->pid, 0), .events = POLLIN};
	int64_t end_ms = clock_now_ms() + timeout_ms, left_ms;

	while (p->pid && !reap_program(p) && (left_ms = end_ms - clock_now_ms()) > 0)
		(void)poll(&end, 1, (int)min_u64(left_ms, end.fd < 0 ? POLL_MS : INT_MAX));
	if (end.fd >= 0)
		close(end.fd);
	return !p->pid;
}

void program_kill(struct program *p)
{
	if (!p->pid)
		return;
	kill(p->has_group ? -p->pid : p->pid, SIGKILL);
	if (!program_wait(p, KILLED_MS))
		end_program(p);
}

int program_run(struct program *p, unsigned timeout_ms)
{
	int err = program_start(p);

	if (err || program_wait(p, timeout_ms))
		return err;
	program_kill(p);
	return -ETIMEDOUT;
}

void program_free(struct program *p)
{
	free(p->output.text);
	free(p->error_output.text);
}
