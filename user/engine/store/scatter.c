/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/store/scatter.h"

#include <string.h>

#include "base/assert.h"
#include "base/minmax.h"

/*
 * A sequential reader is served by all replicas in turn, and each sees only some of its requests.
 * So a range also takes in up to that many chunks between it and the next read.
 */
#define GAP_CHUNKS 32u

static bool is_near(const struct chunk_range *a, const struct chunk_range *b)
{
	return a->shard == b->shard && a->first <= b->end + GAP_CHUNKS &&
	       b->first <= a->end + GAP_CHUNKS;
}

/* A range is worked on from its start. A read in front of that makes a range of its own: else a
 * reader that comes again and again would keep the end from being reached. */
static bool extend_range(struct scatter *s, const struct chunk_range *read)
{
	for (uint32_t i = s->count; i-- > 0;) {
		struct chunk_range *r = &s->range[i];

		if (!is_near(r, read) || (i == 0 && read->first < r->first))
			continue;
		r->first = min_u64(read->first, r->first);
		r->end = max_u64(read->end, r->end);
		return true;
	}
	return false;
}

void scatter_note_read(struct scatter *s, uint32_t shard, uint32_t block, uint32_t count,
		       uint32_t runs)
{
	struct chunk_range read = {shard, block / CHUNK_BLOCKS,
				   (block + count - 1) / CHUNK_BLOCKS + 1};

	XBD_ASSERT(count && runs <= count && s->count <= SCATTER_RANGES);
	if (runs <= CHUNK_RUNS_MAX || count < CHUNK_BLOCKS / 2)
		return;
	if (!extend_range(s, &read) && s->count < SCATTER_RANGES)
		s->range[s->count++] = read;
}

bool scatter_take_chunk(struct scatter *s, uint32_t *shard, uint32_t *block)
{
	struct chunk_range *r = s->range;

	if (!s->count)
		return false;
	XBD_ASSERT(r->first < r->end);
	*shard = r->shard;
	*block = r->first++ * CHUNK_BLOCKS;
	if (r->first == r->end)
		memmove(r, r + 1, --s->count * sizeof(*r));
	return true;
}
