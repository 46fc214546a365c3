/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Pool of requests to the backend with their buffers: everything an NBD server needs per request.
 * Two classes: small (8 KiB: two blocks, enough for any 4 KiB range) and large (CO_CHUNK). Buffers
 * are page-aligned; the one freed last is handed out first: it is still in the processor's cache.
 *
 * The pool has few buffers at first. When all are in use it makes more, up to its size; the memory
 * of those that are not needed for a while goes back to the system. If that has no memory for more,
 * users wait as if the pool was as small as it is.
 *
 * Fairness: every user of the pool (a connection) has a struct nbd_share, and gets a buffer only
 * while it holds fewer than are free. One user alone can take half of the pool, n greedy ones
 * 1/(n+1) each. One buffer of each class is kept for every user that holds none, up to `users` of
 * them: clients that never read their replies cannot keep others from going on.
 */
#ifndef XBD_NBD_POOL_H
#define XBD_NBD_POOL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "coordinator/request.h"

#define NBD_SMALL (2 * XBD_BLOCK_SIZE)
#define NBD_LARGE CO_CHUNK

enum nbd_class { NBD_CLASS_SMALL, NBD_CLASS_LARGE, NBD_CLASSES };

/* What one user holds, and its place in the queue for more. Zero it once; it must live as long as
 * the pool, because the last buffers may come back after its user is gone. */
struct nbd_share {
	uint32_t held[NBD_CLASSES];
	bool waiting;
	struct nbd_share *next;
};

struct nbd_command;

/* One piece of what is sent to a client: a header, then bytes of a buffer. */
struct nbd_piece {
	struct nbd_piece *next;
	const uint8_t *body;
	uint32_t body_len;
	uint8_t head_len;
	uint8_t kind;	   /* enum nbd_piece_kind */
	uint8_t operation; /* the last one of a command's reply: enum latency_operation */
	uint8_t head[40];
	uint64_t begin_ns; /* ... and when the command began; 0 = any other piece */
};

/* One request to the backend: a command of a client, or a part of it. */
struct nbd_io {
	struct co_req req;
	struct nbd_io *next; /* in the free list, or in that of a command */
	struct nbd_pool *pool;
	struct nbd_share *share;
	struct nbd_command *command; /* set when it is given to the backend */
	uint64_t begin_ns;	     /* likewise */
	uint8_t *buffer;	     /* req.buf may be changed, this not */
	uint8_t class;
	bool touched;		/* the buffer may take memory */
	struct nbd_piece reply; /* READ: the data that it has read */
};

struct nbd_pool {
	struct nbd_io *ios[NBD_CLASSES], *free[NBD_CLASSES];
	uint8_t *buffers[NBD_CLASSES];
	uint32_t count[NBD_CLASSES];	   /* most there can be */
	uint32_t made[NBD_CLASSES];	   /* there are */
	uint32_t nfree[NBD_CLASSES];	   /* not in use, made or not ... */
	uint32_t nfree_least[NBD_CLASSES]; /* ... since nbd_pool_trim */
	size_t touched_bytes;		   /* of buffers that may take memory */
	bool refused;	/* the system had no memory for more; reset it when users try again */
	uint32_t users; /* most there will be at once; set after nbd_pool_init */
	uint32_t holders[NBD_CLASSES]; /* of them, those that hold something */
	uint8_t *mem;
	size_t mem_bytes;
	struct nbd_share *wait_head, **wait_tail;
	/* Called when a buffer has come back while a user waits for one. May be NULL. */
	void (*freed)(struct nbd_pool *p);
	void *owner;
};

/* A third of mem_bytes goes to small buffers. -EINVAL if there would be fewer than 8 of a class,
 * -ENOMEM. */
int nbd_pool_init(struct nbd_pool *p, size_t mem_bytes);
/* Give the memory of buffers that nobody has needed since the last call back to the system. */
void nbd_pool_trim(struct nbd_pool *p);
/* No request of the pool may be in use any more. */
void nbd_pool_free(struct nbd_pool *p);

/*
 * A request whose buffer holds `bytes` (0..NBD_LARGE), with req zeroed except buf, refs = 1, and
 * release: the last co_req_put gives it back. NULL: the share has to wait, and is queued.
 */
struct nbd_io *nbd_pool_get(struct nbd_pool *p, struct nbd_share *s, size_t bytes);

/* The share that has waited longest, taken off the queue; NULL if none waits. */
struct nbd_share *nbd_pool_next_waiter(struct nbd_pool *p);
/* Take a share off the queue, if it is there. */
void nbd_pool_unwait(struct nbd_pool *p, struct nbd_share *s);

#endif
