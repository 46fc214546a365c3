/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Keeps an old writer fenced when it reconnects. The server's owner stores the records.
 *
 * A process has a record from its first write until it closes its connections in good order.
 * Clients reconnect after errors, so a connection after such a close is a new use of the volume.
 *
 * An address has a record here from its displacement or a refused request, until the client
 * closes that connection. It may also use other hosts, which ask the volume (volume/writers.h).
 */
#include <string.h>

#include "base/guard.h"
#include "base/minmax.h"
#include "serve/frontend/nbd/server_private.h"

static bool is_sibling(const struct nbd_session *other, const struct nbd_session *ss)
{
	return other != ss && other->fd >= 0 && !strcmp(other->identity.name, ss->identity.name);
}

static bool has_refused_sibling(const struct nbd_session *ss)
{
	const struct nbd_server *s = ss->server;

	for (const struct nbd_session *o = s->sessions; o < s->sessions + s->nsessions; o++)
		if (is_sibling(o, ss) && o->is_old_writer)
			return true;
	return false;
}

static void recall_writer(struct nbd_session *ss)
{
	const struct nbd_writer_ops *ops = ss->server->callbacks.writers;

	if (GUARD(RECONNECTED_WRITER, true))
		ops->recall(ss->server->callbacks.ctx, &ss->identity, &ss->channel);
}

void nbd_writer_open(struct nbd_session *ss)
{
	ss->is_old_writer = ss->has_written = false;
	ss->use = NBD_USE_NONE;
	if (ss->server->callbacks.writers)
		nbd_identify(ss->fd, &ss->peer, &ss->identity);
}

void nbd_writer_admit(struct nbd_session *ss)
{
	if (!ss->server->callbacks.writers)
		return;
	/* While the old writer is connected, another connection from its address is not its own. */
	if (ss->identity.is_process || !has_refused_sibling(ss))
		recall_writer(ss);
}

void nbd_server_verify_writers(struct nbd_server *s)
{
	for (struct nbd_session *ss = s->sessions; ss < s->sessions + s->nsessions; ss++)
		if (ss->fd >= 0 && ss->conn.begun && ss->identity.is_process)
			recall_writer(ss);
}

/* The kernel has no structured replies, and the process that connected it has exited. */
uint64_t nbd_server_find_process(const struct nbd_server *s)
{
	for (const struct nbd_session *ss = s->sessions; ss < s->sessions + s->nsessions; ss++)
		if (ss->fd >= 0 && ss->conn.structured && ss->identity.process.pid)
			return ss->identity.process.pid;
	return 0;
}

void nbd_writer_begin(struct nbd_env *env, struct nbd_conn *c)
{
	struct nbd_session *ss = nbd_session_of(c);
	const struct nbd_callbacks *cb = &ss->server->callbacks;

	ss->has_written = true;
	if (ss->identity.is_process)
		cb->writers->remember(cb->ctx, &ss->identity, NBD_WRITER_CURRENT);
}

/* The volume may lack a book, and then knows no machines. */
void nbd_writer_displace(struct nbd_env *env, struct nbd_conn *c)
{
	const struct nbd_session *ss = nbd_session_of(c);
	const struct nbd_callbacks *cb = &ss->server->callbacks;

	if (cb->writers && GUARD(DISPLACED_WRITER, true))
		cb->writers->remember(cb->ctx, &ss->identity, NBD_WRITER_OLD);
}

void nbd_writer_refuse(struct nbd_session *ss)
{
	const struct nbd_callbacks *cb = &ss->server->callbacks;

	if (ss->is_old_writer || !ss->channel.wrote || !ss->conn.has_failed ||
	    ss->conn.state >= NBD_CLOSING)
		return;
	/* A client that has abandoned this connection may be the current writer on another. */
	if (!ss->identity.is_process && !nbd_session_is_in_use(ss))
		return;
	ss->is_old_writer = true;
	nbd_session_log_refusal(
		ss, "another host or client may have written to the volume; restart "
		    "this client, and any proxy that it uses; see \"Old NBD writers\" in xbd(7)");
	if (cb->writers && GUARD(REFUSED_WRITER, true))
		cb->writers->remember(cb->ctx, &ss->identity, NBD_WRITER_OLD);
}

static enum nbd_use judge_use(const struct nbd_conn *c)
{
	if (!c->begun)
		return NBD_USE_NONE;
	return GUARD(INTERRUPTED_WRITER, c->has_failed || !c->has_left) ? NBD_USE_INTERRUPTED
									: NBD_USE_COMPLETE;
}

/* The last connection of a client decides for all. One in its handshake may have come later. */
static enum nbd_use end_use(struct nbd_session *ss)
{
	enum nbd_use own = judge_use(&ss->conn), use = own > ss->use ? own : ss->use;
	struct nbd_server *s = ss->server;
	bool is_last = true;

	for (struct nbd_session *o = s->sessions; o < s->sessions + s->nsessions; o++) {
		if (!is_sibling(o, ss) || o->conn.state < NBD_COMMAND)
			continue;
		o->use = use > o->use ? use : o->use;
		o->has_written |= ss->has_written;
		o->channel.judged_in = max_u64(o->channel.judged_in, ss->channel.judged_in);
		is_last = false;
	}
	return is_last ? use : NBD_USE_NONE;
}

void nbd_writer_close(struct nbd_session *ss)
{
	const struct nbd_callbacks *cb = &ss->server->callbacks;
	bool has_given_up = ss->is_old_writer && ss->conn.has_left && !has_refused_sibling(ss);
	enum nbd_use use;

	if (!cb->writers)
		return;
	use = end_use(ss);
	if (ss->identity.is_process ? use == NBD_USE_COMPLETE
				    : has_given_up || (use == NBD_USE_COMPLETE && ss->has_written &&
						       ss->channel.fenced))
		cb->writers->remember(cb->ctx, &ss->identity, NBD_WRITER_NEW);
	if (!blk_has_machine(&ss->channel) || !cb->writers->depart)
		return;
	if (has_given_up)
		cb->writers->depart(cb->ctx, &ss->identity, &ss->channel, BLK_GAVE_UP);
	else if (use == NBD_USE_COMPLETE)
		cb->writers->depart(cb->ctx, &ss->identity, &ss->channel,
				    ss->has_written ? BLK_FINISHED : BLK_HAS_READ);
}
