/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/placement/placement.h"

#include <errno.h>

int place_count_shards(uint64_t size, uint32_t shard_blocks, uint32_t *nshards)
{
	uint64_t n;

	if (!size || size % XBD_BLOCK_SIZE)
		return -EINVAL;
	if (!shard_blocks || shard_blocks > XBD_SHARD_BLOCKS_MAX || shard_blocks % XBD_RANGE_BLOCKS)
		return -EINVAL;
	n = (size / XBD_BLOCK_SIZE + shard_blocks - 1) / shard_blocks;
	if (n > XBD_SHARDS_MAX)
		return -E2BIG;
	*nshards = (uint32_t)n;
	return 0;
}
