/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Shared by the files of the connection's state machine. A file calls only those that stand above
 * it here.
 */
#ifndef XBD_NBD_CONN_PRIVATE_H
#define XBD_NBD_CONN_PRIVATE_H

#include "base/assert.h"
#include "serve/frontend/nbd/conn.h"

/* How a step of the parser ended. */
enum nbd_step {
	NBD_AGAIN, /* something was done: go on */
	NBD_MORE,  /* needs more bytes */
	NBD_STALL  /* needs a buffer, a slot or room for output */
};

/* What a piece of output is part of (struct nbd_piece.kind): that is given back once it is sent. */
enum nbd_piece_kind { NBD_PIECE_TEXT, NBD_PIECE_PART, NBD_PIECE_COMMAND };

#define NBD_COUNT(c, name) ((c)->env->count->name++)

/* Bytes that are here and not parsed yet. */
static inline size_t nbd_input_bytes(const struct nbd_conn *c)
{
	return c->in_tail - c->in_head;
}

/* Throw away what is here of the c->skip bytes that nobody wants; true = all of them are gone. */
static inline bool nbd_input_skip(struct nbd_conn *c)
{
	size_t n = nbd_input_bytes(c);

	n = n < c->skip ? n : (size_t)c->skip;
	c->in_head += n;
	c->skip -= n;
	return !c->skip;
}

/* inflight.c: the commands in progress */
/* NULL: all slots are in use. */
struct nbd_command *nbd_command_new(struct nbd_conn *c);
void nbd_command_free(struct nbd_command *cmd);
/* It gets no reply, and is freed as soon as no part is outstanding. */
void nbd_command_abandon(struct nbd_command *cmd);
/* Queries the next context of the BLOCK_STATUS in progress. */
void nbd_command_query_status(struct nbd_conn *c);

/* output.c */
/* Append to the output; `cmd` is the command it answers, NULL in the handshake. */
void nbd_output_append(struct nbd_conn *c, struct nbd_command *cmd, struct nbd_piece *piece);
/* No reply is being streamed any more: those held back can go. */
void nbd_output_end_stream(struct nbd_conn *c);
/* Nothing of it will be sent: give all buffers back. */
void nbd_output_clear(struct nbd_conn *c);

/* close.c has only functions of conn.h. */

/* reply.c: what a command is answered */
/* The final reply, without data; cmd->error says how it went. Frees cmd once it is sent. */
void nbd_reply(struct nbd_command *cmd);
/* A READ whose data has to be sent in order, as one piece of the protocol. */
bool nbd_read_is_ordered(const struct nbd_command *cmd);
/* Put the data of such a READ into the output, as far as it can go now. */
void nbd_read_advance(struct nbd_command *cmd);
/* `done` of the channel. */
void nbd_reply_completed(struct blk_request *req);

/* issue.c: commands go to the block layer */
/* contexts: of a BLOCK_STATUS, as nbd_block_status.todo. */
void nbd_issue_start(struct nbd_conn *c, struct nbd_command *cmd, uint32_t contexts);
enum nbd_step nbd_step_payload(struct nbd_conn *c);
enum nbd_step nbd_step_issue(struct nbd_conn *c);
/* PAYLOAD: `bytes` have been received straight into the buffer of c->payload. */
void nbd_payload_received(struct nbd_conn *c, size_t bytes);

/* command.c: from bytes to commands */
enum nbd_step nbd_step_command(struct nbd_conn *c);
enum nbd_step nbd_step_skip(struct nbd_conn *c);

/* option.c, meta_context.c: one function for each option of the handshake. `data` has `len` bytes.
 */
#define X(name, value, handler)                                                                    \
	void nbd_option_##handler(struct nbd_conn *c, uint32_t opt, const uint8_t *data,           \
				  uint32_t len);
NBD_OPTIONS(X)
#undef X
void nbd_option_reply(struct nbd_conn *c, uint32_t opt, uint32_t type, const void *data,
		      uint32_t len);
void nbd_option_reply_invalid(struct nbd_conn *c, uint32_t opt);
void nbd_option_reply_unknown(struct nbd_conn *c, uint32_t opt);
void nbd_finish_handshake(struct nbd_conn *c);
/* Room for `len` bytes at the end of the text that is to be sent. */
uint8_t *nbd_text_append(struct nbd_conn *c, uint32_t len);
/* Does a client that asks for this name mean our export? For "", see env->requires_name. */
bool nbd_is_export_name(const struct nbd_conn *c, const uint8_t *name, uint32_t len);
void nbd_option_refuse_name(struct nbd_conn *c, uint32_t opt);

/* handshake.c */
void nbd_greet(struct nbd_conn *c);
enum nbd_step nbd_step_greet(struct nbd_conn *c);
enum nbd_step nbd_step_option(struct nbd_conn *c);
enum nbd_step nbd_step_option_skip(struct nbd_conn *c);

#endif
