/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What a block is: an entry of the block tables in memory. In a table page, a delta and a journal
 * record the number of its slot has two parts. Only the functions here know that, and what else
 * differs between the formats.
 */
#ifndef XBD_STORE_ENTRY_H
#define XBD_STORE_ENTRY_H

#include <stdbool.h>
#include <stdint.h>

#include "base/assert.h"
#include "engine/store/format.h"
#include "engine/store/rules.h"

/* All zeroes = never written. */
struct entry {
	uint64_t slot; /* of its data, or SLOT_*; | SLOT_BAD: the content is damaged */
	uint32_t crc;  /* seeded checksum, 0 = zeroes */
	uint64_t ver;
};
#define SLOT_NONE 0ull
#define SLOT_TRIM (1ull << 62)
#define SLOT_BAD  (1ull << 63)

/* Does the `slot` of an entry name a slot that holds data? */
static inline bool slot_is_real(uint64_t slot)
{
	slot &= ~SLOT_BAD;
	return slot != SLOT_NONE && slot != SLOT_TRIM;
}

/* Do both name the same slot, damaged or not? */
static inline bool slot_is_same(uint64_t a, uint64_t b)
{
	return slot_is_real(a) && !((a ^ b) & ~SLOT_BAD);
}

static inline struct entry entry_unpack(const struct fmt_entry *f, uint8_t high)
{
	uint32_t low = f->slot & ~FMT_LOW_BAD;
	uint64_t slot = low == FMT_LOW_TRIM ? SLOT_TRIM : high * (uint64_t)FMT_SLOT_LOWS + low;

	return (struct entry){slot | (f->slot & FMT_LOW_BAD ? SLOT_BAD : 0), f->crc, f->ver};
}

/* Returns the high part of the slot. */
static inline uint8_t entry_pack(const struct entry *e, struct fmt_entry *f)
{
	uint64_t slot = slot_is_real(e->slot) ? e->slot & ~SLOT_BAD : 0;
	uint32_t low = (e->slot & ~SLOT_BAD) == SLOT_TRIM ? FMT_LOW_TRIM
							  : (uint32_t)(slot % FMT_SLOT_LOWS);

	XBD_ASSERT(slot / FMT_SLOT_LOWS <= UINT8_MAX);
	*f = (struct fmt_entry){low | (e->slot & SLOT_BAD ? FMT_LOW_BAD : 0), e->crc, e->ver};
	return (uint8_t)(slot / FMT_SLOT_LOWS);
}

/* --- how the tables of a store are divided --- */

static inline bool fmt_is_long(const struct fmt_super *sb)
{
	return sb->version % 2 == FMT_VERSION_LONG % 2;
}

/* May the store have mapped extents? */
static inline bool fmt_is_mapped(const struct fmt_super *sb)
{
	return (sb->version - FMT_VERSION) & FMT_VERSION_MAPPED;
}

static inline bool fmt_is_tagged(const struct fmt_super *sb)
{
	return sb->version >= FMT_VERSION + FMT_VERSION_TAGGED;
}

/* Entries of a table page. */
static inline uint32_t fmt_entries(const struct fmt_super *sb)
{
	return fmt_is_long(sb) ? FMT_ENTRIES_LONG : FMT_ENTRIES_SHORT;
}

/* Number of the table page that has the block. (Divisions by constants are fast.) */
static inline uint32_t fmt_page_of(const struct fmt_super *sb, uint32_t block)
{
	return fmt_is_long(sb) ? block / FMT_ENTRIES_LONG : block / FMT_ENTRIES_SHORT;
}

/* Blocks of an extent: 126 MiB in format 2, 118.5 MiB in format 3. */
static inline uint32_t fmt_ext_blocks(const struct fmt_super *sb)
{
	return FMT_EXT_PAGES * fmt_entries(sb);
}

static inline uint32_t fmt_ext_regions(const struct fmt_super *sb)
{
	return fmt_ext_blocks(sb) / XBD_REGION_BLOCKS;
}

static inline uint64_t fmt_slots(const struct fmt_super *sb)
{
	return fmt_is_long(sb) ? sb->slots_long : sb->slots;
}

/* --- in a table page --- */

static inline struct entry entry_get(const struct fmt_super *sb, const struct fmt_table *t,
				     uint32_t i)
{
	XBD_ASSERT(i < fmt_entries(sb));
	return entry_unpack(&t->entry[i], fmt_is_long(sb) ? t->high[i] : 0);
}

static inline void entry_set(const struct fmt_super *sb, struct fmt_table *t, uint32_t i,
			     const struct entry *e)
{
	uint8_t high = entry_pack(e, &t->entry[i]);

	XBD_ASSERT(i < fmt_entries(sb));
	if (fmt_is_long(sb))
		t->high[i] = STORE_RULE(SLOT_PAGE) ? high : 0;
	else
		XBD_ASSERT(!high);
}

/* --- in a WRITE or REPAIR record --- */

/* The first slot, 0 = no data. */
static inline uint64_t record_slot(const struct fmt_record *rec)
{
	return (uint64_t)(rec->flags >> FMT_HIGH_SHIFT) * FMT_SLOT_LOWS + rec->slot;
}

static inline void record_set_slot(struct fmt_record *rec, uint64_t slot)
{
	XBD_ASSERT(slot && slot / FMT_SLOT_LOWS < FMT_SLOT_HIGHS);
	rec->slot = (uint32_t)(slot % FMT_SLOT_LOWS);
	if (STORE_RULE(SLOT_RECORD))
		rec->flags |= (uint8_t)(slot / FMT_SLOT_LOWS << FMT_HIGH_SHIFT);
}

#endif
