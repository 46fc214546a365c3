/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The page directory (map.h): a chain of pages, each in two copies, with an item for each
 * placed table page and for each run of a packed one. Items are in the order of shard pages and
 * blocks, which is also the order in which opening numbers the mapped extents.
 */
#include <stdlib.h>
#include <string.h>

#include "engine/store/table/pages.h"

/* --- writing --- */

void table_refresh_directory(struct store *st)
{
	st->tables->map.dirty |= st->tables->map.items != 0;
}

bool table_start_directory(struct store *st)
{
	struct table_map *m = &st->tables->map;
	uint32_t pages = (uint32_t)((m->items + FMT_DIR_ITEMS - 1) / FMT_DIR_ITEMS);

	m->cursor = (struct dir_cursor){0};
	if (!m->dirty)
		return true;
	while (m->dir.count)
		pool_retire(st, m->dir.slot[--m->dir.count]);
	for (uint32_t i = 0; i < pages; i++) {
		uint64_t slot[2];

		if (!pool_take_pair(st, slot))
			return false;
		m->dir.slot[m->dir.count++] = slot[0];
		m->dir.slot[m->dir.count++] = slot[1];
	}
	m->dirty = false;
	m->covered = m->retired.count;
	m->cursor.pages = pages;
	st->super->dir =
		(struct fmt_dir_name){.id = pages ? st->super->seq + 1 : 0, .pages = pages};
	if (pages)
		memcpy(st->super->dir.slot, m->dir.slot, sizeof(st->super->dir.slot));
	return true;
}

/* The next item of the extent at the cursor. False = it has no more. */
static bool next_in_extent(struct store *st, uint32_t ext, struct fmt_dir_item *item)
{
	const struct extent *x = &st->tables->extents[ext];
	struct dir_cursor *c = &st->tables->map.cursor;

	for (; c->page < FMT_EXT_PAGES; c->page++, c->run = 0) {
		const struct map_page *p = map_page(st, ext, c->page);

		if (c->run >= (uint32_t)p->nruns + p->placed)
			continue;
		*item = (struct fmt_dir_item){.gen = x->gen,
					      .shard = (uint16_t)x->id,
					      .extent = (uint16_t)x->index,
					      .page = (uint8_t)c->page,
					      .kind = FMT_DIR_PLACE};
		if (p->placed) {
			memcpy(item->slot, p->slot, sizeof(item->slot));
			item->first = (uint8_t)p->stamp;
			item->count = (uint8_t)(p->stamp >> 8);
		} else {
			item->kind = p->runs[c->run].kind;
			item->first = p->runs[c->run].first;
			item->count = p->runs[c->run].count;
			item->ver = p->runs[c->run].ver;
			item->lsn = p->lsn;
		}
		c->run++;
		return true;
	}
	return false;
}

/* A shard that is dropped meanwhile loses its items: the journal has its DROP. */
static bool next_item(struct store *st, struct fmt_dir_item *item)
{
	struct dir_cursor *c = &st->tables->map.cursor;

	for (; c->shard < st->shards.end; c->shard++, c->index = 0) {
		const struct shard *sh = shard_at(st, c->shard);

		for (; c->index < FMT_SHARD_EXTS; c->index++, c->page = c->run = 0) {
			uint32_t ext = sh->page.ext[c->index];

			if (ext && extent_is_mapped(st, ext - 1) &&
			    next_in_extent(st, ext - 1, item))
				return true;
		}
	}
	return false;
}

bool table_copy_directory(struct store *st, uint8_t *buf, uint64_t *offset)
{
	struct table_map *m = &st->tables->map;
	struct dir_cursor *c = &m->cursor;
	struct fmt_dir *d = &m->page;

	if (c->done == 2 * c->pages)
		return false;
	if (c->done % 2 == 0) {
		*d = (struct fmt_dir){.id = st->super->dir.id, .index = c->done / 2};
		if (d->index + 1 < c->pages)
			memcpy(d->next, &m->dir.slot[c->done + 2], sizeof(d->next));
		while (d->items < FMT_DIR_ITEMS && next_item(st, &d->item[d->items]))
			d->items++;
		page_seal(st->super, d, FMT_DIR_MAGIC);
	}
	memcpy(buf, d, FMT_PAGE);
	*offset = slot_offset(st, m->dir.slot[c->done++]);
	return true;
}

/* --- loading --- */

static int add_run(struct store *st, struct map_page *p, const struct fmt_dir_item *item)
{
	const struct map_run *last = p->nruns ? &p->runs[p->nruns - 1] : NULL;
	struct map_run *runs;

	if (p->nruns == MAP_RUNS_MAX || !item->count ||
	    item->first + item->count > fmt_entries(st->super) ||
	    (last && item->first < last->first + last->count))
		return -XBD_ECORRUPT;
	runs = realloc(last ? p->runs : NULL, (p->nruns + 1u) * sizeof(*runs));
	if (!runs)
		return -ENOMEM;
	runs[p->nruns++] = (struct map_run){item->ver, item->kind, item->first, item->count};
	p->runs = runs;
	p->lsn = item->lsn;
	return 0;
}

static int load_item(struct store *st, const struct fmt_dir_item *item)
{
	struct shard *sh = shard_salvage(st, item->shard, item->gen);
	struct table_map *m = &st->tables->map;
	struct map_page *p;
	uint32_t ext;
	int err;

	if (item->extent >= FMT_SHARD_EXTS || item->page >= FMT_EXT_PAGES ||
	    item->kind > FMT_DIR_PLACE)
		return -XBD_ECORRUPT;
	if (sh && sh->salvaged && sh->page.gen == item->gen && !sh->page.ext[item->extent]) {
		if (table_grow(st, 1))
			return -ENOMEM;
		sh->page.ext[item->extent] = extent_take_number(st) + 1;
		m->dirty = true;
	}
	ext = sh && sh->page.gen == item->gen ? sh->page.ext[item->extent] : 0;
	if (!ext || !extent_is_mapped(st, ext - 1)) { /* the shard page is newer: after a DROP */
		m->dirty = true;
		return 0;
	}
	p = map_page(st, ext - 1, item->page);
	if (p->placed || (p->nruns && item->kind == FMT_DIR_PLACE))
		return -XBD_ECORRUPT;
	err = item->kind == FMT_DIR_PLACE ? pool_adopt_pair(st, item->slot) : add_run(st, p, item);
	if (err)
		return err;
	if (item->kind == FMT_DIR_PLACE) {
		memcpy(p->slot, item->slot, sizeof(p->slot));
		p->placed = true;
		p->stamp = st_has_stamps(st) ? (uint16_t)(item->count << 8 | item->first) : 0;
	}
	m->items++;
	if (!sh->salvaged) /* its extents are numbered out of order */
		st->recover->dir.reached = (uint64_t)(p - m->pages);
	return 0;
}

/* Any page from the last item on may have had entries: its blocks are damaged, not empty. */
static void lose_rest(struct store *st)
{
	struct store_finding f = {FINDING_DIRECTORY_LOST, 0, st->recover->dir.index};
	struct table_map *m = &st->tables->map;
	uint64_t end =
		(uint64_t)(st->tables->count - st->super->extents - m->nfree) * FMT_EXT_PAGES;

	st_add_finding(st, &f);
	st->recover->lost_pages++;
	st->recover->summary = false;
	m->dirty = true;
	for (uint64_t i = st->recover->dir.reached; i < end; i++) {
		struct map_page *p = &m->pages[i];

		if (p->nruns)
			free(p->runs);
		m->items -= p->nruns;
		p->nruns = 0;
		p->lost = !p->placed;
	}
}

static void end_load(struct store *st, int err)
{
	if (err == -XBD_ECORRUPT)
		lose_rest(st);
	st->recover->dir.next(st, err == -XBD_ECORRUPT ? 0 : err);
}

static bool is_copy(const struct store *st, const struct fmt_dir *d)
{
	return page_is_valid(st->super, d, FMT_DIR_MAGIC) && d->id == st->super->dir.id &&
	       d->index == st->recover->dir.index && d->items <= FMT_DIR_ITEMS;
}

static void read_page(struct store *st, const uint64_t slot[2]);

static void handle_second_copy(struct store *st)
{
	const struct fmt_dir *a = (const struct fmt_dir *)st->scratch[0];
	const struct fmt_dir *b = (const struct fmt_dir *)st->scratch[1];
	struct store_finding f = {FINDING_DIRECTORY_COPY, 0, st->recover->dir.index};
	const struct fmt_dir *d = is_copy(st, a) ? a : b;
	int err = is_copy(st, d) ? 0 : -XBD_ECORRUPT;

	if (!err && (d == b || !is_copy(st, b))) {
		st_add_finding(st, &f);
		st->tables->map.dirty = true;
	}
	for (uint32_t i = 0; !err && i < d->items; i++)
		err = load_item(st, &d->item[i]);
	if (err) {
		end_load(st, err);
		return;
	}
	st->recover->dir.index++;
	read_page(st, d->next);
}

static void handle_first_copy(struct store *st)
{
	const struct slot_list *dir = &st->tables->map.dir;

	recover_read(st, slot_offset(st, dir->slot[dir->count - 1]), FMT_PAGE, st->scratch[1],
		     handle_second_copy);
}

static void read_page(struct store *st, const uint64_t slot[2])
{
	struct slot_list *dir = &st->tables->map.dir;
	bool all = st->recover->dir.index == st->super->dir.pages;
	int err = all ? 0 : pool_adopt_pair(st, slot);

	if (all || err) {
		end_load(st, err);
		return;
	}
	dir->slot[dir->count++] = slot[0];
	dir->slot[dir->count++] = slot[1];
	recover_read(st, slot_offset(st, slot[0]), FMT_PAGE, st->scratch[0], handle_first_copy);
}

static int number_extents(struct store *st)
{
	for (uint32_t i = 0; i < st->shards.end; i++) {
		uint32_t *ext = shard_at(st, i)->page.ext;

		for (uint32_t k = 0; k < FMT_SHARD_EXTS; k++) {
			if (ext[k] != FMT_EXT_MAPPED)
				continue;
			if (table_grow(st, 1))
				return -ENOMEM;
			ext[k] = extent_take_number(st) + 1;
		}
	}
	return 0;
}

void table_load_directory(struct store *st, void (*next)(struct store *st, int err))
{
	int err = number_extents(st);

	st->recover->dir.next = next;
	if (err || !fmt_is_mapped(st->super))
		next(st, err);
	else
		read_page(st, st->super->dir.slot);
}
