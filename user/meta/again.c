/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Shard numbers that are used again, once all of them were given out. The metadata keep the number
 * after the last one that was taken, and the search goes on there. So two volumes that are made at
 * the same time get different numbers, and each number stays unused for as long as possible.
 */
#include <errno.h>
#include <stdlib.h>

#include "base/error.h"
#include "meta/codec.h"
#include "meta/private.h"

#define KEY "again"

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
	int err = meta_get(m, KEY, &text, version);

	*next = 1;
	if (err) {
		*version = 0;
		return err == -XBD_ENOTFOUND ? 0 : err;
	}
	err = meta_again_decode(text, next, m->why, sizeof(m->why));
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
		return text_why(m->why, sizeof(m->why), -ENOSPC,
				"%u shards wanted, but volumes have all but %u of %u shard "
				"numbers: make volumes with larger shards",
				count, n, XBD_SHARDS_MAX);
	return meta_put(m, KEY, meta_again_encode(next), &version);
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
