/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The pool of parts with their block-aligned buffers, in two classes: small (two blocks, enough for
 * any 4 KiB range) and large (CO_CHUNK). The buffer freed last is reused first, while it is still
 * in the CPU cache.
 *
 * The pool grows on demand up to its limit, and returns memory that stays unused. If the system has
 * no memory, users wait as if the pool were at its limit.
 *
 * Fairness: a user gets a buffer only while it holds fewer than are free. One user can take half of
 * the pool, n greedy users 1/(n+1) each. One buffer per class is reserved for each user that holds
 * none, so clients that never read their replies cannot block others.
 */
#ifndef XBD_BLOCK_POOL_H
#define XBD_BLOCK_POOL_H

#include "base/list.h"
#include "base/pages.h"
#include "engine/coordinator/request.h"

#define BLK_SMALL (2 * XBD_BLOCK_SIZE)
#define BLK_LARGE CO_CHUNK

enum blk_class { BLK_CLASS_SMALL, BLK_CLASS_LARGE, BLK_CLASSES };

/* One user of the pool. */
struct blk_share {
	uint32_t held[BLK_CLASSES];
	struct list_node link; /* while it waits for a buffer */
};

/* A piece of a request that the volume accepts as one. */
struct blk_part {
	uint64_t offset;
	uint32_t len;
	int result;
	uint8_t *data;
	_Alignas(8) uint8_t scratch[72]; /* for a front end that has taken the part */

	/* private */
	struct co_req req;
	struct list_node link; /* free, held, or complete */
	struct blk_pool *pool;
	struct blk_share *share;
	struct blk_request *request;
	uint8_t *buffer;
	uint64_t begin_ns;
	uint8_t class;
	bool touched;	 /* the buffer was used since it was last discarded */
	bool is_surplus; /* during blk_pool_trim: to be discarded */
	bool in_flight;
	bool is_merged; /* in flight within a larger part */
};

struct blk_pool_class {
	struct blk_part *parts;
	uint8_t *buffers;
	struct list free;
	uint32_t limit, committed, made;
	uint32_t nfree;	    /* not in use, made or not */
	uint32_t nfree_min; /* since blk_pool_trim */
	uint32_t holders;   /* users that hold at least one */
};

struct blk_pool {
	struct blk_pool_class class[BLK_CLASSES];
	const struct page_ops *pages;
	uint8_t *mem;
	size_t mem_bytes, touched_bytes;
	uint32_t users_max;
	struct list waiters;
	/* Set by the pool, cleared by its owner. */
	bool freed;   /* a buffer came back while users wait */
	bool refused; /* the system had no memory */
};

/* A third of mem_bytes goes to small buffers. -EINVAL: too few buffers for the users; -ENOMEM. */
int blk_pool_init(struct blk_pool *p, const struct page_ops *pages, size_t mem_bytes,
		  uint32_t users_max);
void blk_pool_free(struct blk_pool *p);
/* Returns the memory of buffers that were not needed since the last call. */
void blk_pool_trim(struct blk_pool *p);

/* A part whose buffer holds `bytes` (up to BLK_LARGE). NULL: the share is queued as a waiter. */
struct blk_part *blk_pool_get(struct blk_pool *p, struct blk_share *s, size_t bytes);
/* Removes the longest waiter from the queue; NULL = none. */
struct blk_share *blk_pool_next_waiter(struct blk_pool *p);

static inline void blk_part_put(struct blk_part *part)
{
	co_req_put(&part->req);
}

#endif
