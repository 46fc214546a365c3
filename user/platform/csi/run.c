/* SPDX-License-Identifier: BSD-2-Clause */
#include "platform/csi/run.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "sys/io/clock.h"
#include "sys/io/process.h"

#define MESSAGE_MAX  ((size_t)GRPC_ERROR_MAX - 64)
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
	{"USAGE", GRPC_INVALID_ARGUMENT},
	{"NOT_FOUND", GRPC_NOT_FOUND},
	{"EXISTS", GRPC_ALREADY_EXISTS},
	{"TOO_LARGE", GRPC_OUT_OF_RANGE},
	{"NO_SPACE", GRPC_RESOURCE_EXHAUSTED},
	{"IN_USE", GRPC_FAILED_PRECONDITION},
	{"NO_KEY", GRPC_INTERNAL},
	{"WRONG_KEY", GRPC_INTERNAL},
	{"IN_USE_HERE", GRPC_FAILED_PRECONDITION},
	{"HAS_SNAPSHOTS", GRPC_FAILED_PRECONDITION},
};

static void interrupt_wait(int signo)
{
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

/* xbd prints an object in the last line. */
static int read_errors(struct call *c, const struct program *p, int default_code)
{
	char *text = p->error_output.text ?: (char[1]){0};
	size_t n = p->error_output.len;
	json_auto_t *line = NULL;
	json_t *error;

	while (n && text[n - 1] == '\n')
		text[--n] = 0;
	line = json_loads(strrchr(text, '\n') ?: "", 0, NULL);
	error = json_object_get(line, "error");
	text += n > MESSAGE_MAX ? n - MESSAGE_MAX : 0;
	call_explain(c, "%s failed: %s", p->words[0], error ? get_text(error, "message") : text);
	snprintf(c->xbd_code, sizeof(c->xbd_code), "%s", get_text(error, "code"));
	for (size_t i = 0; i < COUNT(xbd_errors); i++)
		if (!strcmp(c->xbd_code, xbd_errors[i].name))
			return xbd_errors[i].code;
	return default_code;
}

static int run(struct call *c, int timeout_s, const char *const *words, json_t **result,
	       int failure)
{
	struct program p = {.words = words, .out = PROGRAM_CAPTURE, .errors = PROGRAM_CAPTURE};
	int code = GRPC_OK, err = program_run(&p, (unsigned)timeout_s * 1000);

	if (err == -ETIMEDOUT)
		code = FAIL(c, GRPC_DEADLINE_EXCEEDED, "%s did not finish within %d s", words[0],
			    timeout_s);
	else if (err)
		code = FAIL(c, GRPC_INTERNAL, "cannot run %s: %s", words[0], strerror(-err));
	else if (p.status)
		code = read_errors(c, &p, failure);
	c->exit_status = err ? -1 : p.status;
	if (result)
		*result = json_loads(p.output.text ?: "", 0, NULL);
	program_free(&p);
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

int64_t get_number(const json_t *object, const char *key)
{
	return json_integer_value(json_object_get(object, key));
}

bool get_flag(const json_t *object, const char *key)
{
	return json_is_true(json_object_get(object, key));
}
