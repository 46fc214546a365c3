/* SPDX-License-Identifier: BSD-2-Clause */
/* The commands in progress on one connection: their slots. */
#include "serve/frontend/nbd/conn_private.h"

struct nbd_command *nbd_command_new(struct nbd_conn *c)
{
	struct nbd_command *cmd = c->free;

	if (cmd)
		c->free = cmd->next;
	else if (c->nslots < NBD_INFLIGHT_MAX)
		cmd = &c->commands[c->nslots++];
	else
		return NULL;
	XBD_ASSERT(c->active < c->nslots);
	memset(cmd, 0, sizeof(*cmd));
	cmd->conn = c;
	cmd->active = true;
	c->active++;
	return cmd;
}

void nbd_command_free(struct nbd_command *cmd)
{
	struct nbd_conn *c = cmd->conn;

	XBD_ASSERT(cmd->active && cmd->req.outstanding == 0 && c->current != cmd);
	XBD_ASSERT(c->active > 0);
	if (c->status.command == cmd)
		c->status.command = NULL;
	cmd->active = false;
	cmd->next = c->free;
	c->free = cmd;
	c->active--;
	if (c->stalled || c->state == NBD_CLOSING)
		c->env->wake(c->env, c);
}

void nbd_command_abandon(struct nbd_command *cmd)
{
	if (!cmd || cmd->issued)
		return;
	cmd->abandoned = true;
	blk_cancel(&cmd->req);
	if (cmd->req.outstanding == 0)
		nbd_command_free(cmd);
}

void nbd_command_query_status(struct nbd_conn *c)
{
	struct nbd_block_status *s = &c->status;
	const struct nbd_context *next = &c->context[__builtin_ctz(s->todo)];

	XBD_ASSERT(!next->is_deleted);
	s->list.older = next->older;
	s->number = next->number;
	s->todo &= s->todo - 1;
	s->command->issued = false;
	blk_submit(c->channel, &s->command->req);
}
