/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Allocation of shard IDs: ascending, and once all have been allocated, by reuse. The metadata
 * stores where the search for a free ID continues. So two volumes that are created concurrently get
 * different IDs, and each ID stays unused for as long as possible.
 */
#include <errno.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/plural.h"
#include "control/meta/codec.h"
#include "control/meta/private.h"

#define KEY "again"

int meta_shard_ids(struct meta *m, uint32_t count, uint32_t *first)
{
	struct meta_cluster c;
	int err;

	for (int tries = 0; tries < 100; tries++) {
		c = (struct meta_cluster){.next_shard = 1};
		err = meta_cluster_get(m, &c);
		if (err == -XBD_ENOTFOUND)
			err = xbd_uuid_random(&c.uuid);
		if (err)
			return err;
		if (count > XBD_SHARDS_MAX - c.next_shard)
			return meta_fail(m, -ENOSPC,
					 "%u shard%s requested, %u shard ID%s left of %u: create "
					 "volumes with larger shards",
					 count, PLURAL(count), XBD_SHARDS_MAX - c.next_shard,
					 PLURAL(XBD_SHARDS_MAX - c.next_shard), XBD_SHARDS_MAX);
		c.next_shard += count;
		err = meta_cluster_put(m, &c);
		if (!err)
			*first = c.next_shard - count;
		if (err != -XBD_ESTALE && err != -XBD_EEXISTS)
			return err;
	}
	return err;
}

int meta_shard_ids_skip(struct meta *m, uint32_t highest)
{
	struct meta_cluster c = {0};
	int err = -XBD_ESTALE;

	XBD_ASSERT(highest < XBD_SHARDS_MAX);
	for (int tries = 0; tries < 100 && err == -XBD_ESTALE; tries++) {
		err = meta_cluster_get(m, &c);
		if (err || c.next_shard > highest)
			break;
		c.next_shard = highest + 1;
		err = meta_cluster_put(m, &c);
	}
	return err;
}

static int mark_used(struct meta *m, bool *used)
{
	struct meta_volume *v;
	size_t n;
	int err = meta_volume_list(m, &v, &n);

	if (err)
		return err;
	for (size_t i = 0; i < n; i++)
		for (uint32_t k = 0; k < v[i].nshards; k++)
			used[v[i].shards[k].id] = true;
	meta_volume_list_free(v, n);
	return 0;
}

/* Read where the search goes on; *version = 0: there was none yet. */
static int load_next(struct meta *m, uint32_t *next, uint64_t *version)
{
	char *text;
	int err = meta_get_optional(m, KEY, &text, version);

	*next = 1;
	if (text && (err = meta_again_decode(text, next, m->why, sizeof(m->why))))
		meta_bad_record(m, KEY, err);
	free(text);
	return err;
}

static int take_numbers(struct meta *m, uint32_t count, uint32_t *ids, bool *used)
{
	uint32_t next, n = 0;
	uint64_t version;
	int err = mark_used(m, used);

	if (!err)
		err = load_next(m, &next, &version);
	for (uint32_t i = 0; !err && i < XBD_SHARDS_MAX && n < count; i++) {
		if (next && !used[next])
			ids[n++] = next;
		next = (next + 1) % XBD_SHARDS_MAX;
	}
	if (err)
		return err;
	if (n < count)
		return meta_fail(m, -ENOSPC,
				 "%u shard%s requested, but only %u of %u shard IDs are free: "
				 "create volumes with larger shards",
				 count, PLURAL(count), n, XBD_SHARDS_MAX);
	return meta_update(m, &meta_again_schema, KEY, meta_again_encode(next), &version);
}

int meta_shard_ids_again(struct meta *m, uint32_t count, uint32_t *ids)
{
	bool *used;
	int err = -XBD_ESTALE;

	for (int tries = 0; tries < 100 && (err == -XBD_ESTALE || err == -XBD_EEXISTS); tries++) {
		used = calloc(XBD_SHARDS_MAX, sizeof(*used));
		if (!used)
			return -ENOMEM;
		err = take_numbers(m, count, ids, used);
		free(used);
	}
	return err;
}

int meta_shard_ids_are_reused(struct meta *m)
{
	uint64_t version;
	uint32_t next;
	int err = load_next(m, &next, &version);

	return err ? err : version != 0;
}
