/* SPDX-License-Identifier: BSD-2-Clause */
/* The bytes for the client, in the order in which they are sent. */
#include "base/container.h"
#include "base/minmax.h"
#include "base/probe.h"
#include "serve/frontend/nbd/conn_private.h"

/* The client's socket has taken a piece of output. Argument: the key of nbd_outcome. */
XBD_PROBE_DEFINE(nbd_replied);

/* A command is done when the first piece is sent for which nothing more had to be waited for. */
static void mark_end(struct nbd_command *cmd, struct nbd_piece *piece)
{
	piece->begin_ns = 0;
	if (!cmd || !cmd->issued || cmd->req.outstanding)
		return;
	piece->begin_ns = cmd->begin_ns;
	piece->op = (uint8_t)cmd->req.op;
	cmd->begin_ns = 0;
}

void nbd_output_append(struct nbd_conn *c, struct nbd_command *cmd, struct nbd_piece *piece)
{
	struct nbd_output *o = &c->output;

	XBD_ASSERT(c->state != NBD_DEAD);
	mark_end(cmd, piece);
	if (o->is_ahead) {
		XBD_ASSERT(piece->head_len && piece->head[0] == c->text[0]);
		memmove(piece->head, piece->head + 1, --piece->head_len);
		o->is_ahead = false;
	}
	if (o->streamer && o->streamer != cmd)
		QUEUE_PUSH(&o->held, piece);
	else
		QUEUE_PUSH(&o->ready, piece);
	c->env->wake(c->env, c);
}

void nbd_output_end_stream(struct nbd_conn *c)
{
	struct nbd_output *o = &c->output;

	o->streamer = NULL;
	while (o->held.first)
		QUEUE_PUSH(&o->ready, QUEUE_POP(&o->held));
}

bool nbd_conn_has_output(const struct nbd_conn *c)
{
	return c->output.ready.first;
}

unsigned nbd_conn_send_iov(struct nbd_conn *c, struct iovec *iov, unsigned max)
{
	size_t skip = c->output.sent;
	unsigned n = 0;

	for (struct nbd_piece *p = c->output.ready.first; p && n + 2 <= max; p = p->next) {
		size_t head = min_u64(skip, p->head_len);
		size_t body = skip - head;

		if (head < p->head_len) {
			iov[n].iov_base = p->head + head;
			iov[n++].iov_len = p->head_len - head;
		}
		if (body < p->body_len) {
			iov[n].iov_base = (void *)(uintptr_t)(p->body + body);
			iov[n++].iov_len = p->body_len - body;
		}
		skip = 0;
	}
	return n;
}

/* Give back what the piece is part of. */
static void release_piece(struct nbd_conn *c, struct nbd_piece *p)
{
	switch ((enum nbd_piece_kind)p->kind) {
	case NBD_PIECE_TEXT:
		p->body_len = 0;
		if (c->stalled)
			c->env->wake(c->env, c);
		break;
	case NBD_PIECE_PART:
		blk_part_put((struct blk_part *)((char *)p - offsetof(struct blk_part, scratch)));
		break;
	case NBD_PIECE_COMMAND:
		if (c->status.command && p == &c->status.command->reply && c->status.todo &&
		    !c->status.command->error && c->state != NBD_DEAD)
			nbd_command_query_status(c);
		else
			nbd_command_free(container_of(p, struct nbd_command, reply));
		break;
	}
}

void nbd_conn_sent(struct nbd_conn *c, size_t bytes)
{
	struct nbd_output *o = &c->output;
	struct nbd_piece *p;

	o->sent += bytes;
	while ((p = o->ready.first) && o->sent >= (size_t)p->head_len + p->body_len) {
		o->sent -= (size_t)p->head_len + p->body_len;
		XBD_PROBE(nbd_replied,
			  p->kind == NBD_PIECE_COMMAND
				  ? (void *)&container_of(p, struct nbd_command, reply)->req
				  : (void *)p);
		if (p->begin_ns)
			blk_account(c->channel, p->op, p->begin_ns);
		release_piece(c, QUEUE_POP(&o->ready));
	}
	XBD_ASSERT(p || o->sent == 0);
}

void nbd_output_clear(struct nbd_conn *c)
{
	XBD_ASSERT(c->state == NBD_DEAD);
	nbd_output_end_stream(c);
	while (c->output.ready.first)
		release_piece(c, QUEUE_POP(&c->output.ready));
	c->output.sent = 0;
}
