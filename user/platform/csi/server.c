/* SPDX-License-Identifier: BSD-2-Clause */
#include "platform/csi/server.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "sys/config/paths.h"
#include "platform/csi/methods.h"
#include "platform/csi/request.h"
#include "sys/io/unix.h"

#define CONNECTIONS_MAX 256u		       /* the kubelet opens one for each call */
#define WORKERS_MAX	(4 * GRPC_STREAMS_MAX) /* all calls of the four sidecars */
#define RESULT_FD	3		       /* in a worker */
#define EXIT_BASE	100		       /* a worker exits with this plus the grpc_code */

enum { POLL_SIGNALS, POLL_ENDPOINT, POLL_REGISTRATION, POLL_CONNECTIONS };

static const struct method {
	const char *path;
	const ProtobufCMessageDescriptor *type;
	int (*function)(struct call *c);
} methods[] = {
#define X(path, type, function) {path, &csi__##type##__descriptor, function},
	METHODS(X)
#undef X
};

struct worker {
	pid_t pid;		 /* 0 = the slot is free */
	int result;		 /* a memory file for the reply or the error message */
	struct grpc *connection; /* NULL = the client has gone; the call still runs to its end */
	int32_t stream;
};

struct server {
	const struct settings *settings;
	pid_t watcher;
	struct pollfd polls[POLL_CONNECTIONS + CONNECTIONS_MAX];
	struct grpc *connections[CONNECTIONS_MAX];
	struct worker workers[WORKERS_MAX];
	struct unix_file files[POLL_CONNECTIONS];
};

static _Noreturn void run_worker(const struct server *s, const struct method *m,
				 const struct grpc_request *r, int result)
{
	struct call c = {.settings = s->settings};
	const char *why;
	sigset_t none;
	size_t size;
	int code;

	sigemptyset(&none);
	if (sigprocmask(SIG_SETMASK, &none, NULL) || dup2(result, RESULT_FD) < 0)
		_exit(EXIT_FAILURE);
	closefrom(RESULT_FD + 1);
	c.request = request_parse(m->type, r->message, r->size, &why);
	code = c.request ? m->function(&c) : FAIL(&c, GRPC_INVALID_ARGUMENT, "%s", why);
	if (code || s->settings->is_verbose)
		fprintf(stderr, "xbd-csi: %s: code %d%s%s\n", strrchr(m->path, '/') + 1, code,
			code ? ": " : "", code ? c.why : "");
	size = code ? strlen(c.why) : c.reply_size;
	if (size && write(RESULT_FD, code ? (void *)c.why : c.reply, size) != (ssize_t)size)
		_exit(EXIT_FAILURE);
	_exit(EXIT_BASE + code);
}

static void refuse(struct grpc *connection, int32_t stream, int code, const char *why)
{
	grpc_reply(connection, stream, code, why, strlen(why));
}

static struct worker *find_worker(struct server *s, pid_t pid)
{
	for (unsigned i = 0; i < WORKERS_MAX; i++)
		if (s->workers[i].pid == pid)
			return &s->workers[i];
	return NULL;
}

static void start_call(void *ctx, const struct grpc_request *r)
{
	const struct method *m = methods;
	struct worker *w = find_worker(ctx, 0);
	int result;
	pid_t pid;

	while (m < methods + COUNT(methods) && strcmp(m->path, r->path))
		m++;
	if (m == methods + COUNT(methods)) {
		refuse(r->connection, r->stream, GRPC_UNIMPLEMENTED, "unknown method");
		return;
	}
	result = w ? memfd_create("result", MFD_CLOEXEC) : -1;
	pid = result < 0 ? -1 : fork();
	if (!pid)
		run_worker(ctx, m, r, result);
	if (pid > 0) {
		*w = (struct worker){pid, result, r->connection, r->stream};
		return;
	}
	if (result >= 0)
		close(result);
	refuse(r->connection, r->stream, GRPC_UNAVAILABLE, "too many calls are running");
}

static void finish_call(const struct worker *w, int status)
{
	int code = WIFEXITED(status) ? WEXITSTATUS(status) - EXIT_BASE : -1;
	off_t size = lseek(w->result, 0, SEEK_END);
	void *data = size < 0 ? NULL : malloc((size_t)size + 1);

	if (code >= 0 && data && pread(w->result, data, (size_t)size, 0) == size)
		grpc_reply(w->connection, w->stream, code, data, (size_t)size);
	else
		refuse(w->connection, w->stream, GRPC_INTERNAL, "the call's process has failed");
	free(data);
}

/* Returns false if the driver must stop. */
static bool take_signal(struct server *s)
{
	struct signalfd_siginfo info = {0};
	int status;
	pid_t pid;

	if (read(s->polls[POLL_SIGNALS].fd, &info, sizeof(info)) > 0 && info.ssi_signo != SIGCHLD)
		return false;
	while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
		struct worker *w = find_worker(s, pid);

		if (pid == s->watcher)
			return false;
		if (!w)
			continue;
		if (w->connection)
			finish_call(w, status);
		close(w->result);
		*w = (struct worker){0};
	}
	return true;
}

static void accept_connection(struct server *s, int listener)
{
	int fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
	unsigned i = 0;

	if (fd < 0)
		return;
	while (i < CONNECTIONS_MAX && s->connections[i])
		i++;
	if (i < CONNECTIONS_MAX && (s->connections[i] = grpc_new(start_call, s)))
		s->polls[POLL_CONNECTIONS + i] = (struct pollfd){fd, POLLIN};
	else
		close(fd);
}

static void close_connection(struct server *s, unsigned i)
{
	for (unsigned k = 0; k < WORKERS_MAX; k++)
		if (s->workers[k].connection == s->connections[i])
			s->workers[k].connection = NULL;
	grpc_free(s->connections[i]);
	s->connections[i] = NULL;
	close(s->polls[POLL_CONNECTIONS + i].fd);
	s->polls[POLL_CONNECTIONS + i].fd = -1;
}

/* A client that does not read its replies is not read either. Returns false at the end. */
static bool serve_connection(struct grpc *g, struct pollfd *p)
{
	uint8_t in[16384];
	const uint8_t *out;
	ssize_t n;

	if (p->revents & ~POLLOUT) {
		n = recv(p->fd, in, sizeof(in), 0);
		if (n > 0 ? !grpc_receive(g, in, (size_t)n) : !n || errno != EAGAIN)
			return false;
	}
	while ((n = grpc_pending(g, &out)) > 0) {
		n = send(p->fd, out, (size_t)n, MSG_NOSIGNAL);
		if (n < 0) {
			p->events = POLLOUT;
			return errno == EAGAIN;
		}
		grpc_sent(g, (size_t)n);
	}
	p->events = POLLIN;
	return !n;
}

static bool run_iteration(struct server *s)
{
	if (poll(s->polls, COUNT(s->polls), -1) < 0)
		return errno == EINTR;
	if (s->polls[POLL_SIGNALS].revents && !take_signal(s))
		return false;
	for (unsigned i = POLL_ENDPOINT; i < POLL_CONNECTIONS; i++)
		if (s->polls[i].revents)
			accept_connection(s, s->polls[i].fd);
	for (unsigned i = 0; i < CONNECTIONS_MAX; i++)
		if (s->connections[i] &&
		    !serve_connection(s->connections[i], &s->polls[POLL_CONNECTIONS + i]))
			close_connection(s, i);
	return true;
}

static bool open_listener(struct server *s, unsigned slot, const char *path)
{
	const struct unix_access only_root = {0600, (gid_t)-1};
	char why[UNIX_WHY];

	if (!path)
		return true;
	(void)path_make_dir_of(path);
	s->polls[slot].fd = unix_listen(path, &only_root, &s->files[slot], why);
	if (s->polls[slot].fd < 0)
		fprintf(stderr, "xbd-csi: %s\n", why);
	return s->polls[slot].fd >= 0;
}

static bool watch_signals(struct server *s)
{
	sigset_t signals;

	sigemptyset(&signals);
	sigaddset(&signals, SIGCHLD);
	sigaddset(&signals, SIGINT);
	sigaddset(&signals, SIGTERM);
	if (!sigprocmask(SIG_BLOCK, &signals, NULL))
		s->polls[POLL_SIGNALS].fd = signalfd(-1, &signals, SFD_NONBLOCK | SFD_CLOEXEC);
	if (s->polls[POLL_SIGNALS].fd < 0)
		perror("xbd-csi: signalfd");
	return s->polls[POLL_SIGNALS].fd >= 0;
}

int server_run(const struct settings *settings, pid_t watcher)
{
	static struct server s;
	bool is_ready;

	s.settings = settings;
	s.watcher = watcher;
	for (size_t i = 0; i < COUNT(s.polls); i++)
		s.polls[i] = (struct pollfd){-1, POLLIN};
	is_ready = watch_signals(&s) && open_listener(&s, POLL_ENDPOINT, settings->endpoint) &&
		   open_listener(&s, POLL_REGISTRATION, settings->registration);
	if (is_ready) {
		printf("ready %s\n", settings->endpoint);
		fflush(stdout);
	}
	while (is_ready && run_iteration(&s))
		continue;
	for (unsigned i = POLL_ENDPOINT; i < POLL_CONNECTIONS; i++)
		if (s.polls[i].fd >= 0)
			unix_remove_file(&s.files[i]);
	return is_ready ? EXIT_SUCCESS : EXIT_FAILURE;
}
