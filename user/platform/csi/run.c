/* SPDX-License-Identifier: BSD-2-Clause */
#include "platform/csi/run.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "sys/io/clock.h"

#define MESSAGE_MAX  ((int)GRPC_ERROR_MAX - 64)
#define SLOTS	     8
#define SLOT_POLL_MS 10

/*
 * A call keeps its place after the provisioner's timeout of 150 s, and its repetition finds the
 * work done. The provisioner starts 100 calls per timeout, so this still leaves workers for other
 * calls.
 */
#define SLOT_TIMEOUT_S 450

/* The codes of xbd(1) that are not worth a retry as they are. */
static const struct {
	const char *name;
	enum grpc_code code;
} xbd_errors[] = {
	{"USAGE", GRPC_INVALID_ARGUMENT},	   {"NOT_FOUND", GRPC_NOT_FOUND},
	{"EXISTS", GRPC_ALREADY_EXISTS},	   {"TOO_LARGE", GRPC_OUT_OF_RANGE},
	{"NO_SPACE", GRPC_RESOURCE_EXHAUSTED},	   {"IN_USE", GRPC_FAILED_PRECONDITION},
	{"IN_USE_HERE", GRPC_FAILED_PRECONDITION}, {"HAS_SNAPSHOTS", GRPC_FAILED_PRECONDITION},
};

static int spawn(const char *const *words, int out, int errors, pid_t *pid)
{
	posix_spawn_file_actions_t files;
	int err = posix_spawn_file_actions_init(&files);

	if (err)
		return err;
	err = posix_spawn_file_actions_adddup2(&files, out, STDOUT_FILENO)
		      ?: posix_spawn_file_actions_adddup2(&files, errors, STDERR_FILENO)
		      ?: posix_spawnp(pid, words[0], &files, NULL, (char *const *)words, environ);
	posix_spawn_file_actions_destroy(&files);
	return err;
}

static void interrupt_wait(int signo)
{
}

/* Returns false after the timeout. */
static bool await_exit(pid_t pid, int timeout_s, int *status)
{
	const struct sigaction action = {.sa_handler = interrupt_wait};
	bool has_ended;

	sigaction(SIGALRM, &action, NULL);
	alarm((unsigned)timeout_s);
	has_ended = waitpid(pid, status, 0) == pid;
	alarm(0);
	if (!has_ended)
		kill(pid, SIGKILL);
	return has_ended;
}

static bool lock_byte(int fd, int command, short type, off_t at)
{
	return !fcntl(fd, command, &(struct flock){.l_type = type, .l_start = at, .l_len = 1});
}

/* The calls queue for the byte after the slots, so that only one of them polls. */
static bool take_slot(int fd)
{
	const struct sigaction action = {.sa_handler = interrupt_wait};
	int64_t deadline = clock_now_ms() + SLOT_TIMEOUT_S * 1000ll;
	bool is_first;

	sigaction(SIGALRM, &action, NULL);
	alarm(SLOT_TIMEOUT_S);
	is_first = lock_byte(fd, F_OFD_SETLKW, F_WRLCK, SLOTS);
	alarm(0);
	for (; is_first && clock_now_ms() < deadline; clock_sleep_ms(SLOT_POLL_MS))
		for (off_t i = 0; i < SLOTS; i++)
			if (lock_byte(fd, F_OFD_SETLK, F_WRLCK, i))
				return lock_byte(fd, F_OFD_SETLK, F_UNLCK, SLOTS);
	return false;
}

int run_await_slot(struct call *c)
{
	char path[PATH_MAX];
	int fd;

	snprintf(path, sizeof(path), "%s/slots.lock", c->settings->state_dir);
	fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
	if (fd < 0)
		return call_fail_errno(c, "open", path);
	if (take_slot(fd))
		return GRPC_OK;
	return FAIL(c, GRPC_UNAVAILABLE, "waited %d s for other volumes to be created or deleted",
		    SLOT_TIMEOUT_S);
}

/* Returns the object in the last line, which xbd prints, or NULL. */
static json_t *read_errors(struct call *c, const char *program, int fd)
{
	char text[4 * GRPC_ERROR_MAX];
	off_t skip = lseek(fd, 0, SEEK_END) - (off_t)sizeof(text) + 1;
	ssize_t n = pread(fd, text, sizeof(text) - 1, skip > 0 ? skip : 0);
	json_t *error;

	while (n > 0 && text[n - 1] == '\n')
		n--;
	text[n > 0 ? n : 0] = 0;
	error = json_object_get(json_loads(strrchr(text, '\n') ?: "", 0, NULL), "error");
	skip = n > MESSAGE_MAX ? n - MESSAGE_MAX : 0;
	call_explain(c, "%s failed: %s", program, error ? get_text(error, "message") : text + skip);
	return error;
}

static int choose_code(const json_t *error, int otherwise)
{
	for (size_t i = 0; i < COUNT(xbd_errors); i++)
		if (!strcmp(get_text(error, "code"), xbd_errors[i].name))
			return xbd_errors[i].code;
	return otherwise;
}

static int run(struct call *c, int timeout_s, const char *const *words, json_t **result,
	       int failure)
{
	int out = memfd_create("stdout", MFD_CLOEXEC), errors = memfd_create("stderr", MFD_CLOEXEC);
	int code = GRPC_INTERNAL, status = 0;
	pid_t pid = 0;
	int err = out < 0 || errors < 0 ? errno : spawn(words, out, errors, &pid);

	if (err || !pid)
		call_explain(c, "cannot run %s: %s", words[0], strerror(err));
	else if (!await_exit(pid, timeout_s, &status))
		code = FAIL(c, GRPC_DEADLINE_EXCEEDED, "%s did not finish within %d s", words[0],
			    timeout_s);
	else if (status)
		code = choose_code(read_errors(c, words[0], errors), failure);
	else
		code = GRPC_OK;
	c->exit_status = pid && code != GRPC_DEADLINE_EXCEEDED && WIFEXITED(status)
				 ? WEXITSTATUS(status)
				 : -1;
	if (result)
		*result = out < 0 || lseek(out, 0, SEEK_SET) ? NULL : json_loadfd(out, 0, NULL);
	if (out >= 0)
		close(out);
	if (errors >= 0)
		close(errors);
	return code;
}

int run_program(struct call *c, int timeout_s, const char *const *words)
{
	return run(c, timeout_s, words, NULL, GRPC_INTERNAL);
}

int run_xbd(struct call *c, json_t **result, const char *const *words)
{
	const char *all[WORDS_MAX + 5] = {"xbd", "--json"};
	int code;
	unsigned n = 2;

	if (c->settings->config) {
		all[n++] = "--config";
		all[n++] = c->settings->config;
	}
	for (; *words; words++) {
		XBD_ASSERT(n + 1 < COUNT(all));
		all[n++] = *words;
	}
	code = run(c, RUN_TIMEOUT_S, all, result, GRPC_UNAVAILABLE);
	if (!code && result && !*result)
		return FAIL(c, GRPC_INTERNAL, "xbd printed no JSON");
	return code;
}

const char *get_text(const json_t *object, const char *key)
{
	return json_string_value(json_object_get(object, key)) ?: "";
}

int64_t get_number(const json_t *object, const char *key)
{
	return json_integer_value(json_object_get(object, key));
}

bool get_flag(const json_t *object, const char *key)
{
	return json_is_true(json_object_get(object, key));
}
