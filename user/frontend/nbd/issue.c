/* SPDX-License-Identifier: BSD-2-Clause */
/* A command is cut into requests that fit a buffer, and these are given to the backend. */
#include "coordinator/part.h"
#include "frontend/nbd/conn_private.h"

/* A request whose buffer holds the blocks of the next `len` bytes; NULL: none is free. */
static struct nbd_io *get_io(const struct nbd_command *cmd, uint32_t len)
{
	return nbd_pool_get(cmd->conn->env->pool, cmd->conn->share,
			    cmd->issued_to % XBD_BLOCK_SIZE + len);
}

static struct nbd_io *get_io_without_buffer(const struct nbd_command *cmd)
{
	return nbd_pool_get(cmd->conn->env->pool, cmd->conn->share, 0);
}

/* The issue functions give the backend one request. False: no buffer is free. */

static bool issue_read(struct nbd_command *cmd)
{
	uint32_t len = co_part_bytes(cmd->issued_to, cmd->end, CO_CHUNK);
	struct nbd_io *io = get_io(cmd, len);

	if (io) {
		nbd_backend_submit(cmd, io, CO_READ, len);
	} else if (nbd_read_is_ordered(cmd)) {
		/* It needs more buffers than there are: send what they hold, or none comes back. */
		cmd->streams = true;
		nbd_read_advance(cmd);
	}
	return io;
}

static bool issue_trim(struct nbd_command *cmd)
{
	struct nbd_io *io = get_io_without_buffer(cmd);

	if (io)
		nbd_backend_submit(cmd, io, CO_TRIM,
				   co_part_bytes(cmd->issued_to, cmd->end, CO_RANGE));
	return io;
}

static bool issue_zero(struct nbd_command *cmd)
{
	struct co_part part =
		co_part_next(CO_ZERO, cmd->issued_to, cmd->end, cmd->flags & NBD_F_NO_HOLE);
	struct nbd_io *io =
		part.kind == CO_WRITE ? get_io(cmd, part.len) : get_io_without_buffer(cmd);

	if (!io)
		return false;
	if (part.kind == CO_WRITE)
		memset(io->req.buf + cmd->issued_to % XBD_BLOCK_SIZE, 0, part.len);
	nbd_backend_submit(cmd, io, part.kind, part.len);
	return true;
}

static bool issue_flush(struct nbd_command *cmd)
{
	struct nbd_io *io = get_io_without_buffer(cmd);

	if (!io)
		return false;
	cmd->offset = cmd->issued_to = cmd->end = 0;
	nbd_backend_submit(cmd, io, CO_FLUSH, 0);
	return true;
}

static bool issue_one(struct nbd_command *cmd)
{
	switch (cmd->type) {
	case NBD_CMD_READ:
		return issue_read(cmd);
	case NBD_CMD_TRIM:
		return issue_trim(cmd);
	case NBD_CMD_WRITE_ZEROES:
		return issue_zero(cmd);
	case NBD_CMD_FLUSH:
		return issue_flush(cmd);
	default: /* CACHE is advice, and there is no cache: done */
		cmd->issued_to = cmd->end;
		return true;
	}
}

/* The backend was given all of the current command, and may have finished it already. */
static void end_issue(struct nbd_conn *c)
{
	struct nbd_command *cmd = c->current;

	XBD_ASSERT(cmd->issued_to == cmd->end && !cmd->issued);
	c->current = NULL;
	c->state = NBD_COMMAND;
	cmd->issued = true;
	if (nbd_read_is_ordered(cmd))
		nbd_read_advance(cmd);
	else if (cmd->outstanding == 0)
		nbd_reply(cmd);
}

enum nbd_step nbd_step_issue(struct nbd_conn *c)
{
	struct nbd_command *cmd = c->current;
	bool flush = cmd->type == NBD_CMD_FLUSH;

	if ((flush || cmd->issued_to < cmd->end) && !issue_one(cmd))
		return NBD_STALL;
	if (c->state == NBD_ISSUE && cmd->issued_to == cmd->end)
		end_issue(c);
	return NBD_AGAIN;
}

void nbd_payload_received(struct nbd_conn *c, size_t bytes)
{
	struct nbd_io *io = c->payload;

	c->payload_received += (uint32_t)bytes;
	XBD_ASSERT(c->payload_received <= c->payload_bytes);
	if (c->payload_received < c->payload_bytes)
		return;
	c->payload = NULL;
	nbd_backend_submit(c->current, io, CO_WRITE, c->payload_bytes);
}

enum nbd_step nbd_step_payload(struct nbd_conn *c)
{
	struct nbd_command *cmd = c->current;
	size_t n = nbd_input_bytes(c);

	if (cmd->issued_to == cmd->end) {
		end_issue(c);
		return NBD_AGAIN;
	}
	if (!c->payload) {
		c->payload_bytes = co_part_bytes(cmd->issued_to, cmd->end, CO_CHUNK);
		c->payload_received = 0;
		c->payload = get_io(cmd, c->payload_bytes);
		if (!c->payload)
			return NBD_STALL;
	}
	if (n > c->payload_bytes - c->payload_received)
		n = c->payload_bytes - c->payload_received;
	if (n == 0)
		return NBD_MORE;
	memcpy(c->payload->req.buf + cmd->issued_to % XBD_BLOCK_SIZE + c->payload_received,
	       c->in + c->in_head, n);
	c->in_head += n;
	nbd_payload_received(c, n);
	return NBD_AGAIN;
}
