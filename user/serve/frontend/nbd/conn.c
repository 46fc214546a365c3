/* SPDX-License-Identifier: BSD-2-Clause */
/* The state machine from outside: received bytes go through the steps of the parser. */
#include "serve/frontend/nbd/conn.h"

#include "base/minmax.h"
#include "serve/frontend/nbd/conn_private.h"

/* Beside a large payload only so much is read ahead: what follows it is not copied then. */
#define AHEAD_BYTES 4096u
#define AHEAD_FROM  (16u << 10)

static void wake_conn(struct blk_channel *ch)
{
	struct nbd_conn *c = ch->ctx;

	c->env->wake(c->env, c);
}

static enum blk_presence probe_client(struct blk_channel *ch)
{
	struct nbd_conn *c = ch->ctx;
	enum blk_presence presence = c->env->probe ? c->env->probe(c->env, c) : BLK_PRESENT;

	return c->state == NBD_DEAD ? BLK_GONE : presence;
}

static void begin_writing(struct blk_channel *ch)
{
	struct nbd_conn *c = ch->ctx;

	if (c->env->begin_writing)
		c->env->begin_writing(c->env, c);
}

static void note_displaced(struct blk_channel *ch)
{
	struct nbd_conn *c = ch->ctx;

	if (c->env->displaced)
		c->env->displaced(c->env, c);
}

static void request_trim(struct blk_channel *ch)
{
	struct nbd_conn *c = ch->ctx;

	if (c->env->trim)
		c->env->trim(c->env, c);
}

static const struct blk_channel_ops channel_ops = {.done = nbd_reply_completed,
						   .wake = wake_conn,
						   .probe = probe_client,
						   .begin_writing = begin_writing,
						   .displaced = note_displaced,
						   .trim = request_trim};

void nbd_conn_init(struct nbd_conn *c, struct nbd_env *env, struct blk_channel *channel)
{
	memset(c, 0, offsetof(struct nbd_conn, status.extents));
	c->env = env;
	c->channel = channel;
	blk_channel_open(channel, env->blk, &channel_ops, env->stats, c);
	channel->is_pending = true;
	c->output = (struct nbd_output){0};
	c->state = NBD_GREET;
	nbd_greet(c);
}

void nbd_conn_resume(struct nbd_conn *c, enum nbd_state state)
{
	XBD_ASSERT(c->state == NBD_GREET && !c->output.sent);
	c->output = (struct nbd_output){0};
	c->text_piece.body_len = 0;
	c->state = (uint8_t)state;
	if (state == NBD_COMMAND)
		nbd_finish_handshake(c);
}

static enum nbd_step run_step(struct nbd_conn *c)
{
	switch ((enum nbd_state)c->state) {
	case NBD_GREET:
		return nbd_step_greet(c);
	case NBD_OPTION:
		return nbd_step_option(c);
	case NBD_OPTION_SKIP:
		return nbd_step_option_skip(c);
	case NBD_COMMAND:
		return nbd_step_command(c);
	case NBD_PAYLOAD:
		return nbd_step_payload(c);
	case NBD_ISSUE:
		return nbd_step_issue(c);
	case NBD_SKIP:
		return nbd_step_skip(c);
	case NBD_STARTTLS:
	case NBD_CLOSING:
	case NBD_DEAD:
		break;
	}
	return NBD_MORE;
}

/* What holds between the steps of a connection that is not dead. */
static void check_conn(const struct nbd_conn *c)
{
	bool issuing = c->state == NBD_PAYLOAD || c->state == NBD_ISSUE;

	XBD_ASSERT(c->in_head <= c->in_tail && c->in_tail <= NBD_IN_BYTES);
	XBD_ASSERT(issuing == (c->current != NULL));
	XBD_ASSERT(c->active <= c->nslots && (c->active || !c->channel->outstanding));
}

void nbd_conn_run(struct nbd_conn *c)
{
	enum nbd_step s = NBD_MORE;

	if (c->state == NBD_DEAD)
		return;
	do
		s = run_step(c);
	while (s == NBD_AGAIN);
	if (s == NBD_STALL && !c->stalled && !blk_channel_has_yielded(c->channel))
		NBD_COUNT(c, stalls);
	c->stalled = s == NBD_STALL;
	if (c->state != NBD_DEAD)
		check_conn(c);
}

unsigned nbd_conn_recv_iov(struct nbd_conn *c, struct iovec iov[NBD_RECV_IOV])
{
	size_t left = nbd_input_bytes(c), room;
	unsigned n = 0;

	if (c->stalled || c->state >= NBD_CLOSING || c->state == NBD_STARTTLS)
		return 0;
	if (c->in_head) {
		memmove(c->in, c->in + c->in_head, left);
		c->in_head = 0;
		c->in_tail = left;
	}
	room = NBD_IN_BYTES - left;
	XBD_ASSERT(room > 0);
	if (c->payload) {
		uint32_t rest = c->payload->len - c->payload_received;

		XBD_ASSERT(left == 0 && rest > 0);
		iov[n].iov_base = c->payload->data + c->payload_received;
		iov[n++].iov_len = rest;
		if (rest >= AHEAD_FROM)
			room = AHEAD_BYTES;
	}
	iov[n].iov_base = c->in + c->in_tail;
	iov[n++].iov_len = room;
	return n;
}

void nbd_conn_received(struct nbd_conn *c, size_t bytes)
{
	/* The connection began to close while this was on its way: nobody wants it. */
	if (c->state >= NBD_CLOSING)
		return;
	XBD_ASSERT(!c->stalled);
	if (c->payload) {
		size_t rest = c->payload->len - c->payload_received;
		size_t n = min_u64(bytes, rest);

		nbd_payload_received(c, n);
		bytes -= n;
	}
	c->in_tail += bytes;
	XBD_ASSERT(c->in_tail <= NBD_IN_BYTES);
	nbd_conn_run(c);
}

void nbd_conn_trim(struct nbd_conn *c)
{
	const size_t from = offsetof(struct nbd_conn, status.extents);

	if (!nbd_input_bytes(c))
		c->in_head = c->in_tail = 0;
	if (c->active || c->in_tail || nbd_conn_has_output(c)) {
		blk_discard(c->env->blk, c->in + c->in_tail, NBD_IN_BYTES - c->in_tail);
		return;
	}
	c->nslots = 0;
	c->free = NULL;
	blk_discard(c->env->blk, (char *)c + from, sizeof(*c) - from);
}

bool nbd_conn_send_ahead(struct nbd_conn *c)
{
	uint32_t magic = c->extended	 ? NBD_EXT_CHUNK_MAGIC
			 : c->structured ? NBD_CHUNK_MAGIC
					 : NBD_SIMPLE_MAGIC;

	XBD_ASSERT(c->active && !nbd_conn_has_output(c));
	if (c->output.streamer || c->output.is_ahead)
		return false;
	*nbd_text_append(c, 1) = (uint8_t)(magic >> 24);
	c->output.is_ahead = true;
	return true;
}

bool nbd_conn_wants_tls(const struct nbd_conn *c)
{
	return c->state == NBD_STARTTLS && !nbd_conn_has_output(c);
}

void nbd_conn_tls_ready(struct nbd_conn *c)
{
	XBD_ASSERT(nbd_conn_wants_tls(c) && nbd_input_bytes(c) == 0);
	c->secure = true;
	c->state = NBD_OPTION;
}

bool nbd_conn_in_transmission(const struct nbd_conn *c)
{
	return c->state >= NBD_COMMAND && c->state <= NBD_SKIP;
}
