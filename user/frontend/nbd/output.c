/* SPDX-License-Identifier: BSD-2-Clause */
/* The bytes for the client, in the order in which they are sent. */
#include "base/container.h"
#include "base/probe.h"
#include "frontend/nbd/conn_private.h"

/* The client's socket has taken a piece of output. Argument: the key of nbd_outcome. */
XBD_PROBE_DEFINE(nbd_replied);

void nbd_output_init(struct nbd_output *o)
{
	*o = (struct nbd_output){.tail = &o->head, .held_tail = &o->held_head};
}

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
	bool held = o->streamer && o->streamer != cmd;
	struct nbd_piece ***tail = held ? &o->held_tail : &o->tail;

	XBD_ASSERT(c->state != NBD_DEAD);
	mark_end(cmd, piece);
	piece->next = NULL;
	**tail = piece;
	*tail = &piece->next;
	c->env->wake(c->env, c);
}

void nbd_output_end_stream(struct nbd_conn *c)
{
	struct nbd_output *o = &c->output;

	o->streamer = NULL;
	if (!o->held_head)
		return;
	*o->tail = o->held_head;
	o->tail = o->held_tail;
	o->held_head = NULL;
	o->held_tail = &o->held_head;
}

bool nbd_conn_has_output(const struct nbd_conn *c)
{
	return c->output.head;
}

unsigned nbd_conn_send_iov(struct nbd_conn *c, struct iovec *iov, unsigned max)
{
	size_t skip = c->output.sent;
	unsigned n = 0;

	for (struct nbd_piece *p = c->output.head; p && n + 2 <= max; p = p->next) {
		size_t head = skip < p->head_len ? skip : p->head_len;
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
		nbd_command_free(container_of(p, struct nbd_command, reply));
		break;
	}
}

static void remove_first_piece(struct nbd_conn *c)
{
	struct nbd_output *o = &c->output;
	struct nbd_piece *p = o->head;

	o->head = p->next;
	if (!o->head)
		o->tail = &o->head;
	release_piece(c, p);
}

void nbd_conn_sent(struct nbd_conn *c, size_t bytes)
{
	struct nbd_output *o = &c->output;

	o->sent += bytes;
	while (o->head && o->sent >= (size_t)o->head->head_len + o->head->body_len) {
		o->sent -= (size_t)o->head->head_len + o->head->body_len;
		XBD_PROBE(nbd_replied,
			  o->head->kind == NBD_PIECE_COMMAND
				  ? (void *)&container_of(o->head, struct nbd_command, reply)->req
				  : (void *)o->head);
		if (o->head->begin_ns)
			blk_account(c->channel, o->head->op, o->head->begin_ns);
		remove_first_piece(c);
	}
	XBD_ASSERT(o->head || o->sent == 0);
}

void nbd_output_clear(struct nbd_conn *c)
{
	XBD_ASSERT(c->state == NBD_DEAD);
	nbd_output_end_stream(c);
	while (c->output.head)
		remove_first_piece(c);
	c->output.sent = 0;
}
