/* SPDX-License-Identifier: BSD-2-Clause */
#include <errno.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "control/admin/admin.h"
#include "base/error.h"
#include "base/minmax.h"
#include "sys/config/json_input.h"
#include "sys/config/text.h"
#include "sys/io/clock.h"
#include "sys/io/file.h"
#include "sys/io/foreign.h"
#include "sys/io/unix.h"

#define FILES_SHARE	  4u /* other threads need descriptors too */
#define ANSWER_MAX	  (64u << 20)
#define ANSWER_VALUES_MAX (ANSWER_MAX / 12) /* a status has more than 12 bytes for each */
#define RETRY_MS	  10 /* a daemon with a full backlog is asked again after that */

int admin_path(char *buf, size_t size, const char *run_dir, const char *kind, const char *name)
{
	int n = snprintf(buf, size, "%s/%s-%s.sock", run_dir, kind, name);

	_Static_assert(ADMIN_PATH_MAX == sizeof(((struct sockaddr_un *)0)->sun_path), "Linux");
	return n < 0 || (size_t)n >= size || n >= ADMIN_PATH_MAX ? -ENAMETOOLONG : 0;
}

/* A socket that is connected, or -EAGAIN: too many others wait, and this cannot be polled for. */
static int connect_socket(const char *path, int type)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	int fd, err;

	if (strlen(path) >= sizeof(sa.sun_path))
		return -ENAMETOOLONG;
	memcpy(sa.sun_path, path, strlen(path) + 1);
	fd = socket(AF_UNIX, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return -errno;
	err = foreign_connect(fd, &sa);
	if (err)
		close(fd);
	return err ? err : fd;
}

static int connect_patiently(const char *path)
{
	int64_t deadline_ms = clock_now_ms() + ADMIN_CALL_TIMEOUT_MS;
	int fd;

	while ((fd = connect_socket(path, SOCK_STREAM)) == -EAGAIN && clock_now_ms() < deadline_ms)
		clock_sleep_ms(RETRY_MS);
	return fd == -EAGAIN ? -ETIMEDOUT : fd;
}

int admin_probe(const char *path)
{
	int fd = connect_socket(path, SOCK_STREAM);

	if (fd < 0)
		return fd == -EAGAIN ? 0 : fd;
	close(fd);
	return 0;
}

/* The kernel compares the types only after it has found the socket. */
bool admin_is_bound(const char *path)
{
	int fd = connect_socket(path, SOCK_DGRAM);

	if (fd >= 0)
		close(fd);
	return fd == -EPROTOTYPE;
}

int admin_pid(const char *path)
{
	int fd = connect_patiently(path), err;
	struct ucred who;
	socklen_t len = sizeof(who);

	if (fd < 0)
		return fd;
	err = getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &who, &len) ? -errno : 0;
	close(fd);
	/* 0: it runs where we cannot see processes, such as outside of our container */
	return err ? err : who.pid > 0 ? who.pid : -ESRCH;
}

/* A question under way: connect, send the line, receive until the daemon ends the connection. */
struct exchange {
	int fd;	       /* -1 = not connected yet */
	int err;       /* -EAGAIN = it goes on */
	int passed_fd; /* -1 = none */
	char line[ADMIN_REQUEST_MAX + 1];
	size_t len, sent;
	char *answer;
	size_t have, room;
};

static void begin_exchange(struct exchange *e, const struct admin_question *q)
{
	e->passed_fd = q->fd ? *q->fd : -1;
	e->fd = -1;
	e->err = -EAGAIN;
	e->len = json_dumpb(q->request, e->line, sizeof(e->line) - 2, JSON_COMPACT);
	if (!e->len || e->len > sizeof(e->line) - 2)
		e->err = e->len ? -EMSGSIZE : -ENOMEM;
	else
		e->line[e->len++] = '\n';
}

static int send_line(struct exchange *e)
{
	while (e->sent < e->len) {
		ssize_t n = unix_send(e->fd, e->line + e->sent, e->len - e->sent,
				      e->sent ? -1 : e->passed_fd);

		if (n < 0 && errno != EINTR)
			return -errno;
		e->sent += n > 0 ? (size_t)n : 0;
	}
	return 0;
}

/* 0 = all of it is here. */
static int receive_answer(struct exchange *e)
{
	for (;;) {
		ssize_t n;

		if (e->have + 1 >= e->room) {
			size_t room = e->room ? e->room * 2 : 65536;
			char *more = room <= ANSWER_MAX ? realloc(e->answer, room) : NULL;

			if (!more)
				return -ENOMEM;
			e->answer = more;
			e->room = room;
		}
		n = recv(e->fd, e->answer + e->have, e->room - e->have - 1, 0);
		if (n < 0 && errno != EINTR)
			return -errno;
		if (n == 0)
			break;
		e->have += n > 0 ? (size_t)n : 0;
	}
	e->answer[e->have] = 0;
	return e->have ? 0 : -ECONNRESET;
}

/* As far as it can go without waiting. */
static void step_exchange(struct exchange *e, const char *path)
{
	if (e->fd < 0) {
		e->fd = connect_socket(path, SOCK_STREAM);
		e->err = e->fd < 0 ? e->fd : 0;
		if (e->err)
			return;
	}
	e->err = send_line(e);
	if (!e->err)
		e->err = receive_answer(e);
}

/* Wait until one of them can go on. poll() refuses more entries than a process may have files. */
static void wait_for_any(const struct exchange *e, struct pollfd *p, unsigned n, int64_t left_ms)
{
	unsigned connected = 0;

	for (unsigned i = 0; i < n; i++) {
		if (e[i].err != -EAGAIN)
			continue;
		if (e[i].fd >= 0)
			p[connected++] = (struct pollfd){
				.fd = e[i].fd, .events = e[i].sent < e[i].len ? POLLOUT : POLLIN};
		else if (left_ms > RETRY_MS)
			left_ms = RETRY_MS;
	}
	(void)poll(p, connected, left_ms > 0 ? (int)left_ms : 0);
}

/* How many of n exchanges may be in flight. Raises the soft limit if it is too low for all. */
static unsigned choose_window(unsigned n)
{
	const uint64_t wanted = (uint64_t)n * FILES_SHARE;
	struct rlimit files;

	if (n <= 1 || getrlimit(RLIMIT_NOFILE, &files) || files.rlim_cur >= wanted)
		return n;
	files.rlim_cur = min_u64(wanted, files.rlim_max);
	(void)setrlimit(RLIMIT_NOFILE, &files);
	(void)getrlimit(RLIMIT_NOFILE, &files);
	return (unsigned)clamp_u64(files.rlim_cur / FILES_SHARE, 1, n);
}

/* Returns whether it is still in flight. */
static bool advance_exchange(struct exchange *e, const char *path)
{
	if (e->err == -EAGAIN)
		step_exchange(e, path);
	if (e->err != -EAGAIN && e->fd >= 0) {
		close(e->fd);
		e->fd = -1;
	}
	return e->err == -EAGAIN;
}

static void run_exchanges(struct exchange *e, struct pollfd *p, const struct admin_question *q,
			  unsigned n, unsigned timeout_ms)
{
	const int64_t deadline_ms = clock_now_ms() + timeout_ms;
	const unsigned window = choose_window(n);
	unsigned begun = 0;

	for (;;) {
		unsigned open = 0, i;

		for (i = 0; i < begun || (i < n && open < window); i++)
			open += advance_exchange(&e[i], q[i].path);
		begun = i;
		if (!open || clock_now_ms() >= deadline_ms)
			break;
		wait_for_any(e, p, begun, deadline_ms - clock_now_ms());
	}
	for (unsigned i = 0; i < n; i++)
		if (e[i].err == -EAGAIN)
			e[i].err = i < begun ? -ETIMEDOUT : -EMFILE;
}

static int explain_error(struct admin_question *q, int err, unsigned timeout_ms)
{
	char *why = q->why;

	switch (err) {
	case -ENOENT:
		return text_why(why, sizeof(q->why), err,
				"%s: no such socket: the daemon is not running", q->path);
	case -ECONNREFUSED:
		return text_why(why, sizeof(q->why), err,
				"%s: stale socket: the daemon is not running; restart it, or "
				"delete the socket if the daemon was removed",
				q->path);
	case -ECONNRESET:
		return text_why(why, sizeof(q->why), err,
				"%s: the daemon exited before it replied: see its log", q->path);
	case -EACCES:
		return text_why(why, sizeof(q->why), err,
				"%s: only the user that runs the daemon may connect: use sudo",
				q->path);
	case -ETIMEDOUT:
		return text_why(why, sizeof(q->why), err,
				"%s: the daemon does not respond (waited %u s)", q->path,
				timeout_ms / 1000);
	default:
		return text_why(why, sizeof(q->why), system_error(err), "%s: %s", q->path,
				xbd_strerror(err));
	}
}

static int parse_answer(struct admin_question *q, const char *text)
{
	json_t *o = json_read_text(text, ANSWER_VALUES_MAX, JSON_DECODE_ANY), *bad;
	int err = 0;

	if (!json_is_object(o)) {
		json_decref(o);
		return text_why(q->why, sizeof(q->why), -EPROTO, "%s: the reply is not JSON",
				q->path);
	}
	bad = json_object_get(o, "error");
	if (bad) {
		err = text_why(q->why, sizeof(q->why), -EPROTO, "%s: %s", q->path,
			       json_is_string(bad) ? json_string_value(bad) : "error");
		json_decref(o);
		return err;
	}
	q->answer = o;
	return 0;
}

void admin_ask(struct admin_question *q, unsigned n, unsigned timeout_ms)
{
	struct exchange *e = calloc(n + 1, sizeof(*e));
	struct pollfd *p = calloc(n + 1, sizeof(*p));

	for (unsigned i = 0; i < n; i++) {
		q[i].answer = NULL;
		q[i].err = -ENOMEM;
		if (e && p)
			begin_exchange(&e[i], &q[i]);
	}
	if (e && p)
		run_exchanges(e, p, q, n, timeout_ms);
	for (unsigned i = 0; i < n; i++) {
		int err = e && p ? e[i].err : -ENOMEM;

		q[i].err = err ? explain_error(&q[i], err, timeout_ms)
			       : parse_answer(&q[i], e[i].answer);
		if (e && e[i].fd >= 0)
			close(e[i].fd);
		free(e ? e[i].answer : NULL);
	}
	free(e);
	free(p);
}

int admin_call(const char *path, const char *cmd, json_t **out, char *why, size_t why_size)
{
	json_t *req = json_pack("{s:s}", "cmd", cmd);
	int err = admin_request(path, req, out, why, why_size);

	json_decref(req);
	return err;
}

int admin_request(const char *path, const json_t *req, json_t **out, char *why, size_t why_size)
{
	struct admin_question q = {.path = path, .request = req};

	admin_ask(&q, 1, ADMIN_CALL_TIMEOUT_MS);
	if (q.err)
		return text_why(why, why_size, q.err, "%s", q.why);
	*out = q.answer;
	return 0;
}
