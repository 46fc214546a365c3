/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Server side of the control socket. A client has one request in the ring at any time: receive,
 * then send until its answer is out, then close. The server and each client are a loop_request, so
 * they can be closed while the kernel has them.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/guard.h"
#include "control/admin/admin.h"
#include "base/assert.h"
#include "base/container.h"
#include "base/error.h"
#include "base/time.h"
#include "sys/config/paths.h"
#include "sys/config/text.h"
#include "sys/io/clofork.h"
#include "sys/io/file.h"
#include "sys/io/foreign.h"
#include "sys/io/loop_request.h"
#include "sys/io/loop_task.h"
#include "sys/io/unix.h"

#define IDLE_NS	 (5 * NS_S) /* a client that is silent or slow for that long is dropped */
#define CHECK_NS NS_S
#define LATER_NS (2 * NS_MS) /* between calls of a handler that does not know the answer yet */

static json_t later;
json_t *const admin_later = &later;

struct client {
	struct loop_request io; /* first */
	struct list_node link;
	struct admin *a;
	int fd;
	int passed_fd; /* -1 = none */
	struct msghdr msg;
	struct iovec iov;
	union unix_control control;
	uint64_t since_ns;
	bool waits;  /* for its handler to know the answer */
	size_t have; /* bytes of request */
	char *answer;
	size_t sent, len;
	char request[ADMIN_REQUEST_MAX + 1];
};

struct admin {
	struct loop_request accept; /* first */
	struct loop *l;
	struct loop_task *task;
	struct loop_timer timer;
	const struct admin_handler *handlers;
	void *ctx;
	int fd;
	bool accepting;
	unsigned nclients;
	struct list clients;
	char path[sizeof(((struct sockaddr_un *)0)->sun_path)];
};

static void arm_accept(struct admin *a);

/* Be called when something may be due: clients that take too long, or wait. */
static void check_within(struct admin *a, uint64_t ns)
{
	uint64_t at = loop_now(a->l) + ns;

	if (!a->timer.heap_index || a->timer.deadline_ns > at)
		loop_timer_set(a->l, &a->timer, at);
}

static void release_client(struct client *c)
{
	clofork_close(c->fd);
	clofork_close(c->passed_fd);
	free(c->answer);
	list_remove(&c->link);
	c->a->nclients--;
}

/* It has no request in the ring. */
static void close_client(struct client *c)
{
	release_client(c);
	arm_accept(c->a);
	free(c);
}

static void arm_recv(struct client *c)
{
	struct io_uring_sqe *sqe = loop_sqe(c->a->l, &c->io.cb);

	c->iov = (struct iovec){c->request + c->have, ADMIN_REQUEST_MAX - c->have};
	c->msg = (struct msghdr){.msg_iov = &c->iov,
				 .msg_iovlen = 1,
				 .msg_control = &c->control,
				 .msg_controllen = sizeof(c->control)};
	io_uring_prep_recvmsg(sqe, c->fd, &c->msg, MSG_CMSG_CLOEXEC);
}

static void arm_send(struct client *c)
{
	struct io_uring_sqe *sqe = loop_sqe(c->a->l, &c->io.cb);

	io_uring_prep_send(sqe, c->fd, c->answer + c->sent, c->len - c->sent, MSG_NOSIGNAL);
}

static json_t *error_json(const char *text)
{
	return json_pack("{s:s}", "error", text);
}

const struct admin_handler *admin_find_handler(const struct admin_handler *handlers,
					       const char *cmd)
{
	for (const struct admin_handler *h = handlers; h->cmd; h++)
		if (!strcmp(h->cmd, cmd))
			return h;
	return NULL;
}

static json_t *make_answer(struct admin *a, const char *request, int fd)
{
	json_t *req = json_loads(request, JSON_REJECT_DUPLICATES, NULL), *res = NULL;
	const char *cmd = json_string_value(json_object_get(req, "cmd"));
	const struct admin_handler *h = cmd ? admin_find_handler(a->handlers, cmd) : NULL;

	json_object_del(req, "fd");
	if (fd >= 0)
		json_object_set_new(req, "fd", json_integer(fd));
	if (!cmd)
		res = error_json("the request is not a line of JSON with a \"cmd\"");
	else if (!h)
		res = error_json("this daemon does not support this command");
	else
		res = h->fn(a->ctx, req);
	loop_task_wake(a->task);
	json_decref(req);
	return res ? res : error_json("out of memory");
}

static void start_answer(struct client *c)
{
	json_t *o = make_answer(c->a, c->request, c->passed_fd);
	char *text;
	int n;

	c->waits = o == admin_later;
	if (c->waits) {
		check_within(c->a, LATER_NS);
		return;
	}
	text = json_dumps(o, JSON_COMPACT);
	n = text ? asprintf(&c->answer, "%s\n", text) : -1;
	json_decref(o);
	free(text);
	if (n < 0) {
		c->answer = NULL;
		close_client(c);
		return;
	}
	c->len = (size_t)n;
	c->sent = 0;
	arm_send(c);
}

static void on_recv(struct client *c, int res)
{
	if (res <= 0) {
		close_client(c);
		return;
	}
	c->have += (size_t)res;
	XBD_ASSERT(c->have <= ADMIN_REQUEST_MAX);
	c->request[c->have] = 0;
	if (memchr(c->request, '\n', c->have))
		start_answer(c);
	else if (c->have == ADMIN_REQUEST_MAX)
		close_client(c);
	else
		arm_recv(c);
}

static void on_send(struct client *c, int res)
{
	if (res > 0)
		c->sent += (size_t)res;
	if (res <= 0 || c->sent == c->len)
		close_client(c);
	else
		arm_send(c);
}

static void on_client(struct loop_cb *cb, int res, unsigned cqe_flags)
{
	struct client *c = container_of(cb, struct client, io.cb);

	if (res > 0 && !c->answer &&
	    unix_take_fds(&c->msg, &c->passed_fd, c->io.owner && c->passed_fd < 0))
		clofork_set(c->passed_fd);
	if (loop_request_is_closed(&c->io, cqe_flags))
		return;
	if (c->answer)
		on_send(c, res);
	else
		on_recv(c, res);
}

static void open_client(struct admin *a, int fd)
{
	struct client *c = malloc(sizeof(*c));

	if (!c) {
		close(fd);
		return;
	}
	*c = (struct client){.io = {.cb.fn = on_client, .owner = a},
			     .a = a,
			     .fd = clofork_set(fd),
			     .passed_fd = -1,
			     .since_ns = loop_now(a->l)};
	list_append(&a->clients, &c->link);
	a->nclients++;
	arm_recv(c);
	arm_accept(a);
}

static void on_accept(struct loop_cb *cb, int res, unsigned cqe_flags)
{
	struct admin *a = container_of(cb, struct admin, accept.cb);

	if (loop_request_is_closed(&a->accept, cqe_flags)) {
		if (res >= 0)
			close(res);
		return;
	}
	XBD_ASSERT(a->accepting && a->nclients < ADMIN_CLIENTS_MAX);
	a->accepting = false;
	if (res >= 0)
		open_client(a, res);
	/* after an error (out of descriptors, say) the timer tries again */
	check_within(a, CHECK_NS);
}

static void arm_accept(struct admin *a)
{
	if (a->accepting || a->nclients == ADMIN_CLIENTS_MAX)
		return;
	io_uring_prep_accept(loop_sqe(a->l, &a->accept.cb), a->fd, NULL, NULL, SOCK_CLOEXEC);
	a->accepting = true;
}

static void on_timer(struct loop_timer *t)
{
	struct admin *a = container_of(t, struct admin, timer);

	LIST_FOR_EACH_SAFE (struct client, c, &a->clients, link) {
		check_within(a, CHECK_NS);
		if (c->waits)
			start_answer(c);
		else if (loop_now(a->l) - c->since_ns > IDLE_NS)
			/* ends the request in the ring, whose completion drops the client */
			shutdown(c->fd, SHUT_RDWR);
	}
	arm_accept(a);
}

/* Does somebody serve this socket? */
static bool is_served(const struct sockaddr_un *sa)
{
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	bool yes = fd >= 0 && (!foreign_connect(fd, sa) || errno == EAGAIN);

	if (fd >= 0)
		close(fd);
	return yes;
}

/* Bind with mode 0600 from the first moment: no other user can slip in. The socket in the file
 * system gets the mode of its descriptor; the mask of the process is not ours to change. */
static int bind_private(int fd, const struct sockaddr_un *sa)
{
	if (GUARD(SOCKET_PRIVATE, fchmod(fd, 0600)) ||
	    bind(fd, (const struct sockaddr *)sa, sizeof(*sa)))
		return -errno;
	return 0;
}

static int listen_at(const char *path, char *why, size_t why_size)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	struct stat st;
	int fd, err;

	if (strlen(path) >= sizeof(sa.sun_path))
		return text_why(why, why_size, -ENAMETOOLONG,
				"socket path %s is longer than %zu characters", path,
				sizeof(sa.sun_path) - 1);
	memcpy(sa.sun_path, path, strlen(path) + 1);
	err = path_make_dir_of(path);
	if (err)
		return text_why(why, why_size, file_error(err),
				"cannot create the directory of %s: %s", path, xbd_strerror(err));
	if (!lstat(path, &st) && !S_ISSOCK(st.st_mode))
		return text_why(why, why_size, -EEXIST, "%s exists and is not a socket", path);
	if (GUARD(SOCKET_NOT_SERVED, is_served(&sa)))
		return text_why(why, why_size, -XBD_EINUSE,
				"%s is in use by another process: the daemon is already running",
				path);
	unlink(path);
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return text_why(why, why_size, system_error(-errno), "socket: %s", strerror(errno));
	err = bind_private(fd, &sa);
	if (!err && listen(fd, 16))
		err = -errno;
	if (err) {
		close(fd);
		return text_why(why, why_size, file_error(err),
				"cannot create the control socket %s: %s", path, xbd_strerror(err));
	}
	return fd;
}

int admin_open(struct admin **out, struct loop *l, const char *path,
	       const struct admin_handler *handlers, void *ctx, char *why, size_t why_size)
{
	struct admin *a = calloc(1, sizeof(*a));

	if (!a)
		return text_why(why, why_size, -ENOMEM, "out of memory");
	a->fd = clofork_set(listen_at(path, why, why_size));
	if (a->fd < 0) {
		int err = a->fd;

		free(a);
		return err;
	}
	a->l = l;
	a->handlers = handlers;
	a->ctx = ctx;
	a->accept = (struct loop_request){.cb.fn = on_accept, .owner = a};
	a->timer.fn = on_timer;
	memcpy(a->path, path, strlen(path) + 1);
	list_init(&a->clients);
	arm_accept(a);
	*out = a;
	return 0;
}

void admin_set_task(struct admin *a, struct loop_task *task)
{
	a->task = task;
}

/* An answer that was just queued still leaves. After the shutdown the kernel reads no more of it.
 */
static void abandon_client(struct client *c)
{
	if (!c->waits)
		loop_request_close(c->a->l, &c->io);
	shutdown(c->fd, SHUT_RDWR);
	release_client(c);
	if (c->waits)
		free(c);
}

void admin_close(struct admin *a)
{
	if (!a)
		return;
	unlink(a->path);
	loop_timer_cancel(a->l, &a->timer);
	LIST_FOR_EACH_SAFE (struct client, c, &a->clients, link)
		abandon_client(c);
	if (a->accepting)
		loop_request_close(a->l, &a->accept);
	clofork_close(a->fd);
	if (!a->accepting)
		free(a);
}
