/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Shared by the files of the connection's state machine. A file calls only those that stand above
 * it here.
 */
#ifndef XBD_NBD_CONN_PRIVATE_H
#define XBD_NBD_CONN_PRIVATE_H

#include "base/assert.h"
#include "frontend/nbd/conn.h"

/* How a step of the parser ended. */
enum nbd_step {
	NBD_AGAIN, /* something was done: go on */
	NBD_MORE,  /* needs more bytes */
	NBD_STALL  /* needs a buffer, a slot or room for output */
};

/* What a piece of output is part of (struct nbd_piece.kind): that is given back once it is sent. */
enum nbd_piece_kind { NBD_PIECE_TEXT, NBD_PIECE_IO, NBD_PIECE_COMMAND };

#define NBD_COUNT(c, name) ((c)->env->count->name++)

/* For latencies, which need no more than the time of the turn; 0 = they are not measured. */
static inline uint64_t nbd_now_ns(const struct nbd_conn *c)
{
	return c->env->now_ns ? *c->env->now_ns : 0;
}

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
/* It gets no reply. It is freed when the backend has finished its requests: maybe now. */
void nbd_command_abandon(struct nbd_command *cmd);
/* Keep a request that the backend has finished until those before it are finished, too. */
void nbd_command_keep(struct nbd_command *cmd, struct nbd_io *io);
struct nbd_io *nbd_command_take_finished(struct nbd_command *cmd);
void nbd_command_drop_finished(struct nbd_command *cmd);
/* Give back the buffer with runs that a BLOCK_STATUS holds, if there is one. */
void nbd_status_drop_runs(struct nbd_block_status *s);

/* output.c */
void nbd_output_init(struct nbd_output *o);
/* Append to the output; `cmd` is the command it answers, NULL in the handshake. */
void nbd_output_append(struct nbd_conn *c, struct nbd_command *cmd, struct nbd_piece *piece);
/* No reply is being streamed any more: those held back can go. */
void nbd_output_end_stream(struct nbd_conn *c);
/* Nothing of it will be sent: give all buffers back. */
void nbd_output_clear(struct nbd_conn *c);

/* close.c has only functions of conn.h. */

/* reply.c: what a command is answered */
/* Write the header of a chunk at `p`; returns the byte after it. */
uint8_t *nbd_put_chunk(uint8_t *p, const struct nbd_command *cmd, unsigned flags, unsigned type,
		       uint32_t len);
/* The final reply, without data; cmd->error says how it went. Frees cmd once it is sent. */
void nbd_reply(struct nbd_command *cmd);
/* A READ whose data has to be sent in order, as one piece of the protocol. */
bool nbd_read_is_ordered(const struct nbd_command *cmd);
/* Put the data of such a READ into the output, as far as it can go now. */
void nbd_read_advance(struct nbd_command *cmd);
/* The backend has finished a part of a READ: of one that is ordered, or of any other. */
void nbd_read_reply_ordered(struct nbd_command *cmd, struct nbd_io *io);
void nbd_read_reply_part(struct nbd_command *cmd, struct nbd_io *io);

/* backend.c */
/* Give the backend a request for `len` bytes of the export from cmd->issued_to on. */
void nbd_backend_submit(struct nbd_command *cmd, struct nbd_io *io, enum co_kind kind,
			uint32_t len);

/* block_status.c: the command BLOCK_STATUS, one at a time */
void nbd_status_start(struct nbd_conn *c, struct nbd_command *cmd);
void nbd_status_run(struct nbd_conn *c);

/* issue.c: commands cut into requests for the backend */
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
/* Room for `len` bytes at the end of the text that is to be sent. */
uint8_t *nbd_text_append(struct nbd_conn *c, uint32_t len);
/* Does a client that asks for this name mean our export? The empty name does. */
bool nbd_is_export_name(const struct nbd_conn *c, const uint8_t *name, uint32_t len);

/* handshake.c */
void nbd_greet(struct nbd_conn *c);
enum nbd_step nbd_step_greet(struct nbd_conn *c);
enum nbd_step nbd_step_option(struct nbd_conn *c);
enum nbd_step nbd_step_option_skip(struct nbd_conn *c);

#endif
