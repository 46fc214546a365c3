/* SPDX-License-Identifier: BSD-2-Clause */
/* The division of a volume into shards. spread.h assigns their replicas to nodes. */
#ifndef XBD_PLACEMENT_H
#define XBD_PLACEMENT_H

#include <stdint.h>

#include "proto/wire.h"

#define PLACE_SHARD_UNIT ((uint64_t)XBD_RANGE_BLOCKS * XBD_BLOCK_SIZE)	   /* 128 MiB */
#define PLACE_SHARD_MAX	 ((uint64_t)XBD_SHARD_BLOCKS_MAX * XBD_BLOCK_SIZE) /* 64 GiB */

/*
 * Shards of `shard_blocks` blocks that `size` bytes need. 0 or -EINVAL: size is 0 or no multiple of
 * the block size; shard_blocks is 0, above the maximum or no multiple of XBD_RANGE_BLOCKS; more
 * than XBD_SHARDS_MAX shards (-E2BIG).
 */
int place_count_shards(uint64_t size, uint32_t shard_blocks, uint32_t *nshards);

#endif
