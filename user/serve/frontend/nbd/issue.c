/* SPDX-License-Identifier: BSD-2-Clause */
/* Passes commands to the block layer. The data of a WRITE is received straight into its parts. */
#include "serve/frontend/nbd/conn_private.h"

static void start_block_status(struct nbd_conn *c, struct nbd_command *cmd, uint32_t contexts)
{
	XBD_ASSERT(!c->status.command);
	c->status.command = cmd;
	c->status.list.extents = c->status.extents;
	c->status.list.max = cmd->flags & NBD_F_REQ_ONE ? 1 : NBD_EXTENTS_MAX;
	cmd->req.list = &c->status.list;
	c->status.todo = contexts;
	nbd_command_query_status(c);
}

void nbd_issue_start(struct nbd_conn *c, struct nbd_command *cmd, uint32_t contexts)
{
	cmd->started = true;
	if (cmd->type == NBD_CMD_BLOCK_STATUS) {
		start_block_status(c, cmd, contexts);
		return;
	}
	if (cmd->type == NBD_CMD_WRITE)
		c->env->count->write_bytes += cmd->req.len;
	else if (cmd->type == NBD_CMD_READ)
		c->env->count->read_bytes += cmd->req.len;
	cmd->req.flags = cmd->flags & NBD_F_NO_HOLE ? BLK_KEEP_SPACE : 0;
	blk_start(c->channel, &cmd->req);
	c->state = cmd->type == NBD_CMD_WRITE && cmd->req.len ? NBD_PAYLOAD : NBD_ISSUE;
	c->current = cmd;
}

static void end_issue(struct nbd_conn *c)
{
	XBD_ASSERT(!c->current->issued && c->current->req.outstanding > 0);
	c->current->issued = true;
	c->current = NULL;
	c->state = NBD_COMMAND;
}

static bool has_other_reads(const struct nbd_conn *c, const struct nbd_command *cmd)
{
	for (const struct nbd_command *o = c->commands; o < c->commands + c->nslots; o++)
		if (o != cmd && o->active && o->type == NBD_CMD_READ)
			return true;
	return false;
}

enum nbd_step nbd_step_issue(struct nbd_conn *c)
{
	struct nbd_command *cmd = c->current;

	if (blk_issue(&cmd->req)) {
		end_issue(c);
		return NBD_AGAIN;
	}
	if (!cmd->streams && blk_channel_has_yielded(c->channel))
		return NBD_STALL;
	/*
	 * It needs more buffers than are free: none comes back unless its data is sent. But the
	 * stream would hold back the replies to earlier READs, and with them their buffers.
	 */
	if (nbd_read_is_ordered(cmd) && (cmd->streams || !has_other_reads(c, cmd))) {
		cmd->streams = true;
		nbd_read_advance(cmd);
	}
	return NBD_STALL;
}

void nbd_payload_received(struct nbd_conn *c, size_t bytes)
{
	struct blk_part *part = c->payload;

	c->payload_received += (uint32_t)bytes;
	XBD_ASSERT(c->payload_received <= part->len);
	if (c->payload_received < part->len)
		return;
	c->payload = NULL;
	c->payload_received = 0;
	if (blk_issue_part(part))
		end_issue(c);
}

enum nbd_step nbd_step_payload(struct nbd_conn *c)
{
	size_t n = nbd_input_bytes(c);

	if (!c->payload)
		c->payload = blk_next_part(&c->current->req);
	if (!c->payload)
		return NBD_STALL;
	if (n > c->payload->len - c->payload_received)
		n = c->payload->len - c->payload_received;
	if (n == 0)
		return NBD_MORE;
	memcpy(c->payload->data + c->payload_received, c->in + c->in_head, n);
	c->in_head += n;
	nbd_payload_received(c, n);
	return NBD_AGAIN;
}
