/* SPDX-License-Identifier: BSD-2-Clause */
/* Entries of the block tables: what a block is now, and its changes. */
#include <stdlib.h>
#include <string.h>

#include "engine/store/table/pages.h"

/* Deltas of a ZERO operation at most. */
#define PER_ZERO (XBD_RANGE_BLOCKS / FMT_ENTRIES_LONG + 2)

#define GROW_MAX 256u /* mapped extents that get memory at a time */

/* Where the block is: number of the extent + 1, 0 = the shard has none there; block in it. */
static uint32_t extent_of(const struct store *st, const struct shard *sh, uint32_t block)
{
	XBD_ASSERT(block < XBD_BLOCKS_END);
	return sh->page.ext[fmt_page_of(st->super, block) / FMT_EXT_PAGES];
}

static uint32_t block_in_extent(const struct store *st, uint32_t block)
{
	return block - fmt_page_of(st->super, block) / FMT_EXT_PAGES * fmt_ext_blocks(st->super);
}

static uint64_t *highest_of(const struct store *st, uint32_t ext)
{
	return &st->tables->region_highest[(uint64_t)ext * FMT_EXT_REGIONS];
}

/* A checkpoint reads a page and writes it twice, however few of its entries have changed. So a
 * larger store collects more changes for one. */
static uint32_t plan_due(const struct store *st)
{
	uint64_t due = (uint64_t)st->super->extents * FMT_EXT_PAGES * DUE_PER_PAGE;

	if (st->table_cache.deltas)
		return st->table_cache.deltas;
	/* more deltas than slots are of no use: table_wants_checkpoint */
	return (uint32_t)clamp_u64(due, clamp_u64(fmt_slots(st->super), 1, DUE_MIN), DUE_MAX);
}

static int alloc_deltas(struct store *st)
{
	uint32_t due = plan_due(st);

	return delta_alloc(st, due + 8 * PER_ZERO + due / 2, due);
}

int table_alloc(struct store *st, void (*fail)(struct store *st, int err, const char *what))
{
	uint64_t n = st->super->extents;
	struct tables *t;

	XBD_ASSERT(!st->tables && n);
	t = st->tables = st_alloc(st, sizeof(*t));
	if (!t)
		return -ENOMEM;
	t->fail = fail;
	t->count = (uint32_t)n;
	t->extents = st_alloc(st, n * sizeof(struct extent));
	t->region_highest = st_alloc(st, n * FMT_EXT_REGIONS * sizeof(uint64_t));
	t->region_data = st_alloc(st, n * FMT_EXT_REGIONS);
	t->ahead = calloc(n * FMT_EXT_PAGES, sizeof(*t->ahead)); /* until the store is open */
	if (cache_alloc(st) || !t->extents || !t->region_highest || !t->region_data || !t->ahead)
		return -ENOMEM;
	t->nfree = (uint32_t)n;
	return t->all_fit ? 0 : alloc_deltas(st);
}

int table_limit_cache(struct store *st)
{
	if (alloc_deltas(st))
		return -ENOMEM;
	st->tables->all_fit = false;
	cache_set_limits(st);
	return 0;
}

/* `array` has `size` bytes for each of `old` extents. After a failure it is as it was. */
static void *grow_array(void *array, uint64_t size, uint32_t old, uint32_t more, bool *failed)
{
	uint8_t *grown = realloc(array, ((uint64_t)old + more) * size);

	*failed |= !grown;
	if (!grown)
		return array;
	memset(grown + old * size, 0, more * size);
	return grown;
}

int table_grow(struct store *st, uint32_t count)
{
	const uint64_t of_pages = FMT_EXT_PAGES * sizeof(uint32_t);
	const uint64_t of_regions = FMT_EXT_REGIONS * sizeof(uint64_t);
	const uint64_t of_map = FMT_EXT_PAGES * sizeof(struct map_page);
	struct tables *t = st->tables;
	uint32_t n = t->count, mapped = n - st->super->extents;
	uint32_t more = (uint32_t)clamp_u64(mapped / 4, count, GROW_MAX);
	bool failed = false;

	if (t->map.nfree >= count)
		return 0;
	t->extents = grow_array(t->extents, sizeof(struct extent), n, more, &failed);
	t->region_highest = grow_array(t->region_highest, of_regions, n, more, &failed);
	t->region_data = grow_array(t->region_data, FMT_EXT_REGIONS, n, more, &failed);
	t->where = grow_array(t->where, of_pages, n, more, &failed);
	t->map.pages = grow_array(t->map.pages, of_map, mapped, more, &failed);
	if (t->ahead)
		t->ahead = grow_array(t->ahead, of_pages, n, more, &failed);
	if (failed)
		return -ENOMEM;
	st->mem_bytes +=
		more * (sizeof(struct extent) + of_regions + FMT_EXT_REGIONS + of_pages + of_map);
	t->count += more;
	for (uint32_t ext = t->count; ext-- > n; t->map.nfree++) {
		t->extents[ext].next = t->map.free;
		t->map.free = ext + 1;
	}
	return 0;
}

static void free_map(struct store *st)
{
	struct tables *t = st->tables;

	for (uint64_t i = 0; i < (uint64_t)(t->count - st->super->extents) * FMT_EXT_PAGES; i++)
		if (t->map.pages[i].nruns)
			free(t->map.pages[i].runs);
	free(t->map.pages);
	pool_free_memory(st);
}

void table_free(struct store *st)
{
	if (!st->tables)
		return;
	free_map(st);
	cache_free_memory(st);
	free(st->tables->deltas.all);
	free(st->tables->extents);
	free(st->tables->region_highest);
	free(st->tables->region_data);
	free(st->tables->ahead);
	free(st->tables);
}

void table_end_open(struct store *st)
{
	free(st->tables->ahead);
	st->tables->ahead = NULL;
}

bool table_exists(const struct store *st, const struct shard *sh, uint32_t block)
{
	return extent_of(st, sh, block);
}

/* --- what a block is --- */

/* What the page says of its entry `i`, without its deltas. */
static bool find_in_page(const struct store *st, uint32_t ext, uint32_t page, uint32_t i,
			 struct entry *e)
{
	const struct extent *x = &st->tables->extents[ext];
	struct frame *f = cache_find(st, ext, page);

	if (f && !f->reading) {
		f->used = true;
		*e = entry_get(st->super, cache_page(st, f), i);
		return true;
	}
	*e = (struct entry){.slot = bitmap_test(x->lost, page) ? SLOT_BAD : SLOT_NONE};
	if (bitmap_test(x->packed, page))
		*e = map_get_entry(map_page(st, ext, page), i);
	return page_is_known(x, page);
}

static bool find_entry(const struct store *st, uint32_t ext, uint32_t in, struct entry *e)
{
	uint32_t page = fmt_page_of(st->super, in), i = in - page * fmt_entries(st->super);
	uint32_t head = *cache_deltas(st, ext, page);
	struct entry old;
	bool any = false;

	if (head && delta_find(st, head, i, e, &any))
		return true;
	if (!find_in_page(st, ext, page, i, &old))
		return false;
	if (!any || old.ver >= e->ver)
		*e = old;
	return true;
}

bool table_find(const struct store *st, const struct shard *sh, uint32_t block, struct entry *e)
{
	uint32_t ext = extent_of(st, sh, block);

	*e = (struct entry){0};
	return !ext || find_entry(st, ext - 1, block_in_extent(st, block), e);
}

struct entry table_get(const struct store *st, const struct shard *sh, uint32_t block)
{
	struct entry e;
	bool known = table_find(st, sh, block, &e);

	XBD_ASSERT(known);
	return e;
}

bool table_is_reading(const struct store *st)
{
	return st->tables->reading;
}

void table_wait(struct store *st, const struct shard *sh, uint32_t block, struct table_wait *w)
{
	uint32_t ext = extent_of(st, sh, block);

	XBD_ASSERT(ext && w->go);
	cache_wait(st, ext - 1, block_in_extent(st, block) / fmt_entries(st->super), w);
}

static void read_page(struct store *st, uint32_t ext, uint32_t page)
{
	if (!cache_find(st, ext, page) && !page_is_known(&st->tables->extents[ext], page))
		(void)cache_read(st, ext, page);
}

void table_read_ahead(struct store *st, const struct shard *sh, uint32_t block)
{
	uint32_t ext = extent_of(st, sh, block);

	if (ext)
		read_page(st, ext - 1, block_in_extent(st, block) / fmt_entries(st->super));
}

uint32_t table_flags(const struct entry *e)
{
	if (e->slot & SLOT_BAD)
		return XBD_F_BAD;
	if (e->slot == SLOT_TRIM)
		return XBD_F_ZERO | XBD_F_TRIM;
	return e->slot == SLOT_NONE ? XBD_F_ZERO : 0;
}

/* --- changes --- */

/* If all its blocks are known. Else its highest version may be too high, which does no harm: it is
 * looked at once more than needed. */
static void recount_region(struct store *st, uint32_t ext, uint32_t region)
{
	uint64_t highest = 0;
	bool bad = false;

	for (uint32_t i = 0; i < XBD_REGION_BLOCKS; i++) {
		struct entry e;

		if (!find_entry(st, ext, region * XBD_REGION_BLOCKS + i, &e))
			return;
		if (e.ver > highest)
			highest = e.ver;
		bad |= (e.slot & SLOT_BAD) != 0;
	}
	highest_of(st, ext)[region] = highest;
	region_set_bad(st, ext, region, bad);
}

/* Keeps what is known of the region true when a block of it changes from `was` to `e`. */
static void note_change(struct store *st, uint32_t ext, uint32_t in, const struct entry *was,
			const struct entry *e)
{
	uint32_t region = in / XBD_REGION_BLOCKS;
	uint64_t *highest = &highest_of(st, ext)[region];

	if (st->phase == PHASE_OPENING && !claims_are_counted(st) && !st->unmerged)
		return;
	if (e->ver > *highest)
		*highest = e->ver;
	if (e->slot & SLOT_BAD)
		region_set_bad(st, ext, region, true);
	if ((was->slot | e->slot) & SLOT_BAD || (e->ver < was->ver && was->ver == *highest))
		recount_region(st, ext, region);
}

/* Entry `i` of the page, which is `t`, becomes `e`. */
static void set_entry(struct store *st, const struct keeper *to, struct fmt_table *t, uint32_t i,
		      const struct entry *e, unsigned how)
{
	const struct entry was = entry_get(st->super, t, i);
	uint32_t ext = to->ext, in = to->page * fmt_entries(st->super) + i;
	bool same = slot_is_same(was.slot, e->slot);

	region_name_slot(st, ext, in, e->slot);
	if (!(how & TABLE_ALWAYS) && e->ver <= was.ver) {
		bool kept = to->cuts && keep_loser(st, to, i, e, was.ver, true);

		st->counters.superseded += st->phase != PHASE_OPENING && !kept;
		region_forget_slot(st, ext, in, e->slot, same || kept, false);
		return;
	}
	entry_set(st->super, t, i, e);
	same |= to->cuts && keep_loser(st, to, i, &was, e->ver, false);
	region_forget_slot(st, ext, in, was.slot, same, how & TABLE_TRIM);
	note_change(st, ext, in, &was, e);
}

/* Is `ver` above all that the blocks of the page may hold? */
static bool is_newest(const struct store *st, uint32_t ext, uint32_t in, uint32_t count,
		      uint64_t ver)
{
	const uint64_t *highest = highest_of(st, ext);

	if (st->phase == PHASE_OPENING || st->read_only)
		return false;
	for (uint32_t r = in / XBD_REGION_BLOCKS; r <= (in + count - 1) / XBD_REGION_BLOCKS; r++)
		if (ver <= highest[r] && STORE_RULE(DELTA_FINAL))
			return false;
	return true;
}

static void add_delta(struct store *st, uint32_t ext, uint32_t in, uint32_t count,
		      const struct entry *e, unsigned how)
{
	static const struct entry unknown;
	uint32_t page = in / fmt_entries(st->super), *head = cache_deltas(st, ext, page);
	struct delta d = {
		.first = (uint8_t)(in % fmt_entries(st->super)),
		.count = (uint8_t)count,
		.final = how & TABLE_ALWAYS || is_newest(st, ext, in, count, e->ver),
		.trim = how & TABLE_TRIM,
		.marked = how & TABLE_MARK,
		.always = how & TABLE_ALWAYS,
	};

	delta_set_entry(&d, e);
	delta_put(st, head, ext, page, &d);
	if (st->phase == PHASE_OPEN && delta_are_many(st, *head))
		read_page(st, ext, page); /* from then on its changes cost less */
	for (uint32_t i = in; i < in + count; i = (i / XBD_REGION_BLOCKS + 1) * XBD_REGION_BLOCKS)
		note_change(st, ext, i, &unknown, e);
}

struct fmt_table *table_begin_change(struct store *st, uint32_t ext, uint32_t page, uint32_t count)
{
	struct frame *f = cache_change(st, ext, page);

	bitmap_set(st->tables->extents[ext].dirty, page);
	if (st->phase == PHASE_OPENING)
		map_reserve_page(st, ext, page);
	st->tables->changes++;
	if (keep_cuts(st, ext))
		keep_note_change(st, ext, page, count);
	if (!f)
		return NULL;
	if (f->deltas)
		delta_fold(st, f, cache_page(st, f));
	f->changed = true;
	f->copied = false;
	return cache_page(st, f);
}

/* `count` blocks from `in` on, all in one page. */
static void change_page(struct store *st, uint32_t ext, uint32_t in, uint32_t count,
			const struct entry *e, unsigned how)
{
	uint32_t page = in / fmt_entries(st->super), first = in % fmt_entries(st->super);
	const bool was_offered =
		STORE_RULE(DIRECT_CHANGE) && share_withdraw(st, cache_find(st, ext, page));
	struct fmt_table *t = table_begin_change(st, ext, page, count);
	const struct keeper to = {keep_cuts(st, ext), ext, page,
				  .frame = cache_find(st, ext, page)};

	if (!t)
		add_delta(st, ext, in, count, e, how);
	for (uint32_t i = 0; t && i < count; i++)
		set_entry(st, &to, t, first + i, e, how);
	if (t && was_offered)
		share_renew(st, to.frame);
}

void table_change(struct store *st, struct shard *sh, uint32_t block, uint32_t count,
		  const struct entry *e, unsigned how)
{
	XBD_ASSERT(count == 1 || !slot_is_real(e->slot));
	while (count) {
		uint32_t index = block / fmt_ext_blocks(st->super), ext = sh->page.ext[index] - 1;
		uint32_t in = block_in_extent(st, block), entries = fmt_entries(st->super);
		uint32_t n = entries - in % entries;
		const struct extent *x = &st->tables->extents[ext];

		XBD_ASSERT(x->shard == sh->index + 1 && x->index == index);
		n = min_u64(n, count);
		change_page(st, ext, in, n, e, how);
		block += n;
		count -= n;
	}
}

bool table_has_room_for_mark(const struct store *st)
{
	const struct deltas *d = &st->tables->deltas;

	return st->tables->all_fit || st->read_only || d->busy + d->reserved < d->max;
}

bool table_mark(struct store *st, struct shard *sh, uint32_t block, bool bad)
{
	struct entry e = table_get(st, sh, block);

	if (!table_has_room_for_mark(st))
		return false;
	XBD_ASSERT(slot_is_real(e.slot) && bad == !(e.slot & SLOT_BAD));
	e.slot ^= SLOT_BAD;
	table_change(st, sh, block, 1, &e, TABLE_ALWAYS | TABLE_MARK);
	return true;
}

/* --- space for changes --- */

uint32_t table_reserve(struct store *st, const struct store_op *op)
{
	struct deltas *d = &st->tables->deltas;
	uint32_t n = op_has_data(op) && op->kind != STORE_KEEP
			     ? op->count
			     : op->count / fmt_entries(st->super) + 2;

	if (st->tables->all_fit)
		return 1;
	if (d->busy + d->reserved + n > d->max ||
	    !pace_allows_changes(st, d->ever + d->reserved + n, d->max))
		return 0;
	d->reserved += n;
	return n;
}

void table_unreserve(struct store *st, uint32_t count)
{
	struct deltas *d = &st->tables->deltas;

	if (st->tables->all_fit)
		return;
	XBD_ASSERT(d->reserved >= count);
	d->reserved -= count;
}

uint64_t table_count_changes(const struct store *st)
{
	return st->tables->deltas.ever;
}

uint64_t table_count_held_back(const struct store *st)
{
	return st->tables->deltas.blocks;
}

bool table_wants_checkpoint(const struct store *st)
{
	const struct deltas *d = &st->tables->deltas;

	/* After a crash a change of a page that was in memory may need a delta, too. */
	if (!st->tables->all_fit && st->tables->changes > DUE_MAX)
		return true;
	return d->busy > d->due || d->blocks > st->slots.nfree / 8;
}

/* --- regions --- */

struct table_region table_get_region(const struct store *st, const struct shard *sh,
				     uint32_t region)
{
	uint32_t per = fmt_ext_regions(st->super), ext = sh->page.ext[region / per];
	uint32_t in = region % per;
	const struct tables *t = st->tables;
	uint64_t at;

	XBD_ASSERT(ext && ext <= t->count);
	at = (uint64_t)(ext - 1) * FMT_EXT_REGIONS + in;
	return (struct table_region){
		.highest = t->region_highest[at],
		.data = t->region_data[at],
		.bad = bitmap_test(t->extents[ext - 1].bad, in),
	};
}

bool table_has_bad_regions(const struct store *st)
{
	return st->tables->bad_regions;
}

void table_recount_region(struct store *st, const struct shard *sh, uint32_t region)
{
	uint32_t per = fmt_ext_regions(st->super), ext = sh->page.ext[region / per];

	XBD_ASSERT(ext);
	recount_region(st, ext - 1, region % per);
}
