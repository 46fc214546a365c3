/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The NBD front end: a server on the event loop that is given local connections, and may listen on
 * a TCP address. It opens a channel of the block layer for each connection.
 *
 * The callbacks of the loop only receive, and wake the owner's task. That calls nbd_server_run
 * after blk_run, which sends the iteration's replies together. All calls come from the loop's
 * thread.
 *
 * The files of this directory, in the order in which a command passes through them:
 *   socket       opens the TCP socket
 *   listener     accepts connections
 *   session      one connection: its socket, with tls_session and tls if it uses TLS
 *   conn         the protocol of one connection, as a sans-I/O state machine:
 *     handshake    greeting and options
 *     option       one function per option; meta_context has those for metadata contexts
 *     command      parses and checks command headers
 *     issue        passes commands to the block layer
 *     reply        turns completions into replies
 *     output       the bytes for the client
 *     inflight     the commands in progress; close: how a connection ends
 *   parking      connections pass to another process; greeter: begins them without a volume
 *   peer         whether the client is still there
 *   writer       old writers that reconnect; identity: how a client is recognized
 *   schedule, supervise, refusal    which session runs next, timeouts, log messages
 *   credentials  certificates or pre-shared keys (psk) for TLS; tls_file reads their files
 *   renewal      reloads them
 *   wire, counters    protocol constants; statistics
 */
#ifndef XBD_NBD_SERVER_H
#define XBD_NBD_SERVER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

#include "engine/block/block.h"
#include "sys/io/loop_call.h"
#include "serve/frontend/nbd/counters.h"
#include "serve/frontend/nbd/identity.h"

#define NBD_WHY 256
/* So many connections to the Unix socket are accepted even while TCP clients use conns_max. */
#define NBD_UNIX_RESERVE 4u

enum nbd_writer { NBD_WRITER_NEW, NBD_WRITER_CURRENT, NBD_WRITER_OLD };

/* The records of clients that have written. They outlive the server. */
struct nbd_writer_ops {
	/* If it has one, the channel adopts it. */
	void (*recall)(void *ctx, const struct nbd_identity *id, struct blk_channel *ch);
	void (*remember)(void *ctx, const struct nbd_identity *id, enum nbd_writer writer);
	/* A machine has closed its last connection. May be NULL. */
	void (*depart)(void *ctx, const struct nbd_identity *id, const struct blk_channel *ch,
		       enum blk_departure_kind kind);
};

struct nbd_callbacks {
	void *ctx;
	/* May a client from this address connect over TCP? NULL: all may. */
	bool (*admit)(void *ctx, const struct sockaddr *peer);
	/* A line for the log: which client was refused, and why. May be NULL. */
	void (*report)(void *ctx, const char *text);
	const struct nbd_writer_ops *writers; /* NULL = every connection is a new client */
};

struct nbd_credentials;

struct nbd_export {
	const char *name;	 /* 1..255 bytes; "" means it too: see requires_name */
	const char *description; /* up to 255 bytes; may be NULL */
};

struct nbd_server_config {
	struct nbd_export export;	    /* strings are copied */
	const struct sockaddr_storage *tcp; /* NULL = none */
	/* Clients may use TLS; it outlives the server. NULL = no TLS. */
	struct nbd_credentials *credentials;
	struct loop_calls *calls; /* reloads them */
	bool tcp_tls;		  /* clients must use TLS over TCP */
	/* Without that, an address that is not loopback is refused with -EACCES unless this is
	 * set. */
	bool tcp_insecure;
	unsigned conns_max;    /* channels of the block layer; with TCP, plus NBD_UNIX_RESERVE */
	unsigned handshake_ms; /* a client that takes longer is closed; 0 = 10000 */
	struct nbd_callbacks callbacks;
	struct loop_task *task; /* NULL = the owner runs in every iteration */
	bool requires_name;	/* the default name does not mean this export */
};

struct nbd_server;

/* Errors are those of socket calls, with the cause in `why` (NBD_WHY bytes). */
int nbd_server_open(struct nbd_server **out, struct loop *l, struct blk *blk,
		    const struct nbd_server_config *cfg, char *why);

/* TCP clients wait until then. */
void nbd_server_accept(struct nbd_server *s);
/* Takes a new connection of a Unix socket. */
void nbd_server_take(struct nbd_server *s, int fd);

/* Starts zeroed. */
struct nbd_ticket {
	uint64_t number, until_ns;
};

/*
 * Reloads the TLS files if they have changed before the first call with this ticket. False: call it
 * again after nbd_server_run. If that takes seconds or fails, the old files stay in use.
 */
bool nbd_server_renew_credentials(struct nbd_server *s, struct nbd_ticket *t);

/* This host has got the volume: recalls the connected clients, before their requests resume. */
void nbd_server_verify_writers(struct nbd_server *s);

/* The server's part of a turn of the loop: sessions go on, replies are sent. */
void nbd_server_run(struct nbd_server *s);
/* Something has come since nbd_server_run: call it again before the loop sleeps. */
bool nbd_server_has_work(const struct nbd_server *s);

/*
 * Closes the connections that know an old size, after their requests in flight, and returns their
 * number. Clients without structured replies, such as the kernel, do not reconnect and are kept.
 */
unsigned nbd_server_drop_outdated(struct nbd_server *s);
/* The ID of a local process that is a client; 0 = none is known. */
uint64_t nbd_server_find_process(const struct nbd_server *s);

/*
 * Stops accepting and reading, and closes each connection once its issued requests are complete and
 * answered. Other requests are dropped without a reply: a client that reconnects resends them.
 */
void nbd_server_shutdown(struct nbd_server *s);
/* The shutdown is complete. Without a quorum that may never happen. */
bool nbd_server_is_drained(const struct nbd_server *s);

/*
 * Ends all connections. The volume must be stopped, because it may still refer to the channels.
 * False: the kernel still has requests; call it again when the task is woken. s may be NULL.
 */
bool nbd_server_disconnect(struct nbd_server *s);
/* Requires that, unless it has never accepted. s may be NULL. */
void nbd_server_close(struct nbd_server *s);

const struct nbd_counters *nbd_server_counters(struct nbd_server *s);
const struct blk_stats *nbd_server_stats(const struct nbd_server *s);
/* Open connections that have finished their handshake. */
unsigned nbd_server_conns(const struct nbd_server *s);
/* Those of them that cannot be parked. */
unsigned nbd_server_bound_conns(const struct nbd_server *s);
/* Port of the TCP socket (useful when 0 was asked for); 0 if there is none. */
uint16_t nbd_server_port(const struct nbd_server *s);

#endif
