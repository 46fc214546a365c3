/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Replies to commands. The data of a READ goes out part by part: in chunks that say where they
 * belong, or, for a client that has not asked for these, in order as one piece of the protocol.
 */
#include "frontend/nbd/conn_private.h"

uint8_t *nbd_put_chunk(uint8_t *p, const struct nbd_command *cmd, unsigned flags, unsigned type,
		       uint32_t len)
{
	p = nbd_put32(p, cmd->conn->extended ? NBD_EXT_CHUNK_MAGIC : NBD_CHUNK_MAGIC);
	p = nbd_put16(p, (uint16_t)flags);
	p = nbd_put16(p, (uint16_t)type);
	p = nbd_put64(p, cmd->handle);
	if (!cmd->conn->extended)
		return nbd_put32(p, len);
	p = nbd_put64(p, cmd->wire_offset);
	return nbd_put64(p, len);
}

static uint8_t *put_simple(uint8_t *p, const struct nbd_command *cmd, uint32_t error)
{
	p = nbd_put32(p, NBD_SIMPLE_MAGIC);
	p = nbd_put32(p, error);
	return nbd_put64(p, cmd->handle);
}

/* Without extended headers only what can carry data has to be answered by chunks. */
static bool uses_chunks(const struct nbd_command *cmd)
{
	if (cmd->conn->extended)
		return true;
	return cmd->conn->structured &&
	       (cmd->type == NBD_CMD_READ || cmd->type == NBD_CMD_BLOCK_STATUS);
}

void nbd_reply(struct nbd_command *cmd)
{
	struct nbd_piece *reply = &cmd->reply;
	uint8_t *p = reply->head;

	cmd->issued = true;
	if (!uses_chunks(cmd)) {
		p = put_simple(p, cmd, cmd->error);
	} else if (cmd->error) {
		p = nbd_put_chunk(p, cmd, NBD_CHUNK_DONE, NBD_CHUNK_ERROR, 6);
		p = nbd_put32(p, cmd->error);
		p = nbd_put16(p, 0); /* length of a text */
	} else {
		p = nbd_put_chunk(p, cmd, NBD_CHUNK_DONE, NBD_CHUNK_NONE, 0);
	}
	reply->head_len = (uint8_t)(p - reply->head);
	reply->body = NULL;
	reply->body_len = 0;
	reply->kind = NBD_PIECE_COMMAND;
	nbd_output_append(cmd->conn, cmd, reply);
}

/* Send the data that a request has read, behind the header that ends at `head_end`. */
static void send_data(struct nbd_command *cmd, struct nbd_io *io, const uint8_t *head_end)
{
	io->reply.head_len = (uint8_t)(head_end - io->reply.head);
	io->reply.body = io->req.buf + io->req.offset % XBD_BLOCK_SIZE;
	io->reply.body_len = io->req.len;
	io->reply.kind = NBD_PIECE_IO;
	nbd_output_append(cmd->conn, cmd, &io->reply);
}

void nbd_read_reply_part(struct nbd_command *cmd, struct nbd_io *io)
{
	bool last = cmd->issued && cmd->outstanding == 0;
	uint8_t *p = io->reply.head;

	if (io->req.res < 0) {
		co_req_put(&io->req);
	} else {
		unsigned flags = last && !cmd->error ? NBD_CHUNK_DONE : 0;

		p = nbd_put_chunk(p, cmd, flags, NBD_CHUNK_OFFSET_DATA, io->req.len + 8);
		p = nbd_put64(p, io->req.offset);
		send_data(cmd, io, p);
	}
	if (last && cmd->error)
		nbd_reply(cmd);
	else if (last)
		nbd_command_free(cmd);
}

bool nbd_read_is_ordered(const struct nbd_command *cmd)
{
	return cmd->type == NBD_CMD_READ && (!cmd->conn->structured || cmd->flags & NBD_F_DF);
}

/* Only the first part of an ordered reply has a header, which speaks for all of it. */
static void send_ordered_part(struct nbd_command *cmd, struct nbd_io *io, unsigned chunk_flags)
{
	uint8_t *p = io->reply.head;

	if (!cmd->reply_begun && uses_chunks(cmd)) {
		p = nbd_put_chunk(p, cmd, chunk_flags, NBD_CHUNK_OFFSET_DATA,
				  (uint32_t)(cmd->end - cmd->offset) + 8);
		p = nbd_put64(p, cmd->offset);
	} else if (!cmd->reply_begun) {
		p = put_simple(p, cmd, 0);
	}
	cmd->reply_begun = true;
	cmd->replied_to += io->req.len;
	send_data(cmd, io, p);
}

/* The last part is in the output. `closed`: its header said that nothing follows. */
static void end_ordered(struct nbd_command *cmd, bool closed)
{
	struct nbd_conn *c = cmd->conn;
	bool streamer = c->output.streamer == cmd;

	XBD_ASSERT(cmd->replied_to == cmd->end && !cmd->finished);
	if (!cmd->reply_begun || (uses_chunks(cmd) && !closed))
		nbd_reply(cmd);
	else
		nbd_command_free(cmd);
	if (!streamer)
		return;
	nbd_output_end_stream(c);
	c->env->wake(c->env, c); /* another READ may want to stream */
}

void nbd_read_advance(struct nbd_command *cmd)
{
	struct nbd_conn *c = cmd->conn;
	struct nbd_output *o = &c->output;
	bool last = cmd->issued && cmd->outstanding == 0;
	bool at_once = last && !cmd->reply_begun && !cmd->error;
	bool streams = cmd->streams && (!o->streamer || o->streamer == cmd);

	XBD_ASSERT(nbd_read_is_ordered(cmd));
	if (cmd->error && !cmd->reply_begun) {
		nbd_command_drop_finished(cmd);
		if (last)
			nbd_reply(cmd);
		return;
	}
	if (cmd->error && !uses_chunks(cmd)) {
		/* The header has promised success already: only a closed connection takes it back.
		 */
		NBD_COUNT(c, e_read_late);
		nbd_conn_kill(c);
		return;
	}
	while ((last || streams) && cmd->finished && cmd->finished->req.offset == cmd->replied_to) {
		struct nbd_io *io = nbd_command_take_finished(cmd);

		if (!last)
			o->streamer = cmd;
		send_ordered_part(cmd, io, at_once ? NBD_CHUNK_DONE : 0);
	}
	if (last)
		end_ordered(cmd, at_once);
}

void nbd_read_reply_ordered(struct nbd_command *cmd, struct nbd_io *io)
{
	if (io->req.res >= 0) {
		nbd_command_keep(cmd, io);
	} else if (cmd->reply_begun && uses_chunks(cmd)) {
		/* The header has promised so many bytes. An error chunk follows them. */
		memset(io->req.buf + io->req.offset % XBD_BLOCK_SIZE, 0, io->req.len);
		nbd_command_keep(cmd, io);
	} else {
		co_req_put(&io->req);
	}
	nbd_read_advance(cmd);
}
