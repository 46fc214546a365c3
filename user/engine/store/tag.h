/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A CRC is linear, so all blocks that end in their own CRC32C have one checksum, whatever its seed.
 * So the last word of each sector is stored XORed with a tag, a hash of the block's address and
 * version. Another block, or some sectors of it, then passes only if the tags are equal.
 *
 * Checksums cover the data without tags; the journal's guards cover the bytes on the disk. See
 * "Tags" in proto/store.md.
 */
#ifndef XBD_STORE_TAG_H
#define XBD_STORE_TAG_H

#include <string.h>

#include "base/crc32c.h"
#include "engine/store/table/entry.h"

struct tag_key {
	uint64_t seed; /* of the store */
	uint32_t shard, block;
	uint64_t ver;
};

/* A tag has at most 31 adjacent bits and is never 0, so it always changes the CRC32C. */
static inline uint32_t tag_make(struct tag_key k)
{
	uint64_t x = (k.ver ^ k.seed) * 0xff51afd7ed558ccdull;

	x = (x ^ x >> 32) + ((uint64_t)k.shard << 32) + k.block;
	return (uint32_t)(x * 0x9e3779b97f4a7c15ull >> 33) + 1;
}

/* Adds the tags to a block, or removes them. */
static inline void tag_toggle(struct tag_key k, uint8_t *data)
{
	typedef uint32_t word __attribute__((may_alias, aligned(1)));
	const uint32_t tag = STORE_RULE(TAG_DATA) ? tag_make(k) : 0;

#pragma GCC unroll 8
	for (size_t end = FMT_SECTOR; end <= FMT_PAGE; end += FMT_SECTOR)
		*(word *)(data + end - sizeof(word)) ^= tag;
}

/* The highest version that a format before 6 may have stored in the shard, without tags. */
static inline uint64_t tag_last_untagged(const struct fmt_super *sb, const struct fmt_shard *page)
{
	if (!fmt_is_tagged(sb) || !STORE_RULE(TAG_NEEDED))
		return UINT64_MAX;
	if (page->gen > sb->untagged_lsn || !STORE_RULE(TAG_OLD))
		return 0;
	return page->untagged_end - 1; /* unknown: any */
}

static inline bool tag_is_absent(struct tag_key k, uint64_t last_untagged, uint32_t crc,
				 const uint8_t *data)
{
	return k.ver <= last_untagged && crc32c_block(k.shard, k.block, k.ver, data) == crc;
}

/* Removes the tags from a block that was read. True = it has the checksum `crc`. */
static inline bool tag_remove_and_verify(struct tag_key k, uint64_t last_untagged, uint32_t crc,
					 uint8_t *data)
{
	if (tag_is_absent(k, last_untagged, crc, data))
		return true;
	tag_toggle(k, data);
	return crc32c_block(k.shard, k.block, k.ver, data) == crc;
}

/* Like tag_remove_and_verify(), but leaves the block as it is on the disk. */
static inline bool tag_verify(struct tag_key k, uint64_t last_untagged, uint32_t crc,
			      const uint8_t *data)
{
	uint8_t copy[FMT_PAGE];

	return tag_remove_and_verify(k, last_untagged, crc, memcpy(copy, data, sizeof(copy)));
}

#endif
