/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Shared by the files of the NBD server: its struct, and a session for each connection, which is
 * the state machine (conn.h), its socket, and the I/O under way on it. A file calls only those that
 * stand above it here.
 */
#ifndef XBD_NBD_SERVER_PRIVATE_H
#define XBD_NBD_SERVER_PRIVATE_H

#include "base/container.h"
#include "base/list.h"
#include "serve/frontend/admission.h"
#include "serve/frontend/nbd/conn.h"
#include "serve/frontend/nbd/server.h"
#include "serve/frontend/nbd/socket.h"
#include "serve/frontend/nbd/tls.h"

#define NBD_SEND_IOV	256u
#define NBD_KEEPALIVE_S 60
#define NBD_TLS_BYTES	((size_t)NBD_TLS_IN_BYTES + NBD_TLS_OUT_BYTES)

/* How a process has used its connections. A later value outranks an earlier one. */
enum nbd_use { NBD_USE_NONE, NBD_USE_COMPLETE, NBD_USE_INTERRUPTED };

struct nbd_session {
	struct nbd_server *server;
	struct nbd_session *next_free;
	struct list_node ready_link; /* in the server's list of sessions with something to do */
	struct blk_channel channel;
	struct loop_cb on_recv, on_send;
	uint64_t opened_ns, number; /* number: by order of opening */
	uint64_t sent_ns;	    /* when the send that is under way was started */
	int fd;			    /* -1 = slot not in use */
	bool receiving, sending;    /* I/O that is under way */
	bool running, stopping;
	bool tcp;
	bool must_trim;	    /* as soon as the kernel has no receive buffer */
	bool is_parked;	    /* another process continues the connection */
	bool is_evicted;    /* a new connection waits for its slot */
	bool listens;	    /* its client took replies after it had ended its side */
	bool refused;	    /* the log was told why it gets no further */
	bool lingers;	    /* it is closed only when the client has ended its side, too */
	bool is_old_writer; /* its client knows: a request was refused */
	bool has_written;   /* it, or a closed connection of its client */
	enum nbd_use use;   /* of the client's closed connections */
	struct nbd_identity identity;
	struct admission admission;
	struct sockaddr_storage peer;
	struct nbd_tls tls;
	struct nbd_ticket ticket; /* for the credentials of its TLS handshake */
	struct msghdr recv_msg, send_msg;
	struct iovec recv_iov[NBD_RECV_IOV], send_iov[NBD_SEND_IOV];
	struct nbd_conn conn;
};

/* A socket on which connections are accepted. */
struct nbd_listener {
	struct loop_cb on_accept;
	struct nbd_server *server;
	int fd;		/* -1 = none */
	int waiting_fd; /* accepted, and waits for the slot of an evicted session; -1 = none */
	bool accepting, retry;
	uint8_t tls; /* enum nbd_tls_rule */
};

/* What the log was told of refused clients since then: many clients shall not make many lines. */
struct nbd_refusals {
	uint64_t since_ns;
	unsigned logged, not_logged;
};

struct nbd_server {
	struct loop *loop;
	struct loop_task *task;
	struct nbd_env env;
	struct nbd_counters count;
	struct blk_stats stats;
	struct nbd_callbacks callbacks;
	struct nbd_listener local, tcp; /* only the second has a socket */
	struct nbd_refusals refusals;
	struct nbd_credentials *credentials; /* NULL = no TLS */
	uint8_t *tls_buffers;		     /* for each session */
	struct loop_calls *calls;
	struct nbd_renewal *renewal; /* NULL = none is in progress */
	uint64_t tickets, tickets_served;
	struct loop_timer check_timer;
	uint64_t handshake_ns;	 /* how long a handshake may take */
	uint64_t drain_began_ns; /* when nbd_server_shutdown was called */
	struct nbd_session *sessions, *free;
	struct list ready;  /* sessions with something to do in this turn */
	unsigned nsessions; /* slots that were ever used; the others take no memory */
	unsigned sessions_max, conns_max, open, open_tcp;
	uint16_t port;
	bool draining;
	bool retry; /* a session waits until another one's client has got all its replies */
};

/* schedule.c: when a session is looked at next */
/* There is something to do for it before the turn ends. */
void nbd_session_schedule(struct nbd_session *ss);
/* Look at all sessions in a while: one may take too long. */
void nbd_server_check_later(struct nbd_server *s);
/* The same, in the next iteration of the loop. */
void nbd_server_check_soon(struct nbd_server *s);
/* Like nbd_server_check_later, and run those again that are stalled or wait for credentials. */
void nbd_server_retry_later(struct nbd_server *s);
/* Run them again before the turn ends. */
void nbd_server_retry_now(struct nbd_server *s);

/* refusal.c */
/* Tell the log which client the server turns away, and why. */
void nbd_log_refusal(struct nbd_server *s, const struct sockaddr_storage *peer, const char *cause);
/* The same, once for a session. */
void nbd_session_log_refusal(struct nbd_session *ss, const char *cause);

/* renewal.c */
/* Requires that one is in progress. */
void nbd_renewal_run(struct nbd_server *s);
void nbd_renewal_stop(struct nbd_server *s);

/* tls_session.c: a session whose bytes pass through TLS */
/* The client was told to begin with TLS. It may have to wait for the credentials. */
void nbd_tls_session_start(struct nbd_session *ss);
/* Move bytes between TLS records and the state machine until one of them has to wait. True: what
 * the state machine waited for may be there now. */
bool nbd_tls_session_run(struct nbd_session *ss);
/* There are records that the client is still to get before the connection ends. */
bool nbd_tls_session_has_output(const struct nbd_session *ss);
/* Discards the unused part of its buffers. No receive may be in flight. */
void nbd_tls_session_trim(struct nbd_session *ss);
/* Send the last record, which tells the client that nothing more comes. */
void nbd_tls_session_end(struct nbd_session *ss);

/* peer.c */
/* What the client has closed. One system call. */
enum nbd_peer { NBD_PEER_SENDS, NBD_PEER_SENT_ALL, NBD_PEER_GONE };
enum nbd_peer nbd_session_peer_state(const struct nbd_session *ss);
/* The client has not closed the connection, and its host has just responded. */
bool nbd_session_is_in_use(const struct nbd_session *ss);
/* Tells the block layer where a TCP client is. */
void nbd_session_set_remote(struct nbd_session *ss);
/* See struct nbd_env. */
enum blk_presence nbd_session_probe(struct nbd_env *env, struct nbd_conn *c);

/* writer.c */
void nbd_writer_open(struct nbd_session *ss);
/* Before the first command, when the client's earlier connections are known to be closed. */
void nbd_writer_admit(struct nbd_session *ss);
/* See struct nbd_env. */
void nbd_writer_begin(struct nbd_env *env, struct nbd_conn *c);
void nbd_writer_displace(struct nbd_env *env, struct nbd_conn *c);
/* The channel is fenced; before replies are sent. */
void nbd_writer_refuse(struct nbd_session *ss);
void nbd_writer_close(struct nbd_session *ss);

/* session.c */
/* A connection from `peer` was accepted, and a slot is free. admission: NULL = none. */
struct nbd_session *nbd_session_open(struct nbd_listener *li, int fd,
				     const struct sockaddr_storage *peer,
				     const struct admission *admission);
/* Parse on, start what I/O can be started, or bring the connection to its end. */
void nbd_session_run(struct nbd_session *ss);
/* See struct nbd_env. */
void nbd_session_trim(struct nbd_env *env, struct nbd_conn *c);
/* End it at once, without waiting for the client. */
void nbd_session_kill(struct nbd_session *ss);

/* listener.c */
/* Accept connections, unless that is under way or the server ends. */
void nbd_listener_start(struct nbd_listener *li);
void nbd_listener_close(struct nbd_listener *li);

/* supervise.c */
/* May the first command of a connection be executed? See struct nbd_env. */
bool nbd_session_may_begin(struct nbd_env *env, struct nbd_conn *c);
void nbd_server_check(struct loop_timer *t);

static inline struct nbd_session *nbd_session_of(struct nbd_conn *c)
{
	return container_of(c, struct nbd_session, conn);
}

#endif
