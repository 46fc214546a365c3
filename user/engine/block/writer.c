/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/block/writer.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "proto/wire.h"

#define CREATED_EPOCH 1u /* no host serves a shard in it */

enum writer_verdict writer_judge(const struct writer_record *r, const struct writer_history *h)
{
	if (!r || uuid_zero(&r->volume) || !uuid_equal(&r->volume, &h->volume))
		return WRITER_OLD;
	if (!h->is_known)
		return WRITER_UNDECIDED;
	/* The converse is not true: a line also ends if another host has only had the volume. */
	if (h->line && r->line && r->line == *h->line)
		return WRITER_CURRENT;
	for (uint32_t i = 0; i < h->nshards; i++)
		if (writer_epoch(r, i) > XBD_EPOCH_MAX ||
		    max_u64(writer_epoch(r, i), CREATED_EPOCH) < h->last_written(h->ctx, i))
			return WRITER_OLD;
	return WRITER_CURRENT;
}

struct writer_record *writer_new(const struct xbd_uuid *volume, uint32_t nshards)
{
	struct writer_record *r = calloc(1, writer_bytes(nshards));

	XBD_ASSERT(nshards <= XBD_SHARDS_MAX);
	if (r) {
		r->volume = *volume;
		r->nshards = nshards;
	}
	return r;
}

struct writer_record *writer_copy(const struct writer_record *r)
{
	uint32_t nshards = r ? __atomic_load_n(&r->nshards, __ATOMIC_RELAXED) : UINT32_MAX;
	struct writer_record *copy =
		nshards <= XBD_SHARDS_MAX ? writer_new(&r->volume, nshards) : NULL;

	if (copy) {
		copy->line = r->line;
		memcpy(copy->epoch, r->epoch, nshards * sizeof(*r->epoch));
	}
	return copy;
}
