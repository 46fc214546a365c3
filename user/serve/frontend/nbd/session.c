/* SPDX-License-Identifier: BSD-2-Clause */
/* One session: receives and sends on its socket, runs the state machine in between, and closes. */
#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "base/probe.h"
#include "serve/frontend/nbd/server_private.h"

/* The kernel copies all of a send at once if it can, while other volumes wait. */
#define SHARED_SEND_BYTES (2 * CO_CHUNK)

/* Callback, connection, whether the data goes on with a request that has begun. */
XBD_PROBE_DEFINE(nbd_received);

/*
 * May commands that waited for buffers still run? A client that lost patience closes the
 * connection, sends them again on another one, and goes on writing: the old commands must not undo
 * that. A client that has only ended its own side still listens, and must get its replies. TCP does
 * not tell the two apart until something is sent: it arrives, or the connection breaks.
 */
static bool may_resume(struct nbd_session *ss)
{
	enum nbd_peer peer = nbd_session_peer_state(ss);
	int unsent = 0;

	if (peer == NBD_PEER_GONE)
		nbd_conn_drain(&ss->conn);
	if (peer != NBD_PEER_SENT_ALL || !ss->tcp || ss->listens)
		return true;
	if (!ss->channel.outstanding && !nbd_conn_has_output(&ss->conn) &&
	    !nbd_tls_session_has_output(ss))
		ss->listens = ioctl(ss->fd, SIOCOUTQ, &unsent) == 0 && unsent == 0;
	if (!ss->listens)
		nbd_server_retry_later(ss->server);
	return ss->listens;
}

static bool is_transient(int res)
{
	return res == -EAGAIN || res == -EINTR || res == -ECANCELED;
}

/* After a timeout the client may still be there, and reconnect. */
static void note_error(struct nbd_session *ss, int res)
{
	if (ss->conn.state >= NBD_CLOSING || (res != -ECONNRESET && res != -EPIPE))
		return;
	ss->conn.has_left = ss->conn.has_failed = true;
}

/* Bytes of a TLS connection. They are decrypted when the session runs. */
static void receive_records(struct nbd_session *ss, int res)
{
	if (res < 0 && !is_transient(res))
		nbd_conn_kill(&ss->conn);
	else if (res >= 0 && !ss->stopping)
		nbd_tls_received(&ss->tls, (size_t)res);
	if (res <= 0 && !is_transient(res))
		ss->lingers = false;
}

static void on_recv(struct loop_cb *cb, int res, unsigned flags)
{
	struct nbd_session *ss = container_of(cb, struct nbd_session, on_recv);

	ss->receiving = false;
	XBD_PROBE(nbd_received, cb, &ss->conn, ss->conn.payload != NULL);
	if (res < 0)
		note_error(ss, res);
	if (ss->tls.ssl)
		receive_records(ss, res);
	else if (res > 0)
		nbd_conn_received(&ss->conn, (size_t)res);
	else if (res == 0)
		nbd_conn_input_ended(&ss->conn);
	else if (!is_transient(res))
		nbd_conn_kill(&ss->conn);
	nbd_session_schedule(ss);
	loop_task_wake(ss->server->task);
}

/* Then a send that has completed needs no run of the volume. */
static bool awaits_only_client(const struct nbd_session *ss)
{
	return ss->receiving && ss->conn.state == NBD_COMMAND && !ss->tls.ssl &&
	       !list_is_linked(&ss->ready_link) && !nbd_conn_has_output(&ss->conn) &&
	       !ss->conn.status.command && !blk_has_work(ss->server->env.blk);
}

static void on_send(struct loop_cb *cb, int res, unsigned flags)
{
	struct nbd_session *ss = container_of(cb, struct nbd_session, on_send);

	ss->sending = false;
	if (res < 0)
		note_error(ss, res);
	if (res > 0 && ss->tls.ssl)
		nbd_tls_sent(&ss->tls, (size_t)res);
	else if (res > 0)
		nbd_conn_sent(&ss->conn, (size_t)res);
	else if (!is_transient(res))
		nbd_conn_kill(&ss->conn);
	if (awaits_only_client(ss))
		return;
	nbd_session_schedule(ss);
	loop_task_wake(ss->server->task);
}

/* Where the next bytes go: returns how many pieces of ss->recv_iov were set. */
static unsigned set_recv_iov(struct nbd_session *ss)
{
	if (ss->tls.ssl)
		return ss->conn.state < NBD_CLOSING && nbd_tls_recv_iov(&ss->tls, ss->recv_iov);
	return nbd_conn_recv_iov(&ss->conn, ss->recv_iov);
}

static unsigned limit_iov(struct iovec *iov, unsigned n, size_t bytes)
{
	unsigned i;

	for (i = 0; i < n && bytes; i++) {
		iov[i].iov_len = min_u64(iov[i].iov_len, bytes);
		bytes -= iov[i].iov_len;
	}
	return i;
}

static unsigned set_send_iov(struct nbd_session *ss)
{
	unsigned n;

	if (ss->tls.ssl)
		return nbd_tls_send_iov(&ss->tls, ss->send_iov);
	n = nbd_conn_send_iov(&ss->conn, ss->send_iov, NBD_SEND_IOV);
	if (n > 2 && blk_takes_turns(ss->server->env.blk))
		return limit_iov(ss->send_iov, n, SHARED_SEND_BYTES);
	return n;
}

static void start_recv(struct nbd_session *ss)
{
	unsigned n = ss->receiving ? 0 : set_recv_iov(ss);
	struct io_uring_sqe *sqe;

	if (n == 0)
		return;
	sqe = loop_sqe(ss->server->loop, &ss->on_recv);
	if (n == 1) {
		io_uring_prep_recv(sqe, ss->fd, ss->recv_iov[0].iov_base, ss->recv_iov[0].iov_len,
				   0);
	} else {
		ss->recv_msg.msg_iov = ss->recv_iov;
		ss->recv_msg.msg_iovlen = n;
		io_uring_prep_recvmsg(sqe, ss->fd, &ss->recv_msg, 0);
	}
	ss->receiving = true;
	ss->server->count.recvs++;
}

static void start_send(struct nbd_session *ss)
{
	unsigned n = ss->sending ? 0 : set_send_iov(ss);
	struct io_uring_sqe *sqe;

	if (n == 0)
		return;
	sqe = loop_sqe(ss->server->loop, &ss->on_send);
	ss->send_msg.msg_iov = ss->send_iov;
	ss->send_msg.msg_iovlen = n;
	/* The kernel goes on until all is sent: one completion for the batch. */
	io_uring_prep_sendmsg(sqe, ss->fd, &ss->send_msg, MSG_NOSIGNAL | MSG_WAITALL);
	ss->sending = true;
	ss->sent_ns = loop_now(ss->server->loop);
	ss->server->count.sends++;
}

/* Receive and throw away until the client has ended its side. */
static void discard_input(struct nbd_session *ss)
{
	struct io_uring_sqe *sqe;

	if (ss->receiving)
		return;
	sqe = loop_sqe(ss->server->loop, &ss->on_recv);
	io_uring_prep_recv(sqe, ss->fd, ss->tls.in, NBD_TLS_IN_BYTES, 0);
	ss->receiving = true;
}

static void trim_memory(struct nbd_session *ss)
{
	XBD_ASSERT(!ss->receiving);
	ss->must_trim = false;
	nbd_conn_trim(&ss->conn);
	nbd_tls_session_trim(ss);
}

/* The kernel may fill a receive buffer at any time, so the receive is cancelled first. */
void nbd_session_trim(struct nbd_env *env, struct nbd_conn *c)
{
	struct nbd_session *ss = nbd_session_of(c);

	if (!ss->receiving || ss->must_trim)
		return;
	ss->must_trim = true;
	io_uring_prep_cancel(loop_sqe(ss->server->loop, NULL), &ss->on_recv, 0);
}

static void close_session(struct nbd_session *ss)
{
	struct nbd_server *s = ss->server;

	if (!ss->stopping && !ss->is_parked) {
		nbd_tls_session_end(ss);
		/* Makes the I/O that is under way complete; what was sent is still delivered. */
		(void)shutdown(ss->fd, ss->lingers ? SHUT_WR : SHUT_RDWR);
		ss->stopping = true;
	}
	if (ss->lingers)
		discard_input(ss);
	if (ss->receiving || ss->sending)
		return;
	if (!nbd_conn_clear(&ss->conn))
		return;
	if (!ss->is_parked)
		nbd_writer_close(ss);
	nbd_tls_free(&ss->tls);
	trim_memory(ss);
	close(ss->fd);
	ss->fd = -1;
	ss->next_free = s->free;
	s->free = ss;
	s->open--;
	s->open_tcp -= ss->tcp;
	if (ss->is_evicted)
		nbd_server_check_soon(s);
}

void nbd_session_kill(struct nbd_session *ss)
{
	nbd_conn_kill(&ss->conn);
	if (!ss->lingers)
		return;
	ss->lingers = false;
	(void)shutdown(ss->fd, SHUT_RDWR);
	nbd_session_schedule(ss);
}

void nbd_session_run(struct nbd_session *ss)
{
	bool more = false;

	if (ss->fd < 0)
		return;
	ss->running = true;
	if (!ss->conn.stalled || may_resume(ss))
		nbd_conn_run(&ss->conn);
	if (ss->channel.fenced)
		nbd_writer_refuse(ss);
	if (nbd_conn_wants_tls(&ss->conn) && !ss->tls.ssl)
		nbd_tls_session_start(ss);
	if (ss->tls.ssl && !ss->stopping)
		more = nbd_tls_session_run(ss);
	if (ss->server->retry && ss->conn.state >= NBD_CLOSING)
		nbd_server_retry_now(ss->server);
	if (ss->stopping || (nbd_conn_is_finished(&ss->conn) && !nbd_tls_session_has_output(ss))) {
		close_session(ss);
	} else {
		if (ss->must_trim && !ss->receiving)
			trim_memory(ss);
		start_send(ss);
		if (ss->server->env.is_paused && nbd_conn_is_at_boundary(&ss->conn))
			nbd_session_trim(&ss->server->env, &ss->conn); /* cancels the receive */
		else
			start_recv(ss);
	}
	if (ss->fd >= 0 && (ss->lingers || ss->conn.state == NBD_CLOSING))
		nbd_server_check_later(ss->server);
	ss->running = false;
	if (more)
		nbd_session_schedule(ss);
}

/* Small replies leave at once. The connection of a client whose machine has died ends after two
 * minutes. */
static void set_tcp_options(int fd)
{
	static const struct {
		int level, name, value;
	} options[] = {
		{IPPROTO_TCP, TCP_NODELAY, 1},
		{SOL_SOCKET, SO_KEEPALIVE, 1},
		{IPPROTO_TCP, TCP_KEEPIDLE, NBD_KEEPALIVE_S},
		{IPPROTO_TCP, TCP_KEEPINTVL, 10},
		{IPPROTO_TCP, TCP_KEEPCNT, 6},
	};

	for (unsigned i = 0; i < sizeof(options) / sizeof(options[0]); i++)
		(void)setsockopt(fd, options[i].level, options[i].name, &options[i].value,
				 sizeof(options[i].value));
}

/* The default takes a fifth of a large read, and the export then sleeps until the client has read
 * that. Without CAP_NET_ADMIN, net.core.wmem_max limits the size. */
static void enlarge_send_buffer(int fd)
{
	const int bytes = 1 << 20;

	if (setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &bytes, sizeof(bytes)))
		(void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof(bytes));
}

struct nbd_session *nbd_session_open(struct nbd_listener *li, int fd,
				     const struct sockaddr_storage *peer,
				     const struct admission *admission)
{
	struct nbd_server *s = li->server;
	struct nbd_session *ss = s->free ?: &s->sessions[s->nsessions++];

	XBD_ASSERT(s->nsessions <= s->sessions_max);
	s->free = ss->next_free;
	s->open++;
	ss->server = s;
	ss->fd = fd;
	ss->stopping = ss->listens = ss->refused = ss->lingers = ss->is_evicted = false;
	ss->is_parked = false;
	ss->ticket = (struct nbd_ticket){0};
	ss->peer = *peer;
	ss->admission = admission ? *admission : (struct admission){0};
	ss->opened_ns = loop_now(s->loop);
	ss->number = s->count.connections;
	ss->on_recv.fn = on_recv;
	ss->on_send.fn = on_send;
	ss->tcp = peer->ss_family != AF_UNIX;
	s->open_tcp += ss->tcp;
	if (ss->tcp)
		set_tcp_options(fd);
	else
		enlarge_send_buffer(fd);
	XBD_ASSERT(!ss->receiving && !ss->sending);
	nbd_conn_init(&ss->conn, &s->env, &ss->channel);
	ss->conn.tls = li->tls;
	if (ss->tcp)
		nbd_session_set_remote(ss);
	nbd_writer_open(ss);
	nbd_session_schedule(ss);
	return ss;
}
