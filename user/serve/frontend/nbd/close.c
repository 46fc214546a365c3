/* SPDX-License-Identifier: BSD-2-Clause */
/* The ways in which a connection ends: in order, by the server's shutdown, or at once. */
#include "serve/frontend/nbd/conn_private.h"

static void close_input(struct nbd_conn *c)
{
	struct nbd_command *current = c->current;

	c->state = NBD_CLOSING;
	c->stalled = false;
	c->current = NULL;
	nbd_command_abandon(current);
	blk_channel_recheck(c->channel);
	c->env->wake(c->env, c);
}

void nbd_conn_input_ended(struct nbd_conn *c)
{
	if (c->state >= NBD_CLOSING)
		return;
	XBD_ASSERT(!c->stalled && c->state != NBD_ISSUE);
	if (c->current) /* a WRITE whose data did not come */
		NBD_COUNT(c, dropped);
	c->has_left = true;
	c->has_failed |= c->active > 0;
	close_input(c);
}

void nbd_conn_drain(struct nbd_conn *c)
{
	struct nbd_command *current = c->current;

	if (c->state >= NBD_CLOSING)
		return;
	if (current || c->status.command || c->stalled)
		NBD_COUNT(c, dropped);
	if (current && c->output.streamer == current) {
		/* Its reply cannot be completed, so nothing can come after it. */
		nbd_conn_kill(c);
		return;
	}
	nbd_command_abandon(c->status.command);
	close_input(c);
}

void nbd_conn_kill(struct nbd_conn *c)
{
	if (c->state == NBD_DEAD)
		return;
	c->state = NBD_DEAD;
	c->stalled = false;
	blk_channel_recheck(c->channel);
	c->env->wake(c->env, c);
}

bool nbd_conn_is_finished(const struct nbd_conn *c)
{
	return c->state == NBD_DEAD ||
	       (c->state == NBD_CLOSING && c->active == 0 && !nbd_conn_has_output(c));
}

bool nbd_conn_clear(struct nbd_conn *c)
{
	nbd_conn_kill(c);
	c->current = c->status.command = NULL;
	nbd_output_clear(c);
	if (c->payload)
		blk_part_put(c->payload);
	c->payload = NULL;
	for (uint32_t i = 0; i < c->nslots; i++)
		if (c->commands[i].active && c->commands[i].started)
			blk_cancel(&c->commands[i].req);
	if (c->channel->outstanding)
		return false;
	blk_channel_close(c->channel);
	c->active = 0;
	c->in_head = c->in_tail;
	c->env->clients -= !c->channel->is_pending;
	c->channel->is_pending = true;
	return true;
}
