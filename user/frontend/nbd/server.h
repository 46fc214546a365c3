/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * NBD server on the event loop: listens on a Unix socket, a TCP address or both, and turns what
 * clients ask for into requests to one backend. One export, many connections at once
 * (CAN_MULTI_CONN: the backend must make a FLUSH cover what completed on any of them).
 *
 * The callbacks of the loop only take bytes in. The owner calls nbd_server_run in every turn, when
 * the backend has completed what it can: it sends the replies of the turn together.
 *
 * Memory for requests is taken when they come, up to mem_bytes. No call may come from another
 * thread than the loop's.
 *
 * The files of this directory, in the order in which a command passes through them:
 *   socket       opens the sockets to listen on
 *   listener     accepts connections
 *   session      one connection: its socket, with tls_session and tls if it uses TLS
 *   conn         the NBD protocol of one connection as a state machine without I/O:
 *     handshake    greeting and options
 *     option       one function for each option; meta_context has those about metadata contexts
 *     command      headers of commands, parsed and checked
 *     issue        commands cut into requests; block_status does it for BLOCK_STATUS
 *     backend      requests to the backend and their outcomes
 *     reply        replies made of the outcomes
 *     output       the bytes for the client
 *     inflight     the commands in progress; close: how a connection ends
 *   hold         requests that wait while another host has the volume; peer: is their client there?
 *   pool         requests with their buffers, shared fairly by all connections
 *   schedule, supervise, refusal    which session runs next, time limits, lines for the log
 *   credentials  certificates or pre-shared keys (psk) for TLS; tls_file reads their files
 *   wire, counters    numbers of the protocol; what is counted
 */
#ifndef XBD_NBD_SERVER_H
#define XBD_NBD_SERVER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

#include "coordinator/request.h"
#include "io/loop.h"
#include "frontend/nbd/counters.h"

#define NBD_WHY 256

/*
 * Where requests go. submit is called with refs = 1 and done and release set; it keeps a reference
 * of its own for as long as it needs the buffer. The outcome comes by req->done, once, and never
 * from inside submit. submit is called from callbacks of the loop and from nbd_server_run, but
 * never from inside done or release.
 */
struct nbd_backend {
	void *ctx;
	void (*submit)(void *ctx, struct co_req *req);
	/* May a client from this address connect over TCP? NULL: all may. */
	bool (*admit)(void *ctx, const struct sockaddr *peer);
	/* A line for the log: which client was refused, and why. May be NULL. */
	void (*report)(void *ctx, const char *text);
};

struct nbd_credentials;
struct nbd_socket_access;

struct nbd_export {
	const char *name;	 /* 1..255 bytes; the empty name means this export too */
	const char *description; /* up to 255 bytes; may be NULL */
	uint64_t size;		 /* bytes */
	bool read_only;
};

struct nbd_server_config {
	struct nbd_export export; /* strings are copied */
	const char *unix_path;	  /* NULL = none */
	/* Group and mode of its socket; NULL = 0660: its group may connect too. */
	const struct nbd_socket_access *unix_access;
	const struct sockaddr_storage *tcp; /* NULL = none */
	/* Clients may use TLS; it outlives the server. NULL = no TLS. */
	struct nbd_credentials *credentials;
	bool tcp_tls; /* clients must use TLS over TCP */
	/* Without that, an address that is not loopback is refused with -EACCES unless this is
	 * set. */
	bool tcp_insecure;
	unsigned conns_max; /* 0 = 64, at most 1024 */
	size_t mem_bytes;   /* request buffers take at most; 0 = 96 MiB or more; at least 4 MiB */
	unsigned handshake_ms; /* a client that takes longer is closed; 0 = 10000 */
	bool accepts_later;    /* clients that connect wait for nbd_server_accept */
};

struct nbd_server;

/*
 * Listen. Errors: -EADDRINUSE (a living server has the socket), -EEXIST (something that is not a
 * socket is at unix_path), -EACCES, -EINVAL, -ENOMEM, other errno values of socket calls; then
 * `why` (NBD_WHY bytes) says in words what went wrong. A socket file left by a dead process is
 * replaced.
 */
int nbd_server_open(struct nbd_server **out, struct loop *l, const struct nbd_server_config *cfg,
		    const struct nbd_backend *be, char *why);

void nbd_server_accept(struct nbd_server *s);

/* The server's part of a turn of the loop: sessions go on, replies are sent. */
void nbd_server_run(struct nbd_server *s);
/* Something has come since nbd_server_run: call it again before the loop sleeps. */
bool nbd_server_has_work(const struct nbd_server *s);

/* From now on requests are held back: the backend gets none. A FLUSH is answered. */
void nbd_server_hold(struct nbd_server *s);
/* A request that ends with -XBD_EFENCED does not fail, but is held, as are all after it. */
void nbd_server_hold_when_fenced(struct nbd_server *s, bool holds);
struct nbd_holding {
	unsigned held, at_backend; /* requests */
	bool writer_waits;	   /* some are of a connection that has written here before */
};
struct nbd_holding nbd_server_holding(const struct nbd_server *s);
/* If one connection has written, all that are open count so: a client may have several. */
void nbd_server_note_writers(struct nbd_server *s);
/* Connections that have written get errors for as long as they last. Returns how many more. */
unsigned nbd_server_fence_writers(struct nbd_server *s);
/* The backend gets what was held, in nbd_server_run, unless the client has left. */
void nbd_server_resume(struct nbd_server *s);

/*
 * Stop accepting and reading, let the backend finish what it was given, send those replies, close
 * all connections, then call `fn` from nbd_server_run (once; also if nothing ran). Requests not
 * given to the backend are dropped without a reply: a client that reconnects sends them again. A
 * backend that never completes (no quorum) keeps it waiting; nbd_server_close ends that.
 */
void nbd_server_shutdown(struct nbd_server *s, void (*fn)(void *ctx), void *ctx);

/*
 * Close everything and free it; s may be NULL. Not from inside a callback. The backend must not
 * touch any request from this call on: after nbd_server_shutdown's callback it holds at most
 * references to buffers of completed WRITEs, which it has to drop (or forget) first.
 */
void nbd_server_close(struct nbd_server *s);

const struct nbd_counters *nbd_server_counters(const struct nbd_server *s);
const struct nbd_latencies *nbd_server_latencies(const struct nbd_server *s);
/* Connections open now. */
unsigned nbd_server_conns(const struct nbd_server *s);
/* Port of the TCP socket (useful when 0 was asked for); 0 if there is none. */
uint16_t nbd_server_port(const struct nbd_server *s);
/* A volume that has grown: connections made from now on see the new size. */
void nbd_server_resize(struct nbd_server *s, uint64_t size);

#endif
