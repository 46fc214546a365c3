/* SPDX-License-Identifier: BSD-2-Clause */
/* Where the zones lie, and the checks common to all pages. */
#include <stdckdint.h>
#include <string.h>

#include "engine/store/internal.h"

#define MIB	     (1024ull * 1024)
#define SHARDS_USUAL 4096u		  /* of a store of format 2, unless it was asked for more */
#define SPARE_MAX    (FMT_SLOTS_MAX / 32) /* slots */

/*
 * Table extents: enough for every slot, a quarter more because shards fill theirs unevenly, and
 * some for shards that hold little. Sparse shards need more, and get mapped ones (table/map.h).
 */
static uint64_t plan_extents(const struct fmt_super *sb, uint64_t bytes, uint64_t avail)
{
	const uint64_t most = (fmt_is_long(sb) ? FMT_SLOTS_MAX_LONG : FMT_SLOTS_MAX) * FMT_PAGE;
	uint64_t per = 4 * (uint64_t)fmt_ext_blocks(sb) * FMT_PAGE + 5 * (uint64_t)FMT_EXT_BYTES;

	return clamp_u64(bytes / (32 * MIB), 4, 64) + min_u64(avail, most) * 5 / per;
}

/* A disk of 8 TiB has SHARDS_USUAL; larger ones have more, each for as much data. */
static uint64_t plan_shards(const struct fmt_super *sb, uint64_t bytes)
{
	uint64_t n = clamp_u64(bytes / MIB, 64, SHARDS_USUAL);

	return fmt_is_long(sb)
		       ? clamp_u64(bytes / (8 * MIB * MIB / SHARDS_USUAL), n, XBD_SHARDS_MAX)
		       : n;
}

/* The journal holds the changes between two checkpoints, and a large store needs many to make it
 * worth writing its tables (table.c). */
static uint64_t plan_journal(uint64_t bytes)
{
	return clamp_u64(bytes / 1024, clamp_u64(bytes / 64, MIB, 256 * MIB), 1024 * MIB);
}

/* A space map takes at most a sixteenth of zone T, or one extent. */
uint32_t layout_count_stamp_pages(const struct fmt_super *sb)
{
	uint64_t others = sb->shards_max + (sb->extents / 16 + 1ull) * 2 * FMT_EXT_PAGES;

	_Static_assert(STAMPS_TABLES >= 8 * STAMPS_OTHERS, "so the table pages fit too");
	return (uint32_t)((others + STAMPS_OTHERS - 1) / STAMPS_OTHERS);
}

static uint64_t count_stamp_bytes(const struct fmt_super *sb)
{
	return (uint64_t)layout_count_stamp_pages(sb) * FMT_PAGE;
}

uint64_t layout_stamps_at(const struct fmt_super *sb, uint32_t copy)
{
	return copy ? sb->table_at - count_stamp_bytes(sb)
		    : sb->shards_at + 2ull * sb->shards_max * FMT_PAGE;
}

uint64_t layout_alarm_at(const struct fmt_super *sb)
{
	return sb->journal_at + (uint64_t)sb->journal_blocks * FMT_PAGE;
}

bool layout_has_stamps(const struct fmt_super *sb)
{
	return layout_stamps_at(sb, 0) + count_stamp_bytes(sb) <= sb->journal_at &&
	       layout_alarm_at(sb) + count_stamp_bytes(sb) < sb->table_at;
}

bool layout_add_stamps(struct fmt_super *sb)
{
	uint64_t kept = max_u64(sb->journal_blocks / 8, JOURNAL_BLOCKS_MIN);
	uint32_t taken = 2 * layout_count_stamp_pages(sb) + 1;

	if (layout_has_stamps(sb) || kept + taken > sb->journal_blocks)
		return false;
	sb->journal_at += count_stamp_bytes(sb);
	sb->journal_blocks -= taken;
	return true;
}

/* Returns how many slots there is space for, 0 = it is too small. */
static uint64_t plan_zones(struct fmt_super *sb, uint64_t bytes,
			   const struct store_format_args *args)
{
	uint64_t at = FMT_ZONES_AT, shards, journal, extents;

	shards = args->shards_max ? args->shards_max : plan_shards(sb, bytes);
	shards = clamp_u64(shards, 1, XBD_SHARDS_MAX);
	journal = args->journal_bytes ? args->journal_bytes : plan_journal(bytes);
	journal = clamp_u64(journal / FMT_PAGE, JOURNAL_BLOCKS_MIN, 1u << 24);
	sb->shards_at = at;
	at += shards * 2 * FMT_PAGE;
	sb->journal_at = at;
	at += journal * FMT_PAGE;
	if (at + 5 * FMT_EXT_BYTES > bytes)
		return 0;
	extents = args->extents ? args->extents : plan_extents(sb, bytes, bytes - at);
	sb->shards_max = (uint32_t)shards;
	sb->journal_blocks = (uint32_t)journal;
	sb->extents = (uint32_t)extents;
	sb->journal_at += count_stamp_bytes(sb);
	at += 2 * count_stamp_bytes(sb) + FMT_PAGE;
	sb->table_at = at;
	at += extents * FMT_EXT_BYTES;
	if (bytes > 64 * MIB)
		at = (at + MIB - 1) / MIB * MIB;
	sb->data_at = at;
	return at + 65 * FMT_PAGE > bytes ? 0 : (bytes - at) / FMT_PAGE - 1;
}

static void set_slots(struct fmt_super *sb, uint64_t slots)
{
	if (fmt_is_long(sb))
		sb->slots_long = slots;
	else
		sb->slots = (uint32_t)slots;
	sb->spare = (uint32_t)clamp_u64(slots / 32, min_u64(slots / 8, 1024), SPARE_MAX);
}

/* The other zones stay: tables that outgrow theirs continue in the data zone. */
uint64_t layout_grow(struct fmt_super *sb, uint64_t disk_bytes)
{
	uint64_t most = fmt_is_long(sb) ? FMT_SLOTS_MAX_LONG : FMT_SLOTS_MAX - 1;
	uint64_t slots = min_u64((disk_bytes - sb->data_at) / FMT_PAGE - 1, most);
	uint64_t bytes = sb->data_at + (slots + 1) * FMT_PAGE, before = sb->bytes;

	if (bytes < before + STORE_GROWTH_MIN || sb->slots_before)
		return 0;
	set_slots(sb, slots);
	sb->bytes = bytes;
	return bytes - before;
}

int layout_plan(uint64_t bytes, const struct store_format_args *args, struct fmt_super *sb)
{
	uint64_t slots;

	memset(sb, 0, sizeof(*sb));
	bytes -= bytes % FMT_PAGE;
	sb->version = args->slots_before ? FMT_VERSION_LONG : FMT_VERSION;
	slots = plan_zones(sb, bytes, args);
	if (slots >= FMT_SLOTS_MAX && !fmt_is_long(sb)) {
		sb->version = FMT_VERSION_LONG;
		slots = plan_zones(sb, bytes, args);
	}
	if (!slots)
		return -XBD_ETOOSMALL;
	set_slots(sb, min_u64(slots, FMT_SLOTS_MAX_LONG));
	sb->version += STORE_RULE(TAG_FORMAT) ? FMT_VERSION_TAGGED : 0;
	sb->slots_before = args->slots_before;
	sb->bytes = bytes;
	sb->uuid = args->uuid;
	sb->cluster = args->cluster;
	sb->seed = args->seed;
	XBD_ASSERT(!layout_check(sb, bytes));
	return 0;
}

static bool has_valid_slots(const struct fmt_super *sb)
{
	uint64_t slots = fmt_slots(sb);

	if (!slots || sb->spare >= slots)
		return false;
	if (!fmt_is_long(sb))
		return slots < FMT_SLOTS_MAX && !sb->slots_before;
	return slots <= FMT_SLOTS_MAX_LONG &&
	       sb->slots_before <= FMT_SLOT_HIGHS * (uint64_t)FMT_SLOT_LOWS - 1 - slots;
}

static bool zone_fits(uint64_t at, uint64_t pages, uint64_t end)
{
	uint64_t bytes, zone_end;

	return at % FMT_PAGE == 0 && !ckd_mul(&bytes, pages, FMT_PAGE) &&
	       !ckd_add(&zone_end, at, bytes) && zone_end <= end;
}

int layout_check(const struct fmt_super *sb, uint64_t disk_bytes)
{
	if (sb->version < FMT_VERSION || sb->version > FMT_VERSION_LAST)
		return -XBD_EFORMAT;
	if (sb->bytes > disk_bytes)
		return -XBD_ETOOSMALL;
	if (sb->bytes % FMT_PAGE || !sb->shards_max || sb->shards_max > XBD_SHARDS_MAX ||
	    sb->journal_blocks < JOURNAL_BLOCKS_MIN || !has_valid_slots(sb) || !sb->extents)
		return -XBD_ECORRUPT;
	if (sb->ckpt_lsn >= FMT_LSN_END)
		return -XBD_ECORRUPT;
	if (sb->shards_at < FMT_ZONES_AT ||
	    !zone_fits(sb->shards_at, 2ull * sb->shards_max, sb->journal_at) ||
	    !zone_fits(sb->journal_at, sb->journal_blocks, sb->table_at) ||
	    !zone_fits(sb->table_at, 2ull * FMT_EXT_PAGES * sb->extents, sb->data_at) ||
	    !zone_fits(sb->data_at, fmt_slots(sb) + 1, sb->bytes))
		return -XBD_ECORRUPT;
	return 0;
}

uint64_t super_offset(uint64_t bytes, uint32_t copy)
{
	XBD_ASSERT(copy < FMT_SUPER_COPIES && bytes >= FMT_PAGE);
	return copy < 3 ? copy * (uint64_t)FMT_SUPER_STEP : bytes - FMT_PAGE;
}

uint32_t page_crc(uint64_t seed, const void *page)
{
	const struct fmt_page *p = page;
	uint64_t start[2] = {seed, p->magic};
	uint32_t end = p->magic == FMT_JOURNAL_MAGIC ? FMT_JOURNAL_END : FMT_PAGE;

	return crc32c(crc32c(0, start, sizeof(start)), (const uint8_t *)page + 8, end - 8);
}

void page_seal(const struct fmt_super *sb, void *page, uint32_t magic)
{
	struct fmt_page *p = page;

	p->magic = magic;
	memcpy(&p->uuid8, sb->uuid.b, 8);
	p->crc = page_crc(sb->seed, page);
}

bool page_is_valid(const struct fmt_super *sb, const void *page, uint32_t magic)
{
	const struct fmt_page *p = page;

	return p->magic == magic && !memcmp(&p->uuid8, sb->uuid.b, 8) &&
	       p->crc == page_crc(sb->seed, page);
}

bool page_copies_agree(const void *a, const void *b)
{
	const size_t from = offsetof(struct fmt_table, gen);

	_Static_assert(offsetof(struct fmt_shard, gen) == offsetof(struct fmt_table, gen),
		       "header");
	return !memcmp((const uint8_t *)a + from, (const uint8_t *)b + from, FMT_PAGE - from);
}
