/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Where large reads have met blocks that lie scattered over the disk. Each write takes new slots,
 * so neighbours in a shard stop being neighbours on the disk when they are overwritten one by one.
 * Reads note such places here, and defrag.h puts them in order. The notes are hints: they are in
 * memory only, and those too many are dropped, since the next read finds the place again.
 */
#ifndef XBD_STORE_SCATTER_H
#define XBD_STORE_SCATTER_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/wire.h"

/* A chunk is as many blocks as one operation has at most, from a multiple of that on. */
#define CHUNK_BLOCKS   XBD_OP_BLOCKS
#define CHUNK_RUNS_MAX 3u /* one block that was overwritten is no reason to move the others */
#define SCATTER_RANGES 64u

struct chunk_range {
	uint32_t shard, first, end; /* chunks */
};

struct scatter {
	struct chunk_range range[SCATTER_RANGES]; /* the oldest first */
	uint32_t count;
	/* Blocks that writes of less than a chunk have written, less those moved since. */
	uint64_t credit;
};

/* A read of these blocks needed `runs` reads of the disk. */
void scatter_note_read(struct scatter *s, uint32_t shard, uint32_t block, uint32_t count,
		       uint32_t runs);
/* Takes the chunk that has waited longest; false = there is none. */
bool scatter_take_chunk(struct scatter *s, uint32_t *shard, uint32_t *block);

#endif
