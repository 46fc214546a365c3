/* SPDX-License-Identifier: BSD-2-Clause */
/* Which copy of a table page counts: it must be valid, and current by its stamp. */
#include "engine/store/table/pages.h"

bool page_is_copy(const struct store *st, uint32_t ext, uint32_t page, const struct fmt_table *t)
{
	const struct extent *x = &st->tables->extents[ext];

	return page_is_valid(st->super, t, FMT_TABLE_MAGIC) && t->shard == x->id &&
	       t->gen == x->gen && t->index == x->index * FMT_EXT_PAGES + page;
}

void page_note_damage(struct store *st, uint32_t ext, uint32_t page, uint32_t copy)
{
	struct extent *x = &st->tables->extents[ext];
	struct store_finding found = {FINDING_TABLE_COPY, x->id,
				      (x->index * FMT_EXT_PAGES + page) *
					      (uint64_t)fmt_entries(st->super)};

	XBD_ASSERT(copy < 2);
	st_add_finding(st, &found);
	if (x->shard)
		bitmap_set(x->dirty, page);
	if (bitmap_test(x->uneven, page)) /* the other copy does not count */
		return;
	if (copy)
		bitmap_set(x->second_first, page);
	else
		bitmap_clear(x->second_first, page);
}

uint16_t page_get_stamp(const struct store *st, uint32_t ext, uint32_t page)
{
	const struct map_page *p = map_page(st, ext, page);

	return p ? p->stamp : stamps_get(st, stamps_of_table(ext, page));
}

static void set_stamp(struct store *st, uint32_t ext, uint32_t page, uint16_t stamp)
{
	struct map_page *p = map_page(st, ext, page);

	if (!p) {
		stamps_set(st, stamps_of_table(ext, page), stamp);
	} else if (p->placed && p->stamp != stamp) {
		p->stamp = stamp;
		st->tables->map.dirty = true;
	}
}

void page_renew_stamp(struct store *st, uint32_t ext, uint32_t page, const struct fmt_table *t)
{
	struct map_page *p = map_page(st, ext, page);

	if (p) /* map_settle_page has asked for a new directory */
		p->stamp = stamp_make(p->stamp, t);
	else
		stamps_renew(st, stamps_of_table(ext, page), t);
}

void page_confirm_stamp(struct store *st, uint32_t ext, uint32_t page, const struct fmt_table *t)
{
	set_stamp(st, ext, page, stamp_confirm(page_get_stamp(st, ext, page), t));
}

void table_loosen_stamps(struct store *st)
{
	for (uint32_t ext = 0; ext < st->tables->end; ext++)
		for (uint32_t page = 0; st->tables->extents[ext].shard && page < FMT_EXT_PAGES;
		     page++)
			set_stamp(st, ext, page, stamp_loosen(st, page_get_stamp(st, ext, page)));
}

static bool has_valid_slots(const struct store *st, const struct fmt_table *t)
{
	for (uint32_t i = 0; i < fmt_entries(st->super); i++) {
		uint64_t slot = entry_get(st->super, t, i).slot;

		if (slot_is_real(slot) && !slots_exists(st, slot & ~SLOT_BAD))
			return false;
	}
	return true;
}

bool page_is_current(const struct store *st, uint32_t ext, uint32_t page, const struct fmt_table *t)
{
	uint16_t stamp = page_get_stamp(st, ext, page);

	if (!page_is_copy(st, ext, page, t))
		return false;
	if (stamp_matches(stamp, t) || !STORE_RULE(V1_TABLE))
		return true;
	return stamp_is_loose(st, stamp) && stamp_admits(st, stamp, t) && has_valid_slots(st, t);
}

bool page_accept(struct store *st, uint32_t ext, uint32_t page, const struct fmt_table *t)
{
	if (!page_is_current(st, ext, page, t))
		return false;
	if (!stamp_is_loose(st, page_get_stamp(st, ext, page)))
		return true;
	/* As gap_check_end() would have found, had the opening read the tables. */
	if (t->lsn > st->recover->replay.counted + 1 && STORE_RULE(J5_AHEAD)) {
		st->stamps.has_alarm = true;
		st->tables->fail(st, -XBD_ECORRUPT, "comparing a table page with the journal");
	}
	page_confirm_stamp(st, ext, page, t);
	return true;
}
