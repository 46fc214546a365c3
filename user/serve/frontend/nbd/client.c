/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/frontend/nbd/client.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/error.h"
#include "serve/frontend/nbd/wire.h"

#define PATIENCE_SECONDS 10

/* How long a call on the socket may take; 0 = for ever, which the kernel's client needs. */
static int set_patience(int fd, int seconds)
{
	struct timeval t = {.tv_sec = seconds};

	if (setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &t, sizeof(t)) ||
	    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &t, sizeof(t)))
		return -errno;
	return 0;
}

static int receive(int fd, void *to, size_t bytes)
{
	ssize_t n = recv(fd, to, bytes, MSG_WAITALL);

	if (n < 0)
		return errno == EAGAIN ? -ETIMEDOUT : -errno;
	return (size_t)n == bytes ? 0 : -ECONNRESET;
}

static int transmit(int fd, const void *from, size_t bytes)
{
	ssize_t n = send(fd, from, bytes, MSG_NOSIGNAL);

	if (n < 0)
		return errno == EAGAIN ? -ETIMEDOUT : -errno;
	return (size_t)n == bytes ? 0 : -ECONNRESET;
}

/* The oldest way to choose an export: the kernel's client needs nothing that the newer ones add. */
static int choose(int fd, const char *name, struct nbd_offer *offer, char *why)
{
	uint8_t hello[NBD_GREETING_BYTES], ask[4 + NBD_OPT_BYTES], answer[10], *p = ask;
	uint32_t len = (uint32_t)strlen(name);
	int err = receive(fd, hello, sizeof(hello));

	if (!err && (nbd_get64(hello) != NBD_MAGIC || nbd_get64(hello + 8) != NBD_OPT_MAGIC ||
		     !(nbd_get16(hello + 16) & NBD_NO_ZEROES))) {
		snprintf(why, NBD_CLIENT_WHY,
			 "the process on that socket is not an xbd NBD server");
		return -EPROTO;
	}
	p = nbd_put32(p, NBD_FIXED_NEWSTYLE | NBD_NO_ZEROES);
	p = nbd_put64(p, NBD_OPT_MAGIC);
	p = nbd_put32(p, NBD_OPT_EXPORT_NAME);
	nbd_put32(p, len);
	if (!err)
		err = transmit(fd, ask, sizeof(ask));
	if (!err)
		err = transmit(fd, name, len);
	if (!err)
		err = receive(fd, answer, sizeof(answer));
	if (err)
		return text_why(why, NBD_CLIENT_WHY, err,
				"the NBD server does not offer \"%s\": %s", name, strerror(-err));
	offer->size = nbd_get64(answer);
	offer->flags = nbd_get16(answer + 8);
	return 0;
}

int nbd_client_dial(const char *path, const char *name, struct nbd_offer *offer, char *why)
{
	struct sockaddr_un to = {.sun_family = AF_UNIX};
	int fd, err;

	if (snprintf(to.sun_path, sizeof(to.sun_path), "%s", path) >= (int)sizeof(to.sun_path))
		return text_why(why, NBD_CLIENT_WHY, -ENAMETOOLONG,
				"the path of the socket is too long");
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	err = fd < 0 ? -errno : set_patience(fd, PATIENCE_SECONDS);
	if (!err && connect(fd, (struct sockaddr *)&to, sizeof(to)))
		err = -errno;
	if (err)
		snprintf(why, NBD_CLIENT_WHY, "cannot connect to %.120s: %s", path, strerror(-err));
	else
		err = choose(fd, name, offer, why);
	if (!err) {
		err = set_patience(fd, 0);
		if (err)
			snprintf(why, NBD_CLIENT_WHY, "socket: %s", strerror(-err));
	}
	if (!err)
		return fd;
	if (fd >= 0)
		close(fd);
	return err;
}
