/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The version table: the versions that this epoch has given to blocks, by region. All shards share
 * it, and its size is fixed, so a new region replaces the oldest one. "Forgotten versions" in
 * proto/replication.md has the rules that make this safe.
 */
#ifndef XBD_CO_VERSIONS_H
#define XBD_CO_VERSIONS_H

#include "engine/coordinator/state/state.h"

#define VERSIONS_HASH_BITS 15u
#define VERSIONS_SPARE	   64u /* entries for openings, if they need all the others */

struct co_region_versions {
	uint64_t key;
	struct co_region_versions *next; /* with the same hash */
	uint64_t *version;		 /* by block; only those in `valid` are initialized */
	uint64_t valid;
	uint64_t bound; /* blocks for which the opening may have sent a repair */
	uint32_t shard;
	bool is_partial; /* it was forgotten before, in this epoch */
	bool overrides;	 /* the opening chose a version that no resolved voter listed */
};

/* Creates the region's entry. This may evict any other. */
struct co_region_versions *co_versions_add(struct co_shard *sh, uint32_t region);
/* No entry matches the shard any more. */
void co_versions_clear(struct co_shard *sh);
/* As if all entries were replaced, unless an opening needs one. No job is in use. */
void co_versions_forget_all(struct co *co);
/* The voters that need no repair in the region: they hold what the opening has chosen. */
uint8_t co_versions_resolved_voters(const struct co_shard *sh, uint32_t region);

static inline uint64_t co_region_key(const struct co_shard *sh, uint32_t region)
{
	return sh->content.first_key + region;
}

static inline struct co_region_versions **co_versions_bucket(const struct co *co, uint64_t key)
{
	return &co->versions.bucket[key * 0x9e3779b97f4a7c15u >> (64 - VERSIONS_HASH_BITS)];
}

/* NULL = none of the region's versions is in the table. */
static inline struct co_region_versions *co_versions_find(const struct co_shard *sh,
							  uint32_t region)
{
	uint64_t key = co_region_key(sh, region);
	struct co_region_versions *e;

	for (e = *co_versions_bucket(sh->co, key); e && e->key != key;)
		e = e->next;
	return e;
}

/* The block's current version; 0 = not known. */
static inline uint64_t co_version_of(const struct co_shard *sh, uint32_t block)
{
	const struct co_region_versions *e = co_versions_find(sh, block / XBD_REGION_BLOCKS);
	uint32_t i = block % XBD_REGION_BLOCKS;

	return e && e->valid >> i & 1 ? e->version[i] : 0;
}

/* May the block have got a version in this epoch that is no longer in the table? */
static inline bool co_version_is_forgotten(const struct co_shard *sh, uint32_t block)
{
	const struct co_region_versions *e = co_versions_find(sh, block / XBD_REGION_BLOCKS);

	if (!e)
		return bitmap_test(sh->content.known, block / XBD_REGION_BLOCKS);
	return e->is_partial && !(e->valid >> block % XBD_REGION_BLOCKS & 1);
}

#endif
