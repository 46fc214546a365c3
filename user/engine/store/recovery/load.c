/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The block tables are read when a store is opened: two extents at a time, each with both copies of
 * its pages. After an error the extent is read again alone, to find out which pages it hits. A
 * mapped extent is always read alone, page by page.
 */
#include <string.h>

#include "engine/store/table/pages.h"

static void read_more(struct store *st);

static uint32_t extent_of(const struct store *st, const struct extent_read *e)
{
	uint32_t ext = shard_at(st, e->shard)->page.ext[e->index];

	XBD_ASSERT(ext && ext <= st->tables->count);
	return ext - 1;
}

static void retry_pages(struct store *st)
{
	struct page_reads *r = &st->recover->page_reads;

	for (struct disk_op *io = r->io; io < r->io + FMT_EXT_PAGES; io++) {
		if (!io->res)
			continue;
		io->res = 0;
		recover_read(st, io->offset, FMT_PAGE, io->buf, retry_pages);
		return;
	}
	r->next(st);
}

static void handle_page(struct disk_op *io)
{
	struct store *st = io->owner;
	struct page_reads *r = &st->recover->page_reads;

	XBD_ASSERT(r->busy && st->ios);
	st->ios--;
	if (!--r->busy)
		retry_pages(st);
	st_deliver(st);
}

void load_copy(struct store *st, uint32_t ext, uint32_t copy, uint8_t *buf,
	       void (*next)(struct store *st))
{
	struct page_reads *r = &st->recover->page_reads;

	if (!extent_is_mapped(st, ext)) {
		recover_read(st, page_offset(st, ext, 0, copy), FMT_EXT_BYTES / 2, buf, next);
		return;
	}
	r->next = next;
	for (uint32_t page = 0; page < FMT_EXT_PAGES; page++) {
		r->io[page] = (struct disk_op){
			.kind = DISK_READ,
			.offset = page_offset(st, ext, page, copy),
			.len = FMT_PAGE,
			.buf = buf + (size_t)page * FMT_PAGE,
			.done = handle_page,
			.owner = st,
		};
		if (!r->io[page].offset)
			continue;
		r->busy++;
		st_submit_io(st, &r->io[page]);
	}
	XBD_ASSERT(r->busy);
}

static void take_extent(struct store *st, const struct extent_read *e, const uint8_t *first,
			const uint8_t *second)
{
	table_load_extent(st, shard_at(st, e->shard), e->index, first, second);
	st->recovery.table_extents++;
	st->recover->extents_done++;
}

/* --- alone, one copy after the other --- */

static struct extent_read *find_alone(struct store *st)
{
	for (unsigned i = 0; i < EXTENT_READS; i++)
		if (st->recover->reads[i].alone)
			return &st->recover->reads[i];
	return NULL;
}

static void handle_second_copy(struct store *st)
{
	struct extent_read *e = find_alone(st);

	e->alone = false;
	take_extent(st, e, st->scratch[0], st->scratch[1]);
	read_more(st);
}

static void handle_first_copy(struct store *st)
{
	load_copy(st, extent_of(st, find_alone(st)), 1, st->scratch[1], handle_second_copy);
}

/* --- all --- */

static void handle_read(struct disk_op *io)
{
	struct extent_read *e = container_of(io, struct extent_read, io);
	const uint8_t *buf = io->buf;
	struct store *st = io->owner;

	XBD_ASSERT(e->busy && st->ios);
	st->ios--;
	e->busy = false;
	e->alone = io->res;
	if (!e->alone)
		take_extent(st, e, buf, buf + FMT_EXT_BYTES / 2);
	read_more(st);
	st_deliver(st);
}

/* Moves on to the next extent that a shard names. False = there is none. */
static bool find_next(struct store *st)
{
	struct recover *r = st->recover;

	for (; r->shard < st->shards.end; r->shard++, r->ext = 0) {
		const struct shard *sh = shard_at(st, r->shard);

		for (; sh->known && r->ext < FMT_SHARD_EXTS; r->ext++) {
			const struct extent_read e = {.shard = r->shard, .index = r->ext};

			if (sh->page.ext[r->ext] && extent_count_bytes(st, extent_of(st, &e)))
				return true;
			if (sh->page.ext[r->ext]) /* it has no page on the disk */
				take_extent(st, &e, st->scratch[0], st->scratch[1]);
		}
	}
	return false;
}

static void submit_read(struct store *st, unsigned i)
{
	struct extent_read *e = &st->recover->reads[i];

	*e = (struct extent_read){.shard = st->recover->shard, .index = st->recover->ext++};
	e->alone = extent_is_mapped(st, extent_of(st, e));
	if (e->alone)
		return;
	e->busy = true;
	e->io = (struct disk_op){
		.kind = DISK_READ,
		.offset = page_offset(st, extent_of(st, e), 0, 0),
		.len = FMT_EXT_BYTES,
		.buf = st->scratch[i],
		.done = handle_read,
		.owner = st,
	};
	st_submit_io(st, &e->io);
}
_Static_assert(FMT_EXT_BYTES <= SCRATCH_BYTES, "an extent finds space in a buffer");

static void read_more(struct store *st)
{
	struct recover *r = st->recover;
	bool busy = false;

	for (unsigned i = 0; i < EXTENT_READS; i++) {
		if (!r->reads[i].busy && !find_alone(st) && find_next(st))
			submit_read(st, i);
		busy |= r->reads[i].busy;
	}
	if (busy)
		return;
	if (find_alone(st))
		load_copy(st, extent_of(st, find_alone(st)), 0, st->scratch[0], handle_first_copy);
	else
		r->tables_loaded(st);
}

static void count_extents(struct store *st)
{
	for (uint32_t i = 0; i < st->shards.end; i++)
		for (uint32_t k = 0; k < FMT_SHARD_EXTS; k++)
			st->recover->extents += shard_at(st, i)->page.ext[k] != 0;
}

/* A check also verifies both copies of all history. */
static bool may_count(const struct store *st)
{
	if (st->recover->lost_shards)
		return false;
	if (fmt_is_mapped(st->super))
		return !st->check_tables && !st->recover->lost_pages && !st->recover->lost_cuts;
	return !st->tables->all_fit;
}

void load_tables(struct store *st, void (*next)(struct store *st))
{
	struct recover *r = st->recover;

	r->shard = r->ext = 0;
	r->tables_loaded = next;
	count_extents(st);
	claims_start(st, may_count(st));
	map_claim_slots(st);
	read_more(st);
}

void load_check_owner(struct store *st, struct shard *sh)
{
	struct store_finding f = {FINDING_TABLE_OWNER, sh->page.shard};

	for (uint32_t i = 0; i < FMT_SHARD_EXTS; i++) {
		uint32_t ext = sh->page.ext[i];
		const struct extent *x = &st->tables->extents[ext ? ext - 1 : 0];

		if (!ext || (x->shard == sh->index + 1 && x->index == i))
			continue;
		f.at = i * (uint64_t)fmt_ext_blocks(st->super);
		st_add_finding(st, &f);
		sh->page.ext[i] = 0;
		sh->damaged = true;
	}
}
