/* SPDX-License-Identifier: BSD-2-Clause */
/* Connections are accepted, if their address is allowed. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "serve/frontend/nbd/server_private.h"

/* Is the client's address allowed? If not, the log has been told. */
static bool admit_client(struct nbd_server *s, int fd, struct sockaddr_storage *peer)
{
	socklen_t len = sizeof(*peer);

	memset(peer, 0, sizeof(*peer));
	/* This fails for a client that is gone already: there is no address to check. */
	if (getpeername(fd, (struct sockaddr *)peer, &len))
		return false;
	if (peer->ss_family == AF_UNIX || !s->callbacks.admit ||
	    s->callbacks.admit(s->callbacks.ctx, (const struct sockaddr *)peer))
		return true;
	s->count.e_address++;
	nbd_log_refusal(s, peer, "its address is not allowed");
	return false;
}

void nbd_listener_close(struct nbd_listener *li)
{
	if (li->fd >= 0)
		close(li->fd);
	li->fd = -1;
}

static void open_connection(struct nbd_listener *li, int fd)
{
	struct nbd_server *s = li->server;
	struct sockaddr_storage peer;

	if (s->draining || !admit_client(s, fd, &peer)) {
		close(fd);
		return;
	}
	if (!nbd_session_open(li, fd, &peer)) {
		s->count.refused++;
		nbd_log_refusal(s, &peer, "all connections are in use");
		close(fd);
		return;
	}
	s->count.connections++;
	nbd_server_check_later(s);
}

static void on_accept(struct loop_cb *cb, int res, unsigned flags)
{
	struct nbd_listener *li = container_of(cb, struct nbd_listener, on_accept);

	if (res >= 0)
		open_connection(li, res);
	if (flags & IORING_CQE_F_MORE)
		return;
	li->accepting = false;
	if (li->server->draining) {
		nbd_listener_close(li);
	} else if (res < 0 && res != -ECONNABORTED && res != -EINTR) {
		/* No descriptors or no memory: try again in a while. */
		li->retry = true;
		nbd_server_check_later(li->server);
	} else {
		nbd_listener_start(li);
	}
}

void nbd_listener_start(struct nbd_listener *li)
{
	struct io_uring_sqe *sqe;

	if (li->fd < 0 || li->accepting || li->server->draining)
		return;
	li->on_accept.fn = on_accept;
	sqe = loop_sqe(li->server->loop, &li->on_accept);
	io_uring_prep_multishot_accept(sqe, li->fd, NULL, NULL, SOCK_CLOEXEC);
	li->accepting = true;
	li->retry = false;
}
