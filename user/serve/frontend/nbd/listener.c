/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Connections are accepted, if their address is allowed. The listener takes one per iteration of
 * the loop, so that a flood neither delays requests nor outruns a client's handshake.
 */
#include <errno.h>
#include <netinet/in.h>
#include <string.h>
#include <unistd.h>

#include "base/crowd.h"
#include "base/guard.h"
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
	if (li->waiting_fd >= 0)
		close(li->waiting_fd);
	li->fd = li->waiting_fd = -1;
}

static bool has_room(const struct nbd_server *s, bool is_tcp)
{
	if (s->open < s->conns_max)
		return true;
	return !is_tcp && s->open < s->sessions_max &&
	       GUARD(ROOM_FOR_UNIX, s->open - s->open_tcp < NBD_UNIX_RESERVE);
}

/* A TCP connection never displaces one that has passed TLS or the mode of the Unix socket. */
static struct nbd_session *find_victim(struct nbd_server *s, bool is_tcp)
{
	struct crowd crowd = {0};

	for (struct nbd_session *ss = s->sessions; ss < s->sessions + s->nsessions; ss++) {
		const struct sockaddr_in6 *six = (const struct sockaddr_in6 *)&ss->peer;
		const struct sockaddr_in *four = (const struct sockaddr_in *)&ss->peer;

		if (ss->fd < 0 || ss->is_evicted || GUARD(CLIENT_STAYS, !ss->channel.is_pending) ||
		    (is_tcp && (!ss->tcp || ss->conn.secure)))
			continue;
		if (ss->peer.ss_family == AF_INET6)
			crowd_add(&crowd, ss, &six->sin6_addr, sizeof(six->sin6_addr), ss->number);
		else
			crowd_add(&crowd, ss, &four->sin_addr, ss->tcp ? sizeof(four->sin_addr) : 0,
				  ss->number);
	}
	return crowd.victim;
}

static bool evict_handshake(struct nbd_server *s, bool is_tcp)
{
	struct nbd_session *ss = find_victim(s, is_tcp);

	if (!ss)
		return false;
	s->count.e_handshake_evicted++;
	nbd_session_log_refusal(
		ss, "it had not finished the handshake, and all connections are in use");
	ss->is_evicted = true;
	nbd_session_kill(ss);
	nbd_session_schedule(ss);
	return true;
}

static void open_connection(struct nbd_listener *li, int fd)
{
	struct nbd_server *s = li->server;
	bool is_tcp = li == &s->tcp;
	struct sockaddr_storage peer;

	if (s->draining || !admit_client(s, fd, &peer)) {
		close(fd);
	} else if (has_room(s, is_tcp)) {
		nbd_session_open(li, fd, &peer, NULL);
		s->count.connections++;
		nbd_server_check_later(s);
	} else if (li->waiting_fd < 0 && GUARD(HANDSHAKE_YIELDS, evict_handshake(s, is_tcp))) {
		li->waiting_fd = fd;
		li->retry = true;
	} else {
		s->count.refused++;
		nbd_log_refusal(s, &peer, "all connections are in use");
		close(fd);
	}
}

void nbd_server_take(struct nbd_server *s, int fd)
{
	open_connection(&s->local, fd);
}

static void on_accept(struct loop_cb *cb, int res, unsigned flags)
{
	struct nbd_listener *li = container_of(cb, struct nbd_listener, on_accept);

	if (res >= 0)
		open_connection(li, res);
	li->accepting = false;
	loop_task_wake(li->server->task);
	if (li->server->draining) {
		nbd_listener_close(li);
	} else if (res < 0 && res != -ECONNABORTED && res != -EINTR) {
		/* No descriptors or no memory: try again in a while. */
		li->retry = true;
		nbd_server_check_later(li->server);
	} else if (li->waiting_fd < 0) {
		nbd_listener_start(li);
	}
}

void nbd_listener_start(struct nbd_listener *li)
{
	int waiting = li->waiting_fd;
	struct io_uring_sqe *sqe;

	if (li->accepting || li->server->draining)
		return;
	li->waiting_fd = -1;
	li->retry = false;
	if (waiting >= 0)
		open_connection(li, waiting);
	if (li->fd < 0 || li->waiting_fd >= 0)
		return;
	li->on_accept.fn = on_accept;
	sqe = loop_sqe(li->server->loop, &li->on_accept);
	io_uring_prep_accept(sqe, li->fd, NULL, NULL, SOCK_CLOEXEC);
	li->accepting = true;
}
