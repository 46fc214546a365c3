/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * One client request to a volume, as the NBD server (or ublk, or the simulator) hands it to the
 * coordinator. Requests and their buffers come from a pool of the caller's; the coordinator never
 * allocates.
 *
 * Rules the caller keeps: a request does not cross a multiple of CO_CHUNK bytes of the volume
 * (READ, WRITE, MAP) or of CO_RANGE bytes (TRIM, ZERO, which are also block-aligned). READ and
 * WRITE may be any byte range; a WRITE that covers a block in part makes the coordinator read and
 * merge that block, serialised with other writes to it. MAP and EXTENTS are block-aligned; EXTENTS
 * may be of any length.
 *
 * A READ of the book fails with -XBD_ECORRUPT instead of -EIO if all members report the damage.
 *
 * Ownership: co_submit takes one reference besides the caller's. `done` is called once, never from
 * inside co_submit, when the outcome is known. A WRITE's buffer may be needed after that, until
 * slow replicas have it too: the buffer may be reused only when `refs` is 0, which `release`
 * reports. The caller drops its own reference by co_req_put().
 */
#ifndef XBD_CO_REQUEST_H
#define XBD_CO_REQUEST_H

#include <stdint.h>

#include "proto/wire.h"

#define CO_CHUNK ((uint64_t)XBD_OP_BLOCKS * XBD_BLOCK_SIZE)    /* 128 KiB */
#define CO_RANGE ((uint64_t)XBD_RANGE_BLOCKS * XBD_BLOCK_SIZE) /* 128 MiB */

enum co_kind { CO_READ, CO_WRITE, CO_TRIM, CO_ZERO, CO_FLUSH, CO_MAP, CO_EXTENTS };

/* CO_MAP: one byte per block. */
#define CO_MAP_ZERO    0x01 /* reads as zeroes */
#define CO_MAP_HOLE    0x02 /* takes no space */
#define CO_MAP_ASK     0x04 /* only in a struct co_run: some of it may hold data; CO_MAP tells */
#define CO_MAP_CHANGED 0x08 /* only in a struct co_run of a request with `older` */

/*
 * CO_EXTENTS: what the range holds, run by run, at a cost that follows the data in it. The runs may
 * end before the range does, but there is at least one: the rest is asked for by another request.
 */
struct co_run {
	uint32_t blocks; /* 0 = the run before was the last */
	uint32_t state;	 /* CO_MAP_* */
};
#define CO_RUNS 512u /* most that buf takes; if there are fewer, a run of 0 blocks ends them */

struct co_req {
	uint8_t kind; /* enum co_kind */
	uint8_t refs; /* 1 by the caller at submit */
	uint8_t step; /* the coordinator's */
	bool in_book; /* `offset` is in the book (proto/book.h) */
	/* WRITE: the coordinator has encrypted `buf`. False when the caller has filled it. */
	bool is_encrypted;
	bool is_zeroes;	 /* WRITE of whole blocks: `buf` holds zeroes, which need not be sent */
	uint16_t older;	 /* EXTENTS of a snapshot: compare with that one (view/view.h); 0 = no */
	uint32_t len;	 /* bytes; FLUSH 0 */
	uint64_t offset; /* bytes, in the volume */
	uint8_t *buf;	 /* 4096-aligned image of the whole blocks touched: the client's bytes start
			  * at buf + offset % XBD_BLOCK_SIZE. MAP: one byte per block. EXTENTS:
			  * CO_RUNS runs. NULL for TRIM, ZERO, FLUSH. */
	int res; /* out: 0 or negative error: -EIO, -XBD_EFENCED, -ENOSPC, -EINVAL, -ENOKEY */
	void (*done)(struct co_req *req);
	void (*release)(struct co_req *req); /* refs reached 0 */
	/* Optional, for a READ of whole blocks: takes checked block `idx` in place of `buf`. */
	void (*deliver)(struct co_req *req, uint32_t idx, const uint8_t *block);
	uint32_t delivered; /* out: bit i = block i was delivered, and is not in `buf` */
	void *owner;
	uint64_t cookie;

	/* the coordinator's from submit to done */
	struct co_req *next;
	uint64_t start_ns;
	uint32_t shard, block, count;
	uint32_t splits; /* TRIM, ZERO: its operations that have not ended, less one */
	uint64_t seq;
};

/* After a READ of a snapshot with -EIO: bit i = its block i has no good copy. The others were read.
 */
static inline uint32_t request_lost_blocks(const struct co_req *req)
{
	return (uint32_t)(req->seq >> 32);
}

/* Drop a reference. */
static inline void co_req_put(struct co_req *req)
{
	if (--req->refs == 0)
		req->release(req);
}

#endif
