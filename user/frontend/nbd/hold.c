/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Requests that are held back while another host has the volume. A request that was held may be
 * dangerous when its turn comes: its client may have given up, sent it to the other host and
 * written the same blocks again since. So it runs only if its client is known to wait for it.
 */
#include <errno.h>

#include "base/error.h"
#include "frontend/nbd/server_private.h"

#define SILENT_NS                                                                                  \
	500000000u /* a client that does not answer a probe for that long does not wait            \
		    */

static void append_request(struct nbd_session *ss, struct nbd_io *io)
{
	io->next = NULL;
	*(ss->held ? ss->held_tail : &ss->held) = io;
	ss->held_tail = &io->next;
	ss->nheld++;
}

static void pass_request(struct nbd_session *ss, struct co_req *req)
{
	struct nbd_server *s = ss->server;

	ss->wrote |= req->kind == CO_WRITE || req->kind == CO_TRIM || req->kind == CO_ZERO;
	s->backend.submit(s->backend.ctx, req);
}

void nbd_hold_submit(struct nbd_io *io)
{
	struct nbd_session *ss = nbd_session_of(io->command->conn);

	if (ss->server->holds || ss->outdated || ss->held)
		append_request(ss, io);
	else
		pass_request(ss, &io->req);
}

bool nbd_hold_take_back(struct nbd_env *env, struct nbd_io *io)
{
	struct nbd_server *s = env->owner;
	struct nbd_session *ss = nbd_session_of(io->command->conn);

	if (!s->holds_when_fenced)
		return false;
	s->holds = true;
	io->req.res = 0;
	io->req.step = 0;
	append_request(ss, io);
	nbd_session_schedule(ss);
	return true;
}

/* Over TCP a client that has only ended its side looks like one that has closed. */
static bool has_client_left(const struct nbd_session *ss)
{
	enum nbd_peer peer = nbd_session_peer_state(ss);

	return peer == NBD_PEER_GONE || (peer == NBD_PEER_SENT_ALL && ss->tcp);
}

static void end_request(struct nbd_io *io, int res)
{
	io->req.res = res;
	io->req.done(&io->req);
}

bool nbd_hold_run(struct nbd_session *ss)
{
	struct nbd_server *s = ss->server;
	struct nbd_io *io = ss->held, *next;
	bool passes, ended = false;

	if (!ss->outdated && (s->draining || has_client_left(ss)))
		nbd_conn_kill(&ss->conn);
	if (nbd_session_hears_peer(ss))
		ss->unheard_ns = 0;
	else if (!ss->unheard_ns)
		ss->unheard_ns = loop_now(s->loop);
	passes = !s->holds && !ss->unheard_ns;
	ss->held = NULL;
	ss->nheld = 0;
	for (; io; io = next) {
		next = io->next;
		if (ss->outdated || ss->conn.state == NBD_DEAD) {
			end_request(io, -ESHUTDOWN);
			ended = true;
		} else if (passes) {
			pass_request(ss, &io->req);
		} else if (io->req.kind ==
			   CO_FLUSH) { /* each write was durable when it completed */
			end_request(io, 0);
			ended = true;
		} else {
			append_request(ss, io);
		}
	}
	if (ss->held)
		nbd_server_retry_later(s);
	return ended;
}

void nbd_server_hold(struct nbd_server *s)
{
	s->holds = true;
}

void nbd_server_hold_when_fenced(struct nbd_server *s, bool holds)
{
	s->holds_when_fenced = holds;
}

struct nbd_holding nbd_server_holding(const struct nbd_server *s)
{
	struct nbd_holding h = {0};

	for (unsigned i = 0; i < s->sessions_max; i++) {
		const struct nbd_session *ss = &s->sessions[i];

		if (ss->fd < 0)
			continue;
		h.at_backend += ss->conn.outstanding - ss->nheld;
		if (ss->unheard_ns && loop_now(s->loop) - ss->unheard_ns > SILENT_NS)
			continue;
		h.held += ss->nheld;
		h.writer_waits |= ss->held && ss->wrote && !ss->outdated;
	}
	return h;
}

void nbd_server_note_writers(struct nbd_server *s)
{
	bool any = false;

	for (unsigned i = 0; i < s->sessions_max; i++)
		any |= s->sessions[i].fd >= 0 && s->sessions[i].wrote && !s->sessions[i].outdated;
	for (unsigned i = 0; i < s->sessions_max; i++)
		s->sessions[i].wrote |= any;
}

unsigned nbd_server_fence_writers(struct nbd_server *s)
{
	unsigned n = 0;

	for (unsigned i = 0; i < s->sessions_max; i++) {
		struct nbd_session *ss = &s->sessions[i];

		if (ss->fd < 0 || !ss->wrote || ss->outdated)
			continue;
		ss->outdated = true;
		n++;
	}
	return n;
}

void nbd_server_resume(struct nbd_server *s)
{
	s->holds = false;
	nbd_server_retry_now(s);
}
