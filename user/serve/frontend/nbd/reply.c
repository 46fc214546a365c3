/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Replies to commands. The data of a READ goes out part by part: in chunks that say where they
 * belong, or, for a client that has not asked for these, in order as one piece of the protocol.
 */
#include <errno.h>

#include "base/error.h"
#include "serve/frontend/nbd/conn_private.h"

_Static_assert(sizeof(struct nbd_piece) <= sizeof(((struct blk_part *)0)->scratch),
	       "a part has room for its piece of the reply");
_Static_assert(NBD_STATE_HOLE == BLK_EXTENT_HOLE && NBD_STATE_ZERO == BLK_EXTENT_ZERO,
	       "extent flags are sent unchanged");

static struct nbd_piece *piece_of(struct blk_part *part)
{
	return (struct nbd_piece *)part->scratch;
}

/* Returns the byte after the header. */
static uint8_t *put_chunk(uint8_t *p, const struct nbd_command *cmd, unsigned flags, unsigned type,
			  uint32_t len)
{
	p = nbd_put32(p, cmd->conn->extended ? NBD_EXT_CHUNK_MAGIC : NBD_CHUNK_MAGIC);
	p = nbd_put16(p, (uint16_t)flags);
	p = nbd_put16(p, (uint16_t)type);
	p = nbd_put64(p, cmd->handle);
	if (!cmd->conn->extended)
		return nbd_put32(p, len);
	p = nbd_put64(p, cmd->req.offset);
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
	if (cmd->conn->extended || (cmd->conn->structured && cmd->conn->output.is_ahead))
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
		p = put_chunk(p, cmd, NBD_CHUNK_DONE, NBD_CHUNK_ERROR, 6);
		p = nbd_put32(p, cmd->error);
		p = nbd_put16(p, 0); /* length of a text */
	} else {
		p = put_chunk(p, cmd, NBD_CHUNK_DONE, NBD_CHUNK_NONE, 0);
	}
	reply->head_len = (uint8_t)(p - reply->head);
	reply->body = NULL;
	reply->body_len = 0;
	reply->kind = NBD_PIECE_COMMAND;
	nbd_output_append(cmd->conn, cmd, reply);
}

/* Sends the data of a part after the header that ends at `head_end`. */
static void send_data(struct nbd_command *cmd, struct blk_part *part, const uint8_t *head_end)
{
	struct nbd_piece *piece = piece_of(part);

	piece->head_len = (uint8_t)(head_end - piece->head);
	piece->body = part->data;
	piece->body_len = part->len;
	piece->kind = NBD_PIECE_PART;
	nbd_output_append(cmd->conn, cmd, piece);
}

static void reply_part(struct nbd_command *cmd, struct blk_part *part)
{
	bool last = cmd->issued && cmd->req.outstanding == 0;
	uint8_t *p = piece_of(part)->head;

	if (part->result) {
		blk_part_put(part);
	} else {
		unsigned flags = last && !cmd->error ? NBD_CHUNK_DONE : 0;

		p = put_chunk(p, cmd, flags, NBD_CHUNK_OFFSET_DATA, part->len + 8);
		p = nbd_put64(p, part->offset);
		send_data(cmd, part, p);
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
static void send_ordered_part(struct nbd_command *cmd, struct blk_part *part, unsigned chunk_flags)
{
	uint8_t *p = piece_of(part)->head;

	/* The header has promised these bytes. An error chunk follows them. */
	if (part->result)
		memset(part->data, 0, part->len);
	if (!cmd->reply_begun && uses_chunks(cmd)) {
		p = put_chunk(p, cmd, chunk_flags, NBD_CHUNK_OFFSET_DATA,
			      (uint32_t)cmd->req.len + 8);
		p = nbd_put64(p, cmd->req.offset);
	} else if (!cmd->reply_begun) {
		p = put_simple(p, cmd, 0);
	}
	cmd->reply_begun = true;
	cmd->replied_to += part->len;
	send_data(cmd, part, p);
}

/* The last part is in the output. `closed`: its header said that nothing follows. */
static void end_ordered(struct nbd_command *cmd, bool closed)
{
	struct nbd_conn *c = cmd->conn;
	bool streamer = c->output.streamer == cmd;

	XBD_ASSERT(cmd->replied_to == cmd->req.offset + cmd->req.len);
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
	struct blk_part *part;
	bool last = cmd->issued && cmd->req.outstanding == 0;
	bool at_once = last && !cmd->reply_begun && !cmd->error;
	bool streams = cmd->streams && (!o->streamer || o->streamer == cmd);

	XBD_ASSERT(nbd_read_is_ordered(cmd));
	if (cmd->error && !cmd->reply_begun) {
		while ((part = blk_take_part(&cmd->req, BLK_ANY_OFFSET)))
			blk_part_put(part);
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
	while ((last || streams) && (part = blk_take_part(&cmd->req, cmd->replied_to))) {
		if (!last)
			o->streamer = cmd;
		send_ordered_part(cmd, part, at_once ? NBD_CHUNK_DONE : 0);
	}
	if (last)
		end_ordered(cmd, at_once);
}

static void reply_extents(struct nbd_conn *c, struct nbd_command *cmd)
{
	unsigned type = c->extended ? NBD_CHUNK_STATUS_EXT : NBD_CHUNK_BLOCK_STATUS;
	struct nbd_block_status *s = &c->status;
	struct nbd_piece *reply = &cmd->reply;
	uint8_t *p = nbd_put32(s->body, NBD_CONTEXT_ID + s->number);

	if (c->extended)
		p = nbd_put32(p, s->list.count);
	for (const struct blk_extent *e = s->extents; e < s->extents + s->list.count; e++) {
		XBD_ASSERT(e->len && (c->extended || e->len <= UINT32_MAX));
		if (c->extended)
			p = nbd_put64(nbd_put64(p, e->len), e->flags);
		else
			p = nbd_put32(nbd_put32(p, (uint32_t)e->len), e->flags);
	}
	XBD_ASSERT(p <= s->body + sizeof(s->body));
	cmd->issued = true;
	reply->body = s->body;
	reply->body_len = (uint32_t)(p - s->body);
	p = put_chunk(reply->head, cmd, s->todo ? 0 : NBD_CHUNK_DONE, type, reply->body_len);
	reply->head_len = (uint8_t)(p - reply->head);
	reply->kind = NBD_PIECE_COMMAND;
	nbd_output_append(c, cmd, reply);
}

static uint32_t wire_error_of(int result)
{
	switch (-result) {
	case 0:
		return 0;
	case EPERM:
	case EROFS:
		return NBD_EPERM;
	case ENOMEM:
		return NBD_ENOMEM;
	case EINVAL:
		return NBD_EINVAL;
	case ENOSPC:
	case EDQUOT:
	case EFBIG:
		return NBD_ENOSPC;
	case EOPNOTSUPP:
		return NBD_ENOTSUP;
	case ESHUTDOWN:
	case XBD_EFENCED:
	case XBD_ECLOSED:
		return NBD_ESHUTDOWN;
	default:
		return NBD_EIO;
	}
}

void nbd_reply_completed(struct blk_request *req)
{
	struct nbd_command *cmd = container_of(req, struct nbd_command, req);
	struct nbd_conn *c = cmd->conn;

	XBD_ASSERT(cmd->active && cmd->started);
	cmd->error = wire_error_of(req->result);
	c->has_failed |= cmd->error != 0;
	if (c->state == NBD_DEAD) {
		c->env->wake(c->env, c);
	} else if (cmd->abandoned) {
		nbd_command_free(cmd);
	} else if (req->op == BLK_EXTENTS && !cmd->error) {
		reply_extents(c, cmd);
	} else if (req->op != BLK_READ || !req->len) {
		nbd_reply(cmd);
	} else if (nbd_read_is_ordered(cmd)) {
		nbd_read_advance(cmd);
	} else {
		reply_part(cmd, blk_take_part(req, BLK_ANY_OFFSET));
	}
}
