/* SPDX-License-Identifier: BSD-2-Clause */
/* What follows from a volume's record. Pure. */
#include <string.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "control/meta/meta.h"
#include "engine/core/record.h"

uint32_t meta_shard_blocks(const struct meta_volume *v, uint32_t index)
{
	uint64_t blocks = v->size / XBD_BLOCK_SIZE, first = (uint64_t)index * v->shard_blocks;

	XBD_ASSERT(index < v->nshards && first < blocks);
	return blocks - first < v->shard_blocks ? (uint32_t)(blocks - first) : v->shard_blocks;
}

void meta_shard_record(const struct meta_volume *v, uint32_t index, struct xbd_record *rec)
{
	const struct meta_shard *s = &v->shards[index];

	XBD_ASSERT(index < v->nshards);
	*rec = (struct xbd_record){
		.bal = 1,
		.epoch = 1,
		.gen = v->gen,
		.mode = v->mode,
		.table_no = v->table_no,
		.witness = v->witness.store,
		.volume = v->uuid,
		/* the whole shard: a volume that grows never has to change its records */
		.blocks = v->shard_blocks,
		.min_copies = v->min_copies,
		.marks = (index + 1 < v->nshards ? XBD_MARK_MORE : 0) |
			 (v->has_book ? XBD_MARK_BOOK : 0) |
			 (v->encrypted ? XBD_MARK_ENCRYPTED : 0) | (v->thin ? XBD_MARK_THIN : 0) |
			 REC_MARK_REPLICAS(v->replicas),
		.place = (uint16_t)(index + 1),
		.used = meta_shard_blocks(v, index),
		.used_epoch = 1,
	};
	META_MEMBERS (s, i) {
		if (s->joining >> i & 1)
			continue;
		rec->member[i] = s->member[i].store;
		rec->base[i] = s->member[i].store;
		rec->d_mask |= (uint8_t)(1u << i);
		rec->n++;
	}
	XBD_ASSERT(rec->n >= 1);
	rec->w = (uint8_t)(rec->n / 2 + 1);
}

int meta_standby_find(const struct meta_standbys *s, const char *host)
{
	for (uint32_t i = 0; i < s->n; i++)
		if (!strcmp(s->host[i], host))
			return (int)i;
	return -1;
}

bool meta_standbys_equal(const struct meta_standbys *a, const struct meta_standbys *b)
{
	for (uint32_t i = 0; i < b->n; i++)
		if (meta_standby_find(a, b->host[i]) != (int)i)
			return false;
	return a->n == b->n;
}

static uint32_t add_member(uint32_t sum, const struct meta_member *m)
{
	sum = crc32c(sum, m->node, strlen(m->node) + 1);
	return m->node[0] ? crc32c(sum, &m->store, sizeof(m->store)) : sum;
}

uint32_t meta_volume_digest(const struct meta_volume *v)
{
	uint32_t sum = crc32c(0, &v->uuid, sizeof(v->uuid));

	sum = add_member(crc32c(sum, &v->size, sizeof(v->size)), &v->witness);
	sum = crc32c(sum, &v->gen, sizeof(v->gen));
	for (uint32_t i = 0; i < v->standbys.n; i++)
		sum = crc32c(sum, v->standbys.host[i], strlen(v->standbys.host[i]) + 1);
	for (uint32_t i = 0; i < v->nshards; i++) {
		sum = crc32c(sum, &v->shards[i].joining, sizeof(v->shards[i].joining));
		for (unsigned k = 0; k < XBD_REPLICAS_MAX; k++)
			sum = add_member(sum, &v->shards[i].member[k]);
	}
	return sum ? sum : 1;
}
