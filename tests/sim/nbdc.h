/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * NBD between the clients and a coordinator: the real machine of the server, fed with bytes by
 * clients that speak NBD. Requests look as if they were given to the coordinator itself.
 */
#ifndef SIM_NBDC_H
#define SIM_NBDC_H

#include "serve/frontend/nbd/conn.h"
#include "frontend.h"

#define NBDC_CONNS 4u  /* slots; some may belong to connections that are ending */
#define NBDC_CMDS  96u /* of all clients of a host */
#define NBDC_IN	   (CO_CHUNK + 64u)

/* A command of a client. */
struct ncmd {
	struct co_req *r;
	struct ncmd *next;
	uint8_t head[NBD_EXT_BYTES];
	uint32_t sent; /* bytes */
	uint64_t handle;
};

/* LEAVING: sends no more than it has, and waits for the answers. GONE: hung up. */
enum nphase { NP_FREE, NP_GREETING, NP_OPTIONS, NP_READY, NP_LEAVING, NP_GONE };

/* Both ends of one connection. */
struct nbdc {
	struct nbd_side *side;
	uint8_t phase; /* enum nphase: the client's */
	bool structured, extended;
	bool disc;	 /* LEAVING: says so by a command, at the end */
	bool eof;	 /* the server knows that the client sends no more */
	uint64_t number; /* by order of opening */
	struct ncmd *queue, **queue_tail;
	struct ncmd *flight; /* sent, not answered */
	uint32_t have, need; /* of the message that is coming in */
	uint32_t nwire, wire_at;
	uint8_t *wire; /* options; when the client has gone, what is still under way */
	uint8_t *in;
	struct sim_channel channel;
	struct nbd_conn conn;
};

/* The NBD server of one host and the clients of it. */
struct nbd_side {
	struct host *h;
	struct nbd_env env;
	struct nbd_counters count;
	uint64_t handles, opened;
	struct ncmd *free, *waiting; /* for a connection */
	struct ncmd cmd[NBDC_CMDS];
	struct nbdc conn[NBDC_CONNS];
};

/* After front_start. */
void nbdc_start(struct host *h);
/* Like co_submit; -ENOTCONN: the client hung up, nobody knows what became of the request. */
void nbdc_submit(struct host *h, struct co_req *r);
/* End of a turn: move bytes. */
void nbdc_run(struct host *h);

/* nbdwire.c: the client's end. */
void nbdc_greeted(struct nbdc *c);
/* Bytes from the server. */
void nbdc_take(struct nbdc *c, const uint8_t *p, size_t n);
/* Next bytes to the server, at most max. */
size_t nbdc_give(struct nbdc *c, uint8_t *to, size_t max);
void nbdc_encode(struct nbdc *c, struct ncmd *m);
void nbdc_end(struct nbdc *c, struct ncmd *m, int res);

#endif
