/* SPDX-License-Identifier: BSD-2-Clause */
/* A session whose bytes pass through TLS, between the socket and the state machine. */
#include <errno.h>
#include <sys/socket.h>

#include "base/assert.h"
#include "serve/frontend/nbd/server_private.h"

/* Pieces of output that are encrypted at once. */
#define OUT_IOV 64u

void nbd_tls_session_start(struct nbd_session *ss)
{
	struct nbd_server *s = ss->server;
	size_t at = (size_t)(ss - s->sessions) * NBD_TLS_BYTES;

	XBD_ASSERT(s->tls_buffers && !ss->receiving && !ss->sending);
	if (!ss->admission.uses_tls && !nbd_server_renew_credentials(s, &ss->ticket)) {
		nbd_server_retry_later(s);
		return;
	}
	ss->tls.in = s->tls_buffers + at;
	ss->tls.out = ss->tls.in + NBD_TLS_IN_BYTES;
	if (ss->admission.uses_tls ? nbd_tls_start_with_key(&ss->tls, ss->admission.key)
				   : nbd_tls_start(&ss->tls, s->credentials)) {
		nbd_session_log_refusal(ss, "out of memory for TLS");
		nbd_conn_kill(&ss->conn);
	}
}

/* True once the client is known and the bytes of NBD can pass. */
static bool advance_handshake(struct nbd_session *ss)
{
	char why[NBD_WHY];

	switch (nbd_tls_handshake(&ss->tls, why)) {
	case NBD_TLS_MORE:
		return false;
	case NBD_TLS_READY:
		ss->server->count.tls++;
		nbd_conn_tls_ready(&ss->conn);
		return true;
	case NBD_TLS_FAILED:
		break;
	}
	ss->server->count.e_tls++;
	nbd_session_log_refusal(ss, why);
	/* Closing at once would reset the connection if the client has sent more: then it would not
	 * read the reason. */
	ss->lingers = !ss->tls.ended;
	nbd_conn_kill(&ss->conn);
	return false;
}

/* From received records to the state machine, as far as it takes them. */
static bool decrypt_input(struct nbd_session *ss)
{
	struct iovec iov[NBD_RECV_IOV];
	bool any = false;
	ssize_t n;

	while (nbd_conn_recv_iov(&ss->conn, iov)) {
		n = nbd_tls_read(&ss->tls, iov[0].iov_base, iov[0].iov_len);
		if (n == 0)
			return any;
		if (n > 0)
			nbd_conn_received(&ss->conn, (size_t)n);
		else if (n == -EPIPE)
			nbd_conn_input_ended(&ss->conn);
		else
			nbd_conn_kill(&ss->conn);
		any = true;
	}
	return any;
}

/* From the state machine to records, as far as there is room. */
static bool encrypt_output(struct nbd_session *ss)
{
	struct iovec iov[OUT_IOV];
	unsigned n = nbd_conn_send_iov(&ss->conn, iov, OUT_IOV);
	size_t taken = n ? nbd_tls_write(&ss->tls, iov, n) : 0;

	if (taken)
		nbd_conn_sent(&ss->conn, taken);
	return taken;
}

bool nbd_tls_session_run(struct nbd_session *ss)
{
	bool moved = true, sent = false;

	if (!ss->conn.secure && (ss->conn.state != NBD_STARTTLS || !advance_handshake(ss)))
		return false;
	while (moved && ss->conn.state != NBD_DEAD) {
		moved = decrypt_input(ss);
		if (ss->conn.state != NBD_DEAD && encrypt_output(ss))
			moved = sent = true;
	}
	/* Buffers have come back: the session decides whether the state machine goes on. */
	return sent && ss->conn.stalled;
}

bool nbd_tls_session_has_output(const struct nbd_session *ss)
{
	struct iovec iov;

	return ss->tls.ssl && ss->conn.state != NBD_DEAD && nbd_tls_send_iov(&ss->tls, &iov);
}

void nbd_tls_session_trim(struct nbd_session *ss)
{
	struct nbd_tls *t = &ss->tls;
	uint32_t in = t->ssl && t->in_head < t->in_tail ? t->in_tail : 0;
	uint32_t out = t->ssl && t->out_head < t->out_tail ? t->out_tail : 0;

	if (!t->in)
		return;
	blk_discard(ss->server->env.blk, t->in + in, NBD_TLS_IN_BYTES - in);
	blk_discard(ss->server->env.blk, t->out + out, NBD_TLS_OUT_BYTES - out);
}

void nbd_tls_session_end(struct nbd_session *ss)
{
	struct iovec iov;

	if (!ss->tls.ssl || ss->sending)
		return;
	nbd_tls_close(&ss->tls);
	/* A few bytes: if the socket has no room for them, the client does without. */
	if (nbd_tls_send_iov(&ss->tls, &iov))
		(void)send(ss->fd, iov.iov_base, iov.iov_len, MSG_DONTWAIT | MSG_NOSIGNAL);
}
