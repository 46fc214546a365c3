/* SPDX-License-Identifier: BSD-2-Clause */
/* From received bytes to commands: the header of each is parsed and checked here. */
#include <errno.h>

#include "serve/frontend/nbd/conn_private.h"

struct command_rule {
	bool known;
	enum blk_op op;
	uint16_t flags;	      /* allowed besides FUA */
	uint32_t range_error; /* NBD_E* */
};

static const struct command_rule rules[] = {
#define X(name, value, counter, flags, op, range_error) [value] = {true, op, flags, range_error},
	NBD_COMMANDS(X)
#undef X
};

/* A command's header as it came. */
struct header {
	uint16_t flags, type;
	uint64_t handle, offset, len;
	uint32_t bytes;	   /* of the input that it takes */
	uint64_t payload;  /* bytes of data behind it */
	uint32_t contexts; /* as nbd_block_status.todo; 0 = none, or one that is not selected */
};

static void count_command(struct nbd_conn *c, const struct nbd_command *cmd)
{
	switch (cmd->type) {
#define X(name, value, counter, flags, op, range_error)                                            \
	case value:                                                                                \
		NBD_COUNT(c, counter);                                                             \
		break;
		NBD_COMMANDS(X)
#undef X
	}
	/* A write is durable when it completes, so FUA asks for nothing more. */
	if (cmd->flags & NBD_F_FUA)
		NBD_COUNT(c, fua);
}

static bool has_valid_flags(const struct nbd_conn *c, const struct nbd_command *cmd)
{
	uint32_t allowed = rules[cmd->type].flags | NBD_F_FUA;

	if (!c->structured)
		allowed &= ~NBD_F_DF;
	if (c->extended && (cmd->type == NBD_CMD_WRITE || cmd->type == NBD_CMD_BLOCK_STATUS))
		allowed |= NBD_F_PAYLOAD;
	return !(cmd->flags & ~allowed);
}

/* 0 or the error to reply with. The range is checked already. */
static uint32_t check_length(struct nbd_conn *c, const struct nbd_command *cmd, uint64_t len)
{
	if (cmd->type == NBD_CMD_READ && len > NBD_PAYLOAD_MAX) {
		NBD_COUNT(c, e_length);
		return NBD_EOVERFLOW;
	}
	if (cmd->type == NBD_CMD_BLOCK_STATUS && len == 0) {
		NBD_COUNT(c, e_length);
		return NBD_EINVAL;
	}
	/* NO_HOLE writes zeroes as data: no faster than the client could itself. */
	if (cmd->flags & NBD_F_FAST_ZERO && cmd->flags & NBD_F_NO_HOLE)
		return NBD_ENOTSUP;
	return 0;
}

static bool are_contexts_valid(const struct nbd_conn *c, uint32_t contexts)
{
	for (unsigned k = 0; k < c->ncontexts; k++)
		if (contexts >> k & 1 && c->context[k].is_deleted)
			return false;
	return contexts;
}

/* 0 or the error to reply with. */
static uint32_t check_command(struct nbd_conn *c, struct nbd_command *cmd, const struct header *h)
{
	int err;

	if (h->type >= sizeof(rules) / sizeof(rules[0]) || !rules[h->type].known) {
		NBD_COUNT(c, e_command);
		return NBD_EINVAL;
	}
	count_command(c, cmd);
	if (!has_valid_flags(c, cmd)) {
		NBD_COUNT(c, e_flags);
		return NBD_EINVAL;
	}
	cmd->req.op = rules[h->type].op;
	if (h->type != NBD_CMD_CACHE)
		cmd->begin_ns = blk_now(c->env->blk);
	err = blk_check(c->channel, &cmd->req);
	if (err == -ERANGE && !c->structured) { /* "xbd map" resizes the kernel's client in place */
		(void)blk_channel_resize(c->channel);
		err = blk_check(c->channel, &cmd->req);
	}
	if (err == -EROFS) {
		NBD_COUNT(c, e_read_only);
		return NBD_EPERM;
	}
	if (h->type == NBD_CMD_BLOCK_STATUS && !are_contexts_valid(c, h->contexts)) {
		NBD_COUNT(c, e_context);
		return NBD_EINVAL;
	}
	if (err == -ERANGE) {
		NBD_COUNT(c, e_range);
		return rules[h->type].range_error;
	}
	return check_length(c, cmd, h->len);
}

/* The `payload` bytes that follow the header are discarded. */
static void reply_at_once(struct nbd_conn *c, struct nbd_command *cmd, uint64_t payload,
			  uint32_t error)
{
	cmd->error = error;
	if (payload) {
		c->skip = payload;
		c->state = NBD_SKIP;
	}
	nbd_reply(cmd);
}

static uint32_t header_bytes(const struct nbd_conn *c)
{
	return c->extended ? NBD_EXT_BYTES : NBD_REQUEST_BYTES;
}

/* u32 magic, u16 flags, u16 type, u64 handle, u64 offset, u32 length; extended: u64 length */
static struct header parse_header(const struct nbd_conn *c)
{
	const uint8_t *p = c->in + c->in_head;
	struct header h = {
		.flags = nbd_get16(p + 4),
		.type = nbd_get16(p + 6),
		.handle = nbd_get64(p + 8),
		.offset = nbd_get64(p + 16),
		.len = c->extended ? nbd_get64(p + 24) : nbd_get32(p + 24),
		.bytes = header_bytes(c),
	};

	/* Data follows every write; the client of QEMU 10 does not say so by the flag. */
	if (h.type == NBD_CMD_WRITE || (c->extended && h.flags & NBD_F_PAYLOAD))
		h.payload = h.len;
	return h;
}

static uint32_t find_contexts(const struct nbd_conn *c, const uint8_t *id, const uint8_t *end)
{
	uint32_t found = 0;

	for (; id < end; id += 4) {
		unsigned k = 0;

		while (k < c->ncontexts && NBD_CONTEXT_ID + c->context[k].number != nbd_get32(id))
			k++;
		if (k == c->ncontexts || found >> k & 1)
			return 0;
		found |= 1u << k;
	}
	return found;
}

/*
 * BLOCK_STATUS may come with data: u64 length, and the u32 ids of the metadata contexts that it is
 * about. False: that data is not all here yet.
 */
static bool parse_contexts(const struct nbd_conn *c, struct header *h)
{
	const uint8_t *p = c->in + c->in_head + h->bytes;

	h->contexts = h->payload ? 0 : (1u << c->ncontexts) - 1;
	if (h->type != NBD_CMD_BLOCK_STATUS || h->payload < 12 || h->payload % 4 ||
	    h->payload > 8 + 4u * c->ncontexts)
		return true;
	if (nbd_input_bytes(c) < h->bytes + h->payload)
		return false;
	h->len = nbd_get64(p);
	h->contexts = find_contexts(c, p + 8, p + h->payload);
	h->bytes += (uint32_t)h->payload;
	h->payload = 0;
	return true;
}

/* End the connection if nothing that follows this header would make sense. */
static bool kill_if_garbage(struct nbd_conn *c, const struct header *h)
{
	uint32_t magic = c->extended ? NBD_EXT_REQUEST_MAGIC : NBD_REQUEST_MAGIC;

	if (nbd_get32(c->in + c->in_head) != magic)
		NBD_COUNT(c, e_magic);
	else if (h->payload > NBD_PAYLOAD_MAX)
		NBD_COUNT(c, e_length);
	else
		return false;
	nbd_conn_kill(c);
	return true;
}

static void execute_command(struct nbd_conn *c, struct nbd_command *cmd, const struct header *h)
{
	uint32_t error;

	c->in_head += h->bytes;
	XBD_ASSERT(c->in_head <= c->in_tail);
	cmd->flags = h->flags;
	cmd->type = h->type < 256 ? (uint8_t)h->type : 255;
	cmd->handle = h->handle;
	cmd->req.offset = cmd->replied_to = h->offset;
	cmd->req.len = h->len;
	error = check_command(c, cmd, h);
	if (error || cmd->type == NBD_CMD_CACHE) /* which is advice, and there is no cache */
		reply_at_once(c, cmd, h->payload, error);
	else
		nbd_issue_start(c, cmd, h->contexts);
}

enum nbd_step nbd_step_command(struct nbd_conn *c)
{
	struct nbd_command *cmd;
	struct header h;

	if (nbd_input_bytes(c) < header_bytes(c))
		return NBD_MORE;
	h = parse_header(c);
	if (kill_if_garbage(c, &h))
		return NBD_AGAIN;
	if (h.type == NBD_CMD_DISC) {
		c->in_head = c->in_tail;
		c->state = NBD_CLOSING;
		c->has_left = true;
		return NBD_AGAIN;
	}
	if (h.type == NBD_CMD_BLOCK_STATUS && c->status.command)
		return NBD_STALL;
	if (!parse_contexts(c, &h))
		return NBD_MORE;
	if (c->env->is_paused)
		return NBD_STALL;
	if (!c->begun && c->env->may_begin && !c->env->may_begin(c->env, c))
		return NBD_STALL;
	cmd = nbd_command_new(c);
	if (!cmd)
		return NBD_STALL;
	c->begun = true;
	execute_command(c, cmd, &h);
	return NBD_AGAIN;
}

enum nbd_step nbd_step_skip(struct nbd_conn *c)
{
	if (!nbd_input_skip(c))
		return NBD_MORE;
	c->state = NBD_COMMAND;
	return NBD_AGAIN;
}
