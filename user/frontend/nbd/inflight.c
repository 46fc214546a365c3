/* SPDX-License-Identifier: BSD-2-Clause */
/* The commands in progress on one connection: their slots, and what of them waits for its turn. */
#include "frontend/nbd/conn_private.h"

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

	XBD_ASSERT(cmd->active && cmd->outstanding == 0 && !cmd->finished && c->current != cmd);
	XBD_ASSERT(c->active > 0);
	if (c->status.command == cmd) {
		nbd_status_drop_runs(&c->status);
		c->status.command = NULL;
	}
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
	nbd_command_drop_finished(cmd);
	if (cmd->outstanding == 0)
		nbd_command_free(cmd);
}

void nbd_command_keep(struct nbd_command *cmd, struct nbd_io *io)
{
	struct nbd_io **at = &cmd->finished;

	while (*at && (*at)->req.offset < io->req.offset)
		at = &(*at)->next;
	io->next = *at;
	*at = io;
}

struct nbd_io *nbd_command_take_finished(struct nbd_command *cmd)
{
	struct nbd_io *io = cmd->finished;

	XBD_ASSERT(io);
	cmd->finished = io->next;
	return io;
}

void nbd_command_drop_finished(struct nbd_command *cmd)
{
	while (cmd->finished)
		co_req_put(&nbd_command_take_finished(cmd)->req);
}

void nbd_status_drop_runs(struct nbd_block_status *s)
{
	if (s->runs_io)
		co_req_put(&s->runs_io->req);
	s->runs_io = NULL;
	s->runs = NULL;
}
