/* SPDX-License-Identifier: BSD-2-Clause */
/* Runs a command for the page. Its memory, and a hang or crash, stay out of the metrics server. */
#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "sys/io/clock.h"
#include "observe/metrics/page_query.h"

#define TIMEOUT_S 60
#define POLL_MS	  20
#define WORDS_MAX (PAGE_OPTIONS_MAX + 6)

static void append_words(const char **all, const char *const *more)
{
	unsigned n = 0;

	while (all[n])
		n++;
	for (; *more; more++) {
		XBD_ASSERT(n + 1 < WORDS_MAX);
		all[n++] = *more;
	}
}

/* 0 or a positive errno. This program matches the page even after an upgrade has replaced it. */
static int spawn(const char *const *words, int out, int errors, pid_t *pid)
{
	posix_spawn_file_actions_t files;
	int err = posix_spawn_file_actions_init(&files);

	if (err)
		return err;
	err = posix_spawn_file_actions_adddup2(&files, out, STDOUT_FILENO)
		      ?: posix_spawn_file_actions_adddup2(&files, errors, STDERR_FILENO)
		      ?: posix_spawn(pid, "/proc/self/exe", &files, NULL, (char *const *)words,
				     environ);
	posix_spawn_file_actions_destroy(&files);
	return err;
}

/* False if it had to be killed. */
static bool await_exit(pid_t pid, int *status, int64_t *cpu_ms)
{
	int64_t deadline_ms = clock_now_ms() + TIMEOUT_S * 1000ll;
	struct rusage used = {0};
	bool is_late = false;

	while (!wait4(pid, status, is_late ? 0 : WNOHANG, &used)) {
		clock_sleep_ms(POLL_MS);
		is_late = clock_now_ms() >= deadline_ms;
		if (is_late)
			kill(pid, SIGKILL);
	}
	*cpu_ms = (used.ru_utime.tv_sec + used.ru_stime.tv_sec) * 1000ll +
		  (used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1000;
	return !is_late;
}

/* The text ends with a NUL. */
static struct http_body *read_output(int fd)
{
	off_t len = lseek(fd, 0, SEEK_END);
	char *text = len > 0 ? calloc(1, (size_t)len + 1) : NULL;

	if (text && pread(fd, text, (size_t)len, 0) == len)
		return http_body_adopt(text, (size_t)len);
	free(text);
	return NULL;
}

/* The last line of a command that has failed is {"error": {"message"}}. */
static json_t *read_error(int fd, int status)
{
	struct http_body *errors = read_output(fd);
	const char *line = errors ? memrchr(errors->text, '\n', errors->len - 1) : NULL;
	json_t *o = line ? json_loads(line, 0, NULL) : NULL;
	json_t *message = json_incref(json_object_get(json_object_get(o, "error"), "message"));

	json_decref(o);
	http_body_release(errors);
	if (message)
		return message;
	return WIFSIGNALED(status) ? json_sprintf("it was killed by signal %d", WTERMSIG(status))
				   : json_sprintf("it exited with status %d", WEXITSTATUS(status));
}

struct page_result page_query_command(const char *const *words, const char *const *options)
{
	int out = memfd_create("stdout", MFD_CLOEXEC), errors = memfd_create("stderr", MFD_CLOEXEC);
	const char *all[WORDS_MAX] = {"xbd", "--json"};
	struct page_result r = {0};
	int err, status = 0;
	pid_t pid = 0;

	append_words(all, words);
	append_words(all, options);
	err = out < 0 || errors < 0 ? errno : spawn(all, out, errors, &pid);
	if (err || !pid)
		r.error = json_sprintf("it cannot be started: %s", strerror(err));
	else if (!await_exit(pid, &status, &r.cpu_ms))
		r.error = json_sprintf("it did not finish within %d s", TIMEOUT_S);
	else if (status || !(r.body = read_output(out)))
		r.error = read_error(errors, status);
	if (out >= 0)
		close(out);
	if (errors >= 0)
		close(errors);
	return r;
}
