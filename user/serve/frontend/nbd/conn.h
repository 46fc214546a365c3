/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The server side of one NBD connection as a sans-I/O state machine: bytes go in; requests to the
 * block layer and bytes to send come out. It owns no socket and no memory besides its struct.
 *
 *   GREET -> OPTION <-> OPTION_SKIP      handshake
 *              |    <-> STARTTLS          (the driver makes the stream a TLS one)
 *              v
 *           COMMAND -> PAYLOAD, ISSUE, SKIP -> COMMAND ...
 *              |
 *              v
 *           CLOSING (finish and answer what was begun) -> DEAD
 *
 * Each part of a WRITE is issued as soon as its data has arrived, and each part of a READ is sent
 * as soon as the protocol allows, so a command of up to 32 MiB needs only a few buffers at a time.
 * Without a buffer the connection stalls: it parses and receives nothing until one is free.
 *
 * The driver (the server, a test, a fuzzer) does
 *   n = nbd_conn_recv_iov(c, iov); receive; nbd_conn_received(c, bytes);
 *   n = nbd_conn_send_iov(c, iov, max); send; nbd_conn_sent(c, bytes);
 * with at most one of each under way, and calls nbd_conn_run after env->wake. When
 * nbd_conn_is_finished says so, it stops both and calls nbd_conn_clear until that returns true.
 */
#ifndef XBD_NBD_CONN_H
#define XBD_NBD_CONN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#include "base/queue.h"
#include "serve/frontend/nbd/counters.h"
#include "engine/block/block.h"
#include "serve/frontend/nbd/wire.h"

#define NBD_PAYLOAD_MAX	 (32u << 20)  /* bytes of READ or WRITE, as advertised */
#define NBD_IN_BYTES	 (256u << 10) /* receive buffer */
#define NBD_INFLIGHT_MAX 256u	      /* commands in progress on one connection */
#define NBD_OPT_DATA_MAX (16u << 10)  /* longer options are skipped and refused */
#define NBD_OPT_SKIP_MAX (1u << 20)   /* even longer ones end the connection */
#define NBD_OPTS_MAX	 1000u	      /* options in one handshake */
#define NBD_NAME_MAX	 255u	      /* bytes of the export's name and description */
#define NBD_TEXT_BYTES	 4096u	      /* replies to options that are not sent yet */
#define NBD_EXTENTS_MAX	 512u	      /* in one reply to BLOCK_STATUS */
#define NBD_CONTEXTS_MAX 16u	      /* metadata contexts that one connection has selected */
#define NBD_RECV_IOV	 2u

struct nbd_conn;

/* Whether a connection can use TLS, and whether it must before the volume is shown to it. */
enum nbd_tls_rule { NBD_TLS_NONE, NBD_TLS_OFFERED, NBD_TLS_REQUIRED };

/* What all connections of a server share. */
struct nbd_env {
	char name[NBD_NAME_MAX + 1], description[NBD_NAME_MAX + 1]; /* description "" = none */
	struct blk *blk;
	struct blk_stats *stats;
	struct nbd_counters *count;
	void *owner;
	bool requires_name; /* the default name means another export */
	bool is_paused;	    /* no further command begins */
	unsigned clients;   /* connections whose channel is open and no longer pending */
	/* The connection has something to send, or nbd_conn_run can get on. May come at any time.
	 */
	void (*wake)(struct nbd_env *env, struct nbd_conn *c);
	/* May the first command of a connection be executed? False: not yet; nbd_conn_run asks
	 * again. NULL: always. */
	bool (*may_begin)(struct nbd_env *env, struct nbd_conn *c);
	/* As in struct blk_channel_ops; may kill the connection. NULL: the client is present. */
	enum blk_presence (*probe)(struct nbd_env *env, struct nbd_conn *c);
	/* As in struct blk_channel_ops. May be NULL. */
	void (*begin_writing)(struct nbd_env *env, struct nbd_conn *c);
	void (*displaced)(struct nbd_env *env, struct nbd_conn *c); /* likewise */
	/* As in struct blk_channel_ops: time for nbd_conn_trim. May be NULL. */
	void (*trim)(struct nbd_env *env, struct nbd_conn *c);
	/* The client did something for which its connection gets no further. May be NULL. */
	void (*refused)(struct nbd_env *env, struct nbd_conn *c, const char *cause);
};

/* One piece of output: a header, then bytes of a buffer. */
struct nbd_piece {
	struct nbd_piece *next;
	const uint8_t *body;
	uint32_t body_len;
	uint8_t head_len;
	uint8_t kind; /* enum nbd_piece_kind */
	uint8_t op;   /* in the last piece of a reply: the command's enum blk_op ... */
	uint8_t head[40];
	uint64_t begin_ns; /* ... and its arrival; 0 in other pieces */
};

/* One command of a client, until its reply has been sent. */
struct nbd_command {
	struct blk_request req;
	struct nbd_conn *conn;
	struct nbd_command *next; /* in the list of free slots */
	uint64_t handle;
	uint64_t begin_ns;   /* when its header was read; 0 = not measured, or its reply has that */
	uint64_t replied_to; /* READ in order: the output has the data up to here */
	uint32_t error;	     /* the first one, NBD_E*; 0 = none */
	uint16_t flags;
	uint8_t type;
	bool active;	  /* the slot is in use */
	bool started;	  /* `req` is known to the block layer */
	bool issued;	  /* nothing of it is left to issue */
	bool streams;	  /* READ in order: sends what is there, does not wait for the rest */
	bool reply_begun; /* READ in order: the header of the reply is in the output */
	bool abandoned;	  /* gets no reply */
	struct nbd_piece reply;
};

/* What is to be sent to the client, in order. */
struct nbd_output {
	QUEUE(struct nbd_piece) ready;
	size_t sent; /* bytes of the first piece */
	/* A READ whose reply is one piece of the protocol, of which only the first parts are in
	 * the output so far: all other replies are held back until it is complete. */
	struct nbd_command *streamer;
	QUEUE(struct nbd_piece) held;
	bool is_ahead; /* the first byte of the next reply is in the output, or was sent */
};

enum nbd_state {
	NBD_GREET,
	NBD_OPTION,
	NBD_OPTION_SKIP,
	NBD_STARTTLS,
	NBD_COMMAND,
	NBD_PAYLOAD,
	NBD_ISSUE,
	NBD_SKIP,
	NBD_CLOSING,
	NBD_DEAD
};

/* The two numbers differ once a parked connection has outlived an older snapshot. */
struct nbd_context {
	uint16_t number; /* the client's ID, less NBD_CONTEXT_ID */
	uint16_t older;	 /* as in blk_extent_list; 0 = base:allocation */
	bool is_deleted; /* its own snapshot is gone */
};

/* The BLOCK_STATUS in progress; there is one at a time. */
struct nbd_block_status {
	struct nbd_command *command; /* until its reply is sent; NULL = none */
	uint32_t todo;	 /* bits: those of nbd_conn.context that are still to be reported */
	uint16_t number; /* of the context in `list` */
	struct blk_extent_list list;
	struct blk_extent extents[NBD_EXTENTS_MAX];
	uint8_t body[8 + 16 * NBD_EXTENTS_MAX]; /* of the reply */
};

struct nbd_conn {
	struct nbd_env *env;
	struct blk_channel *channel;
	uint8_t state;	 /* enum nbd_state */
	bool stalled;	 /* cannot parse on: waits for a buffer, a slot or room for output */
	bool begun;	 /* its first command was executed */
	bool has_left;	 /* the client has ended the connection */
	bool has_failed; /* the volume has failed a command, or the client did not wait for one */

	/* Agreed in the handshake. */
	bool fixed, no_zeroes, structured, extended;
	uint8_t ncontexts;
	struct nbd_context context[NBD_CONTEXTS_MAX];
	uint32_t next_listed; /* the option at in_head is answered up to this context; 0 = it is new
			       */
	uint8_t tls;	      /* enum nbd_tls_rule */
	bool secure;	      /* the stream is a TLS one */
	uint32_t options;     /* how many came so far */
	uint32_t skipped_option; /* OPTION_SKIP: which one */
	uint64_t skip;		 /* OPTION_SKIP, SKIP: bytes to throw away */

	struct nbd_command *current; /* PAYLOAD, ISSUE: being issued */
	struct blk_part *payload;    /* PAYLOAD: the part whose data is being received */
	uint32_t payload_received;

	uint32_t active; /* commands in progress */
	uint32_t nslots; /* slots of commands[] that were ever used */
	struct nbd_command *free;
	struct nbd_output output;
	struct nbd_piece text_piece; /* TEXT_BYTES: what of `text` is to be sent */
	size_t in_head, in_tail;     /* received and not parsed yet */
	struct nbd_block_status status;

	/* From status.extents on: buffers, which nbd_conn_init leaves as they are. */
	uint8_t text[NBD_TEXT_BYTES];
	struct nbd_command commands[NBD_INFLIGHT_MAX];
	uint8_t in[NBD_IN_BYTES];
};

/* A connection was made: the greeting is ready to be sent. It opens `channel`. The driver
 * may then set c->tls. */
void nbd_conn_init(struct nbd_conn *c, struct nbd_env *env, struct blk_channel *channel);

/* Directly after that, for a client that another server has greeted and brought to this state. */
void nbd_conn_resume(struct nbd_conn *c, enum nbd_state state);

/* It is in the middle of no option or command, apart from those that it has issued. */
static inline bool nbd_conn_is_at_boundary(const struct nbd_conn *c)
{
	return c->state == NBD_GREET || c->state == NBD_COMMAND ||
	       (c->state == NBD_OPTION && !c->next_listed);
}

/*
 * Where the next bytes go: 1 or 2 buffers (a large WRITE goes straight to its request's buffer).
 * 0 = nothing can be taken now. The buffers stay as they are until nbd_conn_received.
 */
unsigned nbd_conn_recv_iov(struct nbd_conn *c, struct iovec iov[NBD_RECV_IOV]);
/* `bytes` > 0 have been put there, in order. */
void nbd_conn_received(struct nbd_conn *c, size_t bytes);
/* Go on where the connection was stalled. */
void nbd_conn_run(struct nbd_conn *c);

/* Discards the memory that it does not use at the moment. No receive may be in flight. */
void nbd_conn_trim(struct nbd_conn *c);

/* The client waits for the server's side of a TLS handshake: all replies in the clear are sent, and
 * no byte that came before the handshake is left. */
bool nbd_conn_wants_tls(const struct nbd_conn *c);
/* The TLS handshake is over: from now on the bytes are those inside TLS. */
void nbd_conn_tls_ready(struct nbd_conn *c);

/* What is to be sent, up to `max` pieces; 0 = nothing. Stays valid until nbd_conn_sent. */
unsigned nbd_conn_send_iov(struct nbd_conn *c, struct iovec *iov, unsigned max);
void nbd_conn_sent(struct nbd_conn *c, size_t bytes);
bool nbd_conn_has_output(const struct nbd_conn *c);

/*
 * Sends the first byte of the next reply early: NBD has no message that a server may send at any
 * time. Requires a command in progress, and no output. False: a reply has begun already.
 */
bool nbd_conn_send_ahead(struct nbd_conn *c);

/* The client sends no more, but may listen: all commands that it sent whole are finished and
 * answered. Only after nbd_conn_recv_iov gave room, so that nothing waits to be parsed. */
void nbd_conn_input_ended(struct nbd_conn *c);
/* Take no more commands (client gone, shutdown); drop those not yet issued. */
void nbd_conn_drain(struct nbd_conn *c);
/* End it at once: nothing more is parsed or sent. */
void nbd_conn_kill(struct nbd_conn *c);
/* The connection is to be closed: it is dead, or all is finished and sent. */
bool nbd_conn_is_finished(const struct nbd_conn *c);
/* Kills it and frees its buffers, which the driver must have stopped using. True: the channel is
 * closed and the struct may be reused. False: parts are outstanding; call again after env->wake. */
bool nbd_conn_clear(struct nbd_conn *c);
/* The handshake is over, and commands are being taken. */
bool nbd_conn_in_transmission(const struct nbd_conn *c);

#endif
