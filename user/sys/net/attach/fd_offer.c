/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/attach/fd_offer.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/un.h>
#include <unistd.h>

#include "sys/io/clock.h"
#include "sys/io/clofork.h"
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
	pthread_t thread;
};

static bool is_trusted(int connection)
{
	struct ucred peer;
	socklen_t len = sizeof(peer);

	return !getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &peer, &len) &&
	       peer.uid == geteuid() && rights_are_held_by(peer.pid, RIGHTS_BPF);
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
		bool trusted = fd >= 0 && is_trusted(fd);

		for (unsigned i = 0; trusted && i < OFFER_FDS; i++)
			(void)unix_send(fd, "", 1, o->fds[i]);
		clofork_close(fd);
		if (!trusted) /* other users must not be able to keep this thread busy */
			clock_sleep_ms(BACKOFF_MS);
	}
	return NULL;
}

static int start_thread(struct fd_offer *o)
{
	sigset_t all, before;
	pthread_attr_t attr;
	int err;

	sigfillset(&all);
	pthread_attr_init(&attr);
	pthread_attr_setstacksize(&attr, STACK_BYTES);
	pthread_sigmask(SIG_SETMASK, &all, &before); /* the loop gets the signals */
	err = pthread_create(&o->thread, &attr, serve, o);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	pthread_attr_destroy(&attr);
	return -err;
}

struct fd_offer *fd_offer_open(const char *topic, const int fds[OFFER_FDS])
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
	memcpy(o->fds, fds, sizeof(o->fds));
	o->listener = open_socket();
	if (o->listener >= 0 && !bind(o->listener, (struct sockaddr *)&sa, address_len(&sa)) &&
	    !listen(o->listener, SOMAXCONN) && !start_thread(o))
		return o;
	clofork_close(o->listener);
	free(o);
	return NULL;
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

/* A descriptor or negative errno. */
static int receive_fd(int connection)
{
	struct pollfd p = {.fd = connection, .events = POLLIN};
	union unix_control control;
	struct msghdr m = {.msg_control = &control, .msg_controllen = sizeof(control)};
	int fd;

	if (poll(&p, 1, REPLY_MS) <= 0)
		return -ETIMEDOUT;
	if (recvmsg(connection, &m, MSG_CMSG_CLOEXEC) < 0 || !unix_take_fds(&m, &fd, 1))
		return -ECONNRESET;
	return fd;
}

static int fetch(const struct sockaddr_un *sa, int fds[OFFER_FDS])
{
	int fd = open_socket(), err = 0;
	unsigned n = 0;

	if (fd < 0 || connect(fd, (const struct sockaddr *)sa, address_len(sa)) || !is_trusted(fd))
		err = -ECONNREFUSED;
	while (!err && n < OFFER_FDS) {
		fds[n] = receive_fd(fd);
		if (fds[n] < 0)
			err = fds[n];
		else
			n++;
	}
	while (err && n)
		close(fds[--n]);
	clofork_close(fd);
	return err;
}

bool fd_offer_find(const char *topic, fd_offer_fn *take, void *ctx)
{
	FILE *sockets = fopen("/proc/thread-self/net/unix", "re");
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	char line[256], prefix[sizeof(sa.sun_path)];
	unsigned timeouts = 0;
	bool found = false;

	if (!sockets)
		return false;
	snprintf(prefix, sizeof(prefix), PREFIX, topic);
	while (!found && timeouts < TIMEOUTS_MAX && fgets(line, sizeof(line), sockets)) {
		int fds[OFFER_FDS], err;

		/* The fourth column has the flag of a listening socket. */
		if (sscanf(line, "%*s %*s %*s 00010000 %*s %*s %*s @%106s", sa.sun_path + 1) != 1 ||
		    strncmp(sa.sun_path + 1, prefix, strlen(prefix)) != 0)
			continue;
		err = fetch(&sa, fds);
		timeouts += err == -ETIMEDOUT;
		found = !err && take(ctx, fds);
	}
	fclose(sockets);
	return found;
}
