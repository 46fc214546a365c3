/* SPDX-License-Identifier: BSD-2-Clause */
/* The blocks that were last written in part, as a part of state/state.h. Owner: read/cache.c */
#ifndef XBD_CO_STATE_CACHE_H
#define XBD_CO_STATE_CACHE_H

#include <stdint.h>

#include "proto/wire.h"

#define CACHE_BLOCKS 16u

struct co_cached_block {
	uint64_t version; /* 0 = unused */
	uint64_t order;	  /* co_op.order of its write */
	uint32_t shard, block, crc;
};

struct co_cache {
	struct co_cached_block entry[CACHE_BLOCKS];
	uint8_t (*data)[XBD_BLOCK_SIZE]; /* by entry; as sent, so encrypted if the volume is */
};

#endif
