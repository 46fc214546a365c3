/* SPDX-License-Identifier: BSD-2-Clause */
/* The pages of mapped extents: where they lie, and their reservation by operations. */
#include <stdlib.h>
#include <string.h>

#include "engine/store/table/pages.h"

#define IDLE_KICKS 32u /* without a change: a checkpoint begins that frees table space */

bool extent_is_mapped(const struct store *st, uint32_t ext)
{
	return ext >= st->super->extents;
}

struct map_page *map_page(const struct store *st, uint32_t ext, uint32_t page)
{
	XBD_ASSERT(ext < st->tables->count && page < FMT_EXT_PAGES);
	if (!extent_is_mapped(st, ext))
		return NULL;
	return &st->tables->map.pages[(uint64_t)(ext - st->super->extents) * FMT_EXT_PAGES + page];
}

uint64_t page_offset(const struct store *st, uint32_t ext, uint32_t page, uint32_t copy)
{
	const struct map_page *p = map_page(st, ext, page);

	if (p)
		return p->placed ? slot_offset(st, p->slot[copy]) : 0;
	return st->super->table_at + (uint64_t)ext * FMT_EXT_BYTES +
	       (uint64_t)(copy * FMT_EXT_PAGES + page) * FMT_PAGE;
}

uint64_t extent_count_bytes(const struct store *st, uint32_t ext)
{
	uint64_t bytes = 0;

	for (uint32_t page = 0; page < FMT_EXT_PAGES; page++)
		bytes += page_offset(st, ext, page, 0) ? 2 * FMT_PAGE : 0;
	return bytes;
}

void map_reserve_page(struct store *st, uint32_t ext, uint32_t page)
{
	struct map_page *p = map_page(st, ext, page);

	if (!p || p->placed || p->reserved)
		return;
	p->reserved = true;
	st->tables->map.reserved++;
}

void map_init_extent(struct store *st, uint32_t ext)
{
	struct extent *x = &st->tables->extents[ext];

	for (uint32_t page = 0; page < FMT_EXT_PAGES; page++) {
		const struct map_page *p = map_page(st, ext, page);

		if (p->placed || p->nruns || p->lost)
			bitmap_clear(x->empty, page);
		if (p->nruns)
			bitmap_set(x->packed, page);
		if (p->lost) {
			bitmap_set(x->lost, page);
			bitmap_set(x->dirty, page);
			map_reserve_page(st, ext, page);
		}
	}
}

void map_vacate(struct store *st, struct map_page *p)
{
	struct table_map *m = &st->tables->map;

	if (p->nruns)
		free(p->runs);
	/* during replay no slot is claimed yet, so those of a dropped page stay free */
	for (unsigned i = 0; p->placed && i < 2; i++)
		if (st->phase != PHASE_OPENING || st->checkpoint.running)
			pool_retire(st, p->slot[i]);
	m->items -= p->nruns + p->placed;
	m->dirty |= p->nruns || p->placed;
	p->nruns = 0;
	p->placed = p->lost = false;
}

void map_want_idle_checkpoint(struct table_map *m)
{
	m->gain = max_u64(m->gain, m->dir.count / 8 + 1);
}

void map_clear_extent(struct store *st, uint32_t ext)
{
	struct table_map *m = &st->tables->map;

	map_want_idle_checkpoint(m); /* a deleted volume gives back all its space */
	for (uint32_t page = 0; page < FMT_EXT_PAGES; page++) {
		struct map_page *p = map_page(st, ext, page);

		XBD_ASSERT(!p->users);
		m->gain += p->placed || p->reserved || p->nruns ? 2 : 0;
		m->reserved -= p->reserved;
		p->reserved = false;
		map_vacate(st, p);
	}
}

/* --- operations --- */

uint64_t table_count_slots(const struct store *st, const struct shard *sh, uint32_t block,
			   uint32_t count)
{
	uint32_t first = fmt_page_of(st->super, block), in_zone = st->tables->nfree, pages = 0;
	uint32_t last = fmt_page_of(st->super, block + count - 1);
	bool mapped = false;

	for (uint32_t i = first; i <= last && fmt_is_mapped(st->super); i++) {
		uint32_t ext = sh->page.ext[i / FMT_EXT_PAGES];
		const struct map_page *p = ext ? map_page(st, ext - 1, i % FMT_EXT_PAGES) : NULL;

		if (!ext && (i == first || i % FMT_EXT_PAGES == 0)) { /* as extent_take will do */
			mapped = !in_zone;
			in_zone -= !mapped;
		}
		pages += ext ? p && !p->placed && !p->reserved : mapped;
	}
	return pages ? pool_count_missing(st, pages, 0) : 0;
}

int table_take_slots(struct store *st, uint64_t count)
{
	return pool_fill(st, count);
}

void table_pin(struct store *st, const struct shard *sh, const struct store_op *op, bool pin)
{
	uint32_t last = fmt_page_of(st->super, op->block + op->count - 1);
	struct table_map *m = &st->tables->map;

	if (st->tables->count == st->super->extents) /* no extent is mapped */
		return;
	for (uint32_t i = fmt_page_of(st->super, op->block); i <= last; i++) {
		uint32_t ext = sh->page.ext[i / FMT_EXT_PAGES] - 1, page = i % FMT_EXT_PAGES;
		struct map_page *p = map_page(st, ext, page);

		if (!p)
			continue;
		if (pin) {
			map_reserve_page(st, ext, page);
			p->users++;
			continue;
		}
		p->users--;
		/* also if it was refused: only a checkpoint ends the reservation */
		bitmap_set(st->tables->extents[ext].dirty, page);
		m->gain += op_has_data(op) ? 0 : 2;
	}
}

/* --- packed pages --- */

struct entry map_get_entry(const struct map_page *p, uint32_t i)
{
	for (const struct map_run *r = p->runs; r < p->runs + p->nruns; r++)
		if (i >= r->first && i - r->first < r->count)
			return (struct entry){.slot = map_run_slot(r->kind), .ver = r->ver};
	return (struct entry){0};
}

void map_unpack(const struct store *st, const struct map_page *p, struct fmt_table *t)
{
	for (const struct map_run *r = p->runs; r < p->runs + p->nruns; r++) {
		const struct entry e = {.slot = map_run_slot(r->kind), .ver = r->ver};

		for (uint32_t i = 0; i < r->count; i++)
			entry_set(st->super, t, r->first + i, &e);
	}
}

/* --- space that a checkpoint frees --- */

/* A reserved page holds room for MAP_RUNS_MAX items, about half a slot, and mostly needs one. */
uint64_t table_count_gain(const struct store *st)
{
	const struct table_map *m = &st->tables->map;

	return m->gain + m->gain_running + 2 * m->releasing + m->reserved / 2;
}

/* Not for less than it costs to write the directory. */
static bool is_gain_worthwhile(const struct store *st)
{
	const struct table_map *m = &st->tables->map;

	return m->gain > m->dir.count / 8 && !st->read_only;
}

bool table_wants_kicks(const struct store *st)
{
	return is_gain_worthwhile(st) || st->tables->map.gain_running;
}

bool table_wants_space_back(const struct store *st)
{
	return st->tables->map.idle_kicks >= IDLE_KICKS ||
	       (table_count_gain(st) > st->slots.nfree / 8 && !st->tables->dropped);
}

void table_count_kick(struct store *st)
{
	struct table_map *m = &st->tables->map;
	bool idle = !st->txns.writers && !st->tables->dropped;

	m->idle_kicks = idle && is_gain_worthwhile(st) && !st->thin.busy ? m->idle_kicks + 1 : 0;
}

/* --- opening a store --- */

static uint64_t count_pages(const struct store *st)
{
	return (uint64_t)(st->tables->count - st->super->extents) * FMT_EXT_PAGES;
}

void map_claim_slots(struct store *st)
{
	const struct table_map *m = &st->tables->map;

	for (uint64_t i = 0; i < m->dir.count; i++)
		(void)slots_claim(st, m->dir.slot[i]);
	for (uint64_t i = 0; i < count_pages(st); i++)
		for (unsigned copy = 0; m->pages[i].placed && copy < 2; copy++)
			(void)slots_claim(st, m->pages[i].slot[copy]);
}

bool map_has_slot(const struct store *st, uint64_t slot)
{
	const struct table_map *m = &st->tables->map;

	for (uint64_t i = 0; i < m->dir.count; i++)
		if (m->dir.slot[i] == slot)
			return true;
	for (uint64_t i = 0; i < count_pages(st); i++)
		if (m->pages[i].placed &&
		    (m->pages[i].slot[0] == slot || m->pages[i].slot[1] == slot))
			return true;
	return false;
}
