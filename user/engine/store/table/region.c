/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What is known of each region of 64 blocks without reading its entries: so STORE_REGIONS waits for
 * no page. A page that is not in memory may hold slots that deltas have replaced already. They
 * count as data until the deltas are folded: a region is never taken for empty that is not.
 */
#include <string.h>

#include "engine/store/table/pages.h"

/* Rule 6 of pages.h. */
static bool is_counting(const struct store *st)
{
	if (st->phase == PHASE_OPENING)
		return claims_are_counted(st) && !claims_are_deferred(st);
	return !st->read_only;
}

static bool is_estimated(const struct store *st, uint32_t ext)
{
	return st->unverified && st->tables->extents[ext].estimated;
}

static uint64_t region_of(uint32_t ext, uint32_t in)
{
	XBD_ASSERT(in < FMT_EXT_PAGES * FMT_ENTRIES_SHORT);
	return (uint64_t)ext * FMT_EXT_REGIONS + in / XBD_REGION_BLOCKS;
}

static void add_data(struct store *st, uint32_t ext, uint8_t *data, int slots)
{
	*data = (uint8_t)(*data + slots);
	shards_note_usage(&st->shards, st->tables->extents[ext].shard, slots, 0);
}

void region_name_slot(struct store *st, uint32_t ext, uint32_t in, uint64_t slot)
{
	uint8_t *data = &st->tables->region_data[region_of(ext, in)];

	if (!slot_is_real(slot))
		return;
	if (is_estimated(st, ext)) {
		add_data(st, ext, data, *data < XBD_REGION_BLOCKS);
		return;
	}
	if (!is_counting(st))
		return;
	/* by the page and by a delta; the delta that it replaces still counts for a moment */
	if (*data > 2 * XBD_REGION_BLOCKS)
		st->is_inconsistent = true;
	add_data(st, ext, data, 1);
	if (st->phase == PHASE_OPENING)
		claims_name(st, slot & ~SLOT_BAD);
}

void region_note_write(struct store *st, uint32_t ext, uint32_t in, uint32_t added, uint64_t ver)
{
	uint8_t *data = &st->tables->region_data[region_of(ext, in)];
	uint64_t *highest = &st->tables->region_highest[region_of(ext, in)];

	if (is_estimated(st, ext))
		added = (uint32_t)min_u64(added, XBD_REGION_BLOCKS - *data);
	if (*data + added > 2 * XBD_REGION_BLOCKS)
		st->is_inconsistent = true;
	if (added)
		add_data(st, ext, data, (int)added);
	*highest = max_u64(*highest, ver);
}

void region_forget_slot(struct store *st, uint32_t ext, uint32_t in, uint64_t slot, bool keep,
			bool trim)
{
	uint8_t *data = &st->tables->region_data[region_of(ext, in)];

	if (!slot_is_real(slot) || !is_counting(st))
		return;
	if (!is_estimated(st, ext)) {
		st->is_inconsistent |= !*data;
		add_data(st, ext, data, -(*data != 0));
	}
	if (st->phase == PHASE_OPENING)
		claims_forget(st, slot & ~SLOT_BAD);
	if (keep || st_has_stale_slots(st))
		return;
	slots_give(st, slot & ~SLOT_BAD, 1);
	if (trim)
		discard_add(st, slot & ~SLOT_BAD);
}

void region_claim_changes(struct store *st, uint32_t ext, uint32_t page,
			  const struct fmt_table *live)
{
	const struct frame *f = cache_find(st, ext, page);
	uint32_t n = fmt_entries(st->super);

	XBD_ASSERT(f ? !f->reading && !f->changed : page_is_known(&st->tables->extents[ext], page));
	for (uint32_t i = 0; i < n; i++) {
		uint64_t was = f ? entry_get(st->super, cache_page(st, f), i).slot : SLOT_NONE;
		uint64_t slot = entry_get(st->super, live, i).slot;

		if (was == slot)
			continue;
		st->tables->region_data[region_of(ext, page * n + i)] +=
			slot_is_real(slot) - slot_is_real(was);
		if (slot_is_real(was))
			claims_forget(st, was & ~SLOT_BAD);
		if (slot_is_real(slot))
			claims_name(st, slot & ~SLOT_BAD);
	}
}

void region_set_bad(struct store *st, uint32_t ext, uint32_t region, bool bad)
{
	uint64_t *map = st->tables->extents[ext].bad;

	XBD_ASSERT(region < FMT_EXT_REGIONS);
	if (bad == bitmap_test(map, region))
		return;
	XBD_ASSERT(bad || st->tables->bad_regions);
	bitmap_assign(map, region, bad);
	st->tables->bad_regions += bad ? 1 : -1u;
}

uint32_t table_count_data(const struct store *st, const struct shard *sh, uint32_t index)
{
	const uint8_t *data = &st->tables->region_data[region_of(sh->page.ext[index] - 1, 0)];
	uint32_t blocks = 0;

	for (uint32_t r = 0; r < FMT_EXT_REGIONS; r++)
		blocks += data[r] < XBD_REGION_BLOCKS ? data[r] : XBD_REGION_BLOCKS;
	return blocks;
}

uint32_t table_count_named(const struct store *st, const struct shard *sh, uint32_t index)
{
	const uint8_t *data = &st->tables->region_data[region_of(sh->page.ext[index] - 1, 0)];
	uint32_t slots = 0;

	for (uint32_t r = 0; r < FMT_EXT_REGIONS; r++)
		slots += data[r];
	return slots;
}

bool table_holds_above(const struct store *st, const struct shard *sh, uint64_t ver)
{
	uint32_t per = fmt_ext_regions(st->super), end = XBD_BOOK_AT / XBD_REGION_BLOCKS;

	for (uint32_t first = 0; first < end; first += per) {
		uint32_t ext = sh->page.ext[first / per], n = min_u64(per, end - first);
		const uint64_t *highest =
			&st->tables->region_highest[region_of(ext ? ext - 1 : 0, 0)];

		for (uint32_t r = 0; ext && r < n; r++)
			if (highest[r] > ver)
				return true;
	}
	return false;
}

void region_clear(struct store *st, uint32_t ext)
{
	uint64_t first = region_of(ext, 0);

	memset(&st->tables->region_highest[first], 0, FMT_EXT_REGIONS * sizeof(uint64_t));
	memset(&st->tables->region_data[first], 0, FMT_EXT_REGIONS);
	for (uint32_t r = 0; r < FMT_EXT_REGIONS; r++)
		region_set_bad(st, ext, r, false);
}

void region_add_page(struct store *st, uint32_t ext, uint32_t page, const struct fmt_table *t)
{
	uint32_t n = fmt_entries(st->super);

	for (uint32_t i = 0; i < n; i++) {
		const struct entry e = entry_get(st->super, t, i);
		uint32_t in = page * n + i;
		uint64_t at = region_of(ext, in);

		if (e.ver > st->tables->region_highest[at])
			st->tables->region_highest[at] = e.ver;
		st->tables->region_data[at] += slot_is_real(e.slot);
		if (e.slot & SLOT_BAD)
			region_set_bad(st, ext, in / XBD_REGION_BLOCKS, true);
	}
}
