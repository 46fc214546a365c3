/* SPDX-License-Identifier: BSD-2-Clause */
#include <stdlib.h>
#include <string.h>

#include "engine/store/internal.h"

#define PER_PAGE (STAMPS_TABLES + STAMPS_OTHERS)
#define EXTENTS	 (STAMPS_TABLES / FMT_EXT_PAGES) /* in a page */

/* --- one stamp --- */

/* Without the LSN, in which the two copies of a page may differ. */
static uint16_t hash_page(const void *page, uint16_t half)
{
	const size_t from = offsetof(struct fmt_table, gen);
	uint32_t crc = crc32c(0, (const uint8_t *)page + from, FMT_PAGE - from);

	return (uint16_t)(half | ((half ? crc / STAMP_HASH : crc) % STAMP_HASH + 1));
}

static uint16_t without_level(uint16_t stamp)
{
	return stamp & (STAMP_HALF | STAMP_HASH);
}

static uint64_t lsn_of(const void *page)
{
	_Static_assert(offsetof(struct fmt_shard, lsn) == offsetof(struct fmt_table, lsn),
		       "header");
	return ((const struct fmt_table *)page)->lsn;
}

bool stamp_matches(uint16_t stamp, const void *page)
{
	return hash_page(page, stamp & STAMP_HALF) == without_level(stamp);
}

/* The old page passes for the new one only if both halves of their hashes collide. */
uint16_t stamp_make(uint16_t old, const void *page)
{
	uint16_t stamp = hash_page(page, old & STAMP_HALF);

	return stamp == without_level(old) ? hash_page(page, ~old & STAMP_HALF) : stamp;
}

uint16_t stamp_confirm(uint16_t old, const void *page)
{
	return hash_page(page, old & STAMP_HALF);
}

bool stamp_is_loose(const struct store *st, uint16_t stamp)
{
	uint32_t level = stamp >> STAMP_LEVEL_SHIFT;

	return level && level <= st->super->stamps.levels;
}

uint16_t stamp_loosen(const struct store *st, uint16_t stamp)
{
	if (!stamp || stamp_is_loose(st, stamp) || !STORE_RULE(V5_LOOSE))
		return stamp;
	return (uint16_t)(without_level(stamp) | st->super->stamps.levels << STAMP_LEVEL_SHIFT);
}

bool stamp_admits(const struct store *st, uint16_t stamp, const void *page)
{
	uint64_t lowest = st->super->ckpt_lsn;

	if (stamp_is_loose(st, stamp))
		lowest = st->super->stamps.loose_lsn[(stamp >> STAMP_LEVEL_SHIFT) - 1];
	return !stamp || lsn_of(page) >= lowest || stamp_matches(stamp, page);
}

bool stamp_prefers(uint16_t stamp, const void *b, const void *a)
{
	if (lsn_of(a) != lsn_of(b))
		return lsn_of(b) > lsn_of(a);
	return !page_copies_agree(a, b) && stamp_matches(stamp, b);
}

/* --- zone V --- */

int stamps_alloc(struct store *st)
{
	uint64_t pages = layout_count_stamp_pages(st->super);

	st->stamps.pages = st_alloc(st, pages * FMT_PAGE);
	st->stamps.dirty = st_alloc(st, BITMAP_BYTES(pages));
	st->stamps.second_first = st_alloc(st, BITMAP_BYTES(pages));
	st->stamps.dropped = st_alloc(st, BITMAP_BYTES(pages * EXTENTS));
	if (!st->stamps.dropped)
		return -ENOMEM;
	return st->stamps.pages && st->stamps.dirty && st->stamps.second_first ? 0 : -ENOMEM;
}

void stamps_free_memory(struct store *st)
{
	free(st->stamps.pages);
	free(st->stamps.dirty);
	free(st->stamps.dropped);
	free(st->stamps.second_first);
}

uint64_t stamps_of_table(uint32_t ext, uint32_t page)
{
	uint64_t i = (uint64_t)ext * FMT_EXT_PAGES + page;

	return i / STAMPS_TABLES * PER_PAGE + i % STAMPS_TABLES;
}

uint64_t stamps_of_shard(uint32_t index)
{
	return (uint64_t)(index / STAMPS_OTHERS) * PER_PAGE + STAMPS_TABLES + index % STAMPS_OTHERS;
}

uint64_t stamps_of_spacemap(const struct store *st, uint32_t number)
{
	return stamps_of_shard(st->super->shards_max + number);
}

bool stamps_cover_spacemap(const struct store *st, uint32_t pages)
{
	return layout_has_stamps(st->super) &&
	       stamps_of_spacemap(st, pages - 1) / PER_PAGE < layout_count_stamp_pages(st->super);
}

uint16_t stamps_get(const struct store *st, uint64_t at)
{
	return at / PER_PAGE < st->stamps.used
		       ? st->stamps.pages[at / PER_PAGE].stamp[at % PER_PAGE]
		       : 0;
}

void stamps_set(struct store *st, uint64_t at, uint16_t stamp)
{
	struct stamps *s = &st->stamps;
	uint64_t number = at / PER_PAGE;

	if (stamps_get(st, at) == stamp)
		return;
	XBD_ASSERT(number < layout_count_stamp_pages(st->super));
	while (s->used <= number)
		bitmap_set(s->dirty, s->used++);
	bitmap_set(s->dirty, number);
	s->pages[number].stamp[at % PER_PAGE] = stamp;
}

void stamps_renew(struct store *st, uint64_t at, const void *page)
{
	stamps_set(st, at, stamp_make(stamps_get(st, at), page));
}

void stamps_set_dropped(struct store *st, uint32_t ext, bool is_dropped)
{
	if (ext >= st->super->extents || !STORE_RULE(V7_DROPPED))
		return;
	bitmap_assign(st->stamps.dropped, ext, is_dropped);
	if (is_dropped && ext / EXTENTS < st->stamps.used)
		bitmap_set(st->stamps.dirty, ext / EXTENTS);
}

uint64_t stamps_offset(const struct store *st, uint32_t number, uint32_t copy)
{
	return layout_stamps_at(st->super, copy) + (uint64_t)number * FMT_PAGE;
}

uint64_t stamps_counted_seq(const struct store *st, const struct stamp_page *p)
{
	return p->seq > st->super->stamps.seq ? p->before : p->seq;
}

void stamps_refresh(struct store *st)
{
	for (uint32_t i = 0; i < st->stamps.used; i++)
		bitmap_set(st->stamps.dirty, i);
}

bool stamps_add_level(struct fmt_super *sb)
{
	struct fmt_stamps *name = &sb->stamps;

	if (name->levels && name->loose_lsn[name->levels - 1] == sb->ckpt_lsn)
		return true;
	if (name->levels == FMT_LOOSE_LEVELS)
		return false;
	name->loose_lsn[name->levels++] = sb->ckpt_lsn;
	return true;
}

void stamps_make_alarm(const struct store *st, struct stamp_page *p)
{
	*p = (struct stamp_page){.seq = st->super->seq + 1, .number = STAMPS_ALARM};
	page_seal(st->super, p, STAMPS_MAGIC);
}

static bool is_due(const struct store *st, uint32_t number, uint32_t copy)
{
	if (copy)
		return st->stamps.pages[number].seq == st->super->seq + 1;
	return bitmap_test(st->stamps.dirty, number);
}

static void copy_page(const struct store *st, const struct stamp_page *p, struct stamp_page *to)
{
	*to = *p;
	for (size_t i = 0; i < EXTENTS; i++)
		if (bitmap_test(st->stamps.dropped, (uint64_t)p->number * EXTENTS + i))
			memset(&to->stamp[i * FMT_EXT_PAGES], 0,
			       FMT_EXT_PAGES * sizeof(*to->stamp));
	page_seal(st->super, to, STAMPS_MAGIC);
}

uint32_t stamps_copy_changed(struct store *st, uint32_t copy, uint8_t *buf, uint32_t max,
			     uint64_t *offset)
{
	struct stamps *s = &st->stamps;
	uint32_t n = 0;
	bool second_first;

	if (!layout_has_stamps(st->super))
		return 0;
	while (s->next < s->used && !is_due(st, s->next, copy))
		s->next++;
	second_first = s->next < s->used && bitmap_test(s->second_first, s->next);
	*offset = stamps_offset(st, s->next, copy ^ second_first);
	for (; n < max && s->next < s->used && is_due(st, s->next, copy); n++, s->next++) {
		struct stamp_page *p = &s->pages[s->next];

		if (bitmap_test(s->second_first, s->next) != second_first)
			break;
		if (!copy)
			bitmap_clear(s->dirty, s->next);
		p->before = stamps_counted_seq(st, p);
		p->seq = st->super->seq + 1;
		p->number = s->next;
		copy_page(st, p, (struct stamp_page *)buf + n);
	}
	return n;
}

void stamps_end_checkpoint(struct store *st)
{
	struct fmt_stamps *name = &st->super->stamps;

	name->boot = layout_has_stamps(st->super) ? st->super->boot : 0;
	name->seq = st->super->seq + 1;
	name->pages = st->stamps.used;
	name->sum = 0;
	for (uint32_t i = 0; i < name->pages; i++)
		name->sum += st->stamps.pages[i].seq;
	if (!st->unverified)
		name->levels = 0;
}
