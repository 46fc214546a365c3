/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/attach/fd_offer.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/un.h>
#include <unistd.h>

#include "sys/io/clock.h"
#include "sys/io/clofork.h"
#include "sys/io/thread.h"
#include "sys/io/unix.h"
#include "sys/net/attach/rights.h"

#define PREFIX	     "xbd/%s/" /* with the topic */
#define STACK_BYTES  (256u << 10)
#define REPLY_MS     250
#define TIMEOUTS_MAX 4u
#define BACKOFF_MS   10u

struct fd_offer {
	int listener;
	int fds[OFFER_FDS];
	fd_serve_fn *serve; /* NULL = it sends `fds` */
	void *ctx;
	pthread_t thread;
};

enum trust { SAME_USER, ANY_USER, ROOT };

static bool is_trusted(int connection, enum trust trust)
{
	struct ucred peer;
	socklen_t len = sizeof(peer);

	if (getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &peer, &len))
		return false;
	if (trust == ROOT) /* a sandbox may hide its process */
		return peer.uid == 0;
	return (trust == ANY_USER || peer.uid == geteuid()) &&
	       rights_are_held_by(peer.pid, RIGHTS_BPF);
}

static int open_socket(void)
{
	return clofork_set(socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
}

static socklen_t address_len(const struct sockaddr_un *sa)
{
	return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + strlen(sa->sun_path + 1));
}

static void *serve(void *arg)
{
	const struct fd_offer *o = arg;
	struct pollfd p = {.fd = o->listener, .events = POLLIN};

	while (poll(&p, 1, -1) < 0 || p.revents == POLLIN) {
		int fd = clofork_set(accept4(o->listener, NULL, NULL, SOCK_CLOEXEC));
		bool trusted = fd >= 0 && is_trusted(fd, o->serve ? ANY_USER : SAME_USER);

		if (trusted && o->serve)
			o->serve(o->ctx, fd);
		for (unsigned i = 0; trusted && !o->serve && i < OFFER_FDS; i++)
			(void)unix_send(fd, "", 1, o->fds[i]);
		clofork_close(fd);
		if (fd < 0) /* not after a stranger: clients may be queued behind many of them */
			clock_sleep_ms(BACKOFF_MS);
	}
	return NULL;
}

static struct fd_offer *open_offer(const char *topic, const struct fd_offer *content)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	unsigned long long suffix;
	struct fd_offer *o;

	if (getrandom(&suffix, sizeof(suffix), 0) < 0)
		return NULL;
	snprintf(sa.sun_path + 1, sizeof(sa.sun_path) - 1, PREFIX "%llx", topic, suffix);
	o = malloc(sizeof(*o));
	if (!o)
		return NULL;
	*o = *content;
	o->listener = open_socket();
	if (o->listener >= 0 && !bind(o->listener, (struct sockaddr *)&sa, address_len(&sa)) &&
	    !listen(o->listener, SOMAXCONN) && !thread_start(&o->thread, serve, o, STACK_BYTES))
		return o;
	clofork_close(o->listener);
	free(o);
	return NULL;
}

struct fd_offer *fd_offer_open(const char *topic, const int fds[OFFER_FDS])
{
	struct fd_offer content = {0};

	memcpy(content.fds, fds, sizeof(content.fds));
	return open_offer(topic, &content);
}

struct fd_offer *fd_service_open(const char *topic, fd_serve_fn *fn, void *ctx)
{
	return open_offer(topic, &(struct fd_offer){.serve = fn, .ctx = ctx});
}

void fd_offer_close(struct fd_offer *o)
{
	if (!o)
		return;
	shutdown(o->listener, SHUT_RDWR); /* the thread sees POLLHUP */
	pthread_join(o->thread, NULL);
	clofork_close(o->listener);
	free(o);
}

int fd_offer_receive(int connection, void *data, size_t size, int *fd)
{
	struct pollfd p = {.fd = connection, .events = POLLIN};
	struct iovec iov = {.iov_base = data, .iov_len = size};
	union unix_control control;
	struct msghdr m = {.msg_iov = &iov,
			   .msg_iovlen = 1,
			   .msg_control = &control,
			   .msg_controllen = sizeof(control)};
	ssize_t len;

	*fd = -1;
	if (poll(&p, 1, REPLY_MS) <= 0)
		return -ETIMEDOUT;
	len = recvmsg(connection, &m, MSG_CMSG_CLOEXEC);
	if (len >= 0)
		(void)unix_take_fds(&m, fd, 1);
	if (len == (ssize_t)size)
		return 0;
	if (*fd >= 0)
		close(*fd);
	*fd = -1;
	return -ECONNRESET;
}

static FILE *list_sockets(void)
{
	return fopen("/proc/thread-self/net/unix", "re");
}

/* A connection to the next trusted offer in the list, or -ENOENT. */
static int connect_next(FILE *sockets, const char *topic, enum trust trust)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	char line[256], prefix[sizeof(sa.sun_path)];

	snprintf(prefix, sizeof(prefix), PREFIX, topic);
	while (fgets(line, sizeof(line), sockets)) {
		int fd;

		/* The fourth column has the flag of a listening socket. */
		if (sscanf(line, "%*s %*s %*s 00010000 %*s %*s %*s @%106s", sa.sun_path + 1) != 1 ||
		    strncmp(sa.sun_path + 1, prefix, strlen(prefix)) != 0)
			continue;
		fd = open_socket();
		if (fd >= 0 && !connect(fd, (const struct sockaddr *)&sa, address_len(&sa)) &&
		    is_trusted(fd, trust))
			return fd;
		clofork_close(fd);
	}
	return -ENOENT;
}

static int fetch(int connection, int fds[OFFER_FDS])
{
	unsigned n = 0;
	int err = 0;
	char byte;

	while (!err && n < OFFER_FDS) {
		err = fd_offer_receive(connection, &byte, 1, &fds[n]);
		if (!err && fds[n] < 0)
			err = -ECONNRESET;
		n += !err;
	}
	while (err && n)
		close(fds[--n]);
	return err;
}

bool fd_offer_find(const char *topic, fd_offer_fn *take, void *ctx)
{
	FILE *sockets = list_sockets();
	unsigned timeouts = 0;
	bool found = false;
	int connection;

	if (!sockets)
		return false;
	while (!found && timeouts < TIMEOUTS_MAX &&
	       (connection = connect_next(sockets, topic, SAME_USER)) >= 0) {
		int fds[OFFER_FDS], err = fetch(connection, fds);

		clofork_close(connection);
		timeouts += err == -ETIMEDOUT;
		found = !err && take(ctx, fds);
	}
	fclose(sockets);
	return found;
}

int fd_service_connect(const char *topic)
{
	FILE *sockets = list_sockets();
	int connection;

	if (!sockets)
		return -ENOENT;
	connection = connect_next(sockets, topic, ROOT);
	fclose(sockets);
	return connection;
}
