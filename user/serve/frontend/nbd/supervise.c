/* SPDX-License-Identifier: BSD-2-Clause */
/* Rules that concern several sessions, or their time: in which order the connections of a client
 * may begin, and how long a client may take. */
#include "serve/frontend/nbd/server_private.h"

#define DRAIN_NS 5000000000u  /* for clients that do not read their replies */
#define CLOSE_NS 30000000000u /* the same, once they have ended their side */

/*
 * A client that lost patience with an old connection closes it, sends its commands again on a new
 * one, and goes on writing. Commands of the old one that are still waiting here would then undo
 * newer writes. So before the first command of a connection runs, connections whose client has gone
 * are drained, and those whose client has only ended its side come first. Of two that could wait
 * for each other the older one does not wait.
 */
bool nbd_session_may_begin(struct nbd_env *env, struct nbd_conn *c)
{
	struct nbd_server *s = env->owner;
	struct nbd_session *self = nbd_session_of(c);
	bool may = true;

	for (unsigned i = 0; s->open > 1 && i < s->nsessions; i++) {
		struct nbd_session *ss = &s->sessions[i];
		enum nbd_peer peer;

		if (ss->fd < 0 || ss == self || ss->conn.state >= NBD_CLOSING)
			continue;
		peer = nbd_session_peer_state(ss);
		if (peer == NBD_PEER_GONE)
			nbd_conn_drain(&ss->conn);
		else if (peer == NBD_PEER_SENT_ALL)
			may &= !ss->conn.begun && ss->number > self->number &&
			       nbd_session_peer_state(self) != NBD_PEER_SENDS;
	}
	if (may)
		nbd_writer_admit(self);
	else
		nbd_server_retry_later(s);
	return may;
}

/* Has the client taken too long with the handshake or its last replies? *again = it may yet. */
static bool is_too_slow(const struct nbd_server *s, const struct nbd_session *ss, uint64_t now,
			bool *again)
{
	bool unread = nbd_conn_has_output(&ss->conn) || nbd_tls_session_has_output(ss);
	uint64_t sending_ns = ss->sending ? now - ss->sent_ns : 0;

	if (s->draining && now - s->drain_began_ns >= DRAIN_NS && unread)
		return true;
	/* Others wait until it has its replies, which it does not take. */
	if (s->retry && sending_ns >= DRAIN_NS && nbd_session_peer_state(ss) == NBD_PEER_SENT_ALL)
		return true;
	if (ss->conn.state == NBD_CLOSING) {
		*again = true;
		return sending_ns >= CLOSE_NS;
	}
	if (ss->conn.state >= NBD_COMMAND && !ss->lingers)
		return false;
	*again = true;
	return now - ss->opened_ns >= s->handshake_ns;
}

/* The check timer: accept again after a failure, end sessions that take too long. */
void nbd_server_check(struct loop_timer *t)
{
	struct nbd_server *s = container_of(t, struct nbd_server, check_timer);
	uint64_t now = loop_now(s->loop);
	bool again = s->draining && s->open;

	if (s->local.retry)
		nbd_listener_start(&s->local);
	if (s->tcp.retry)
		nbd_listener_start(&s->tcp);
	for (unsigned i = 0; i < s->nsessions; i++) {
		struct nbd_session *ss = &s->sessions[i];

		if (ss->fd < 0 || !is_too_slow(s, ss, now, &again))
			continue;
		if (ss->conn.state < NBD_COMMAND) {
			s->count.e_handshake_timeout++;
			nbd_session_log_refusal(ss, "it did not finish the handshake in time");
		}
		nbd_session_kill(ss);
	}
	if (s->retry)
		nbd_server_retry_now(s);
	if (again)
		nbd_server_check_later(s);
	loop_task_wake(s->task);
}
