/* SPDX-License-Identifier: BSD-2-Clause */
/* The caches of read/, as a part of state/state.h. */
#ifndef XBD_CO_STATE_CACHE_H
#define XBD_CO_STATE_CACHE_H

#include <stdint.h>

#include "proto/wire.h"

#define CACHE_BLOCKS 16u
#define REPLIES	     9u /* one to REGIONS, then some to LIST: the block layer queries ahead */

struct co_cached_block {
	uint64_t version; /* 0 = unused */
	uint64_t order;	  /* co_op.order of its write */
	uint32_t shard, block, crc;
};

/* The blocks that were last written in part. Owner: read/cache.c */
struct co_cache {
	struct co_cached_block entry[CACHE_BLOCKS];
	uint8_t (*data)[XBD_BLOCK_SIZE]; /* by entry; as sent, so encrypted if the volume is */
};

/* Owner: read/replies.c */
struct co_replies {
	struct co_reply {
		const struct co_shard *sh;
		uint64_t as_of;
		uint32_t from, to; /* the regions that it is about */
		uint16_t count;
		uint8_t flags, slot, exact;
	} entry[REPLIES];
	uint32_t next;
	uint32_t (*body)[XBD_CONTROL_MAX / sizeof(uint32_t)];
};

#endif
