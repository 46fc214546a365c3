/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/state/versions.h"

#include "engine/coordinator/state/dirty.h"
#include "engine/coordinator/state/discard.h"
#include "engine/coordinator/state/slots.h"

#define SHARD_KEYS (XBD_BLOCKS_END / XBD_REGION_BLOCKS)

void co_versions_clear(struct co_shard *sh)
{
	sh->content.first_key = sh->co->versions.next_key;
	sh->co->versions.next_key += SHARD_KEYS;
	sh->content.forgot_choice = false;
}

uint8_t co_versions_resolved_voters(const struct co_shard *sh, uint32_t region)
{
	uint8_t voters = co_slots_voting(sh);

	FOR_BITS (i, voters)
		if (co_dirty_has(&sh->replica[i].dirty, region))
			voters &= (uint8_t)~bit8(i);
	return voters;
}

/* UINT32_MAX = the entry is of an epoch that has ended. */
static uint32_t find_region(const struct co_shard *sh, const struct co_region_versions *e)
{
	return e->key < sh->content.first_key ? UINT32_MAX
					      : (uint32_t)(e->key - sh->content.first_key);
}

/* Is the entry the only record of what an opening has chosen? */
static bool is_only_record(const struct co *co, const struct co_region_versions *e)
{
	const struct co_shard *sh = &co->shards[e->shard];
	uint32_t region = find_region(sh, e);

	return region != UINT32_MAX &&
	       (e->overrides || (co_is_resolving(sh) && !co_versions_resolved_voters(sh, region)));
}

static void evict(struct co *co, struct co_region_versions *e)
{
	struct co_region_versions **link = co_versions_bucket(co, e->key);
	struct co_shard *sh = &co->shards[e->shard];

	while (*link != e)
		link = &(*link)->next;
	*link = e->next;
	/* The lists of a comparison in progress may be older than the versions that are dropped. */
	if (sh->resync.njobs && !co_is_resolving(sh) && XBD_RULE(F3_OVERTAKEN))
		co_repairs_note_change(sh, find_region(sh, e), find_region(sh, e));
}

void co_versions_forget_all(struct co *co)
{
	struct co_versions *t = &co->versions;

	for (uint32_t i = 0; i < t->touched; i++)
		if (is_only_record(co, &t->entry[i]))
			return;
	for (uint32_t i = 0; i < t->touched; i++)
		*co_versions_bucket(co, t->entry[i].key) = NULL;
	co_discard(co, t->bucket, sizeof(struct co_region_versions *) << VERSIONS_HASH_BITS);
	co_discard(co, t->entry, t->touched * sizeof(*t->entry));
	co_discard(co, t->version, (size_t)t->touched * XBD_REGION_BLOCKS * sizeof(*t->version));
	t->touched = t->oldest = 0;
}

static uint32_t take_oldest(struct co *co)
{
	uint32_t i = co->versions.oldest;

	co->versions.oldest = i + 1 < co->cfg.version_regions ? i + 1 : 0;
	return i;
}

static bool is_replaceable(const struct co *co, uint32_t i)
{
	return i == co->versions.touched || !is_only_record(co, &co->versions.entry[i]);
}

static uint32_t choose_entry(struct co *co)
{
	uint32_t size = co->cfg.version_regions, i;

	for (uint32_t n = 0; n < size + VERSIONS_SPARE; n++) {
		i = n < size ? take_oldest(co) : n;
		if (is_replaceable(co, i))
			return i;
	}
	i = take_oldest(co);
	co->shards[co->versions.entry[i].shard].content.forgot_choice = true;
	return i;
}

struct co_region_versions *co_versions_add(struct co_shard *sh, uint32_t region)
{
	struct co_versions *t = &sh->co->versions;
	uint64_t key = co_region_key(sh, region);
	struct co_region_versions **bucket = co_versions_bucket(sh->co, key), *e;
	uint32_t i = choose_entry(sh->co);

	XBD_ASSERT(region < sh->nregions && i <= t->touched);
	e = &t->entry[i];
	if (i == t->touched)
		t->touched++;
	else
		evict(sh->co, e);
	*e = (struct co_region_versions){.key = key,
					 .next = *bucket,
					 .version = t->version + (size_t)i * XBD_REGION_BLOCKS,
					 .shard = sh->index,
					 .is_partial = bitmap_test(sh->content.known, region)};
	*bucket = e;
	bitmap_set(sh->content.known, region);
	sh->content.used = true;
	return e;
}
