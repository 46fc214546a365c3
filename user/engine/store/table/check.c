/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Both copies of table pages are read now and then. Reads of data need only one of them, and after
 * an orderly stop nor does opening: so damage to the other one would stay until it is needed.
 */
#include "engine/store/table/check.h"

#include "engine/store/table/pages.h"

/* The page has two copies on the disk, and nothing is about to change that. */
static bool has_copies(const struct store *st, const struct extent *x, uint32_t page)
{
	return x->shard && x->live && !bitmap_test(x->dirty, page) &&
	       !bitmap_test(x->uneven, page) &&
	       !(st->checkpoint.running && bitmap_test(x->checkpoint, page));
}

static uint64_t offset_of(const struct store *st, const struct table_check *c, uint32_t at)
{
	return page_offset(st, c->ext, at % FMT_EXT_PAGES, at / FMT_EXT_PAGES);
}

static void handle_read(struct disk_op *io);

/* Reads the next pages of the part that are neighbours on the disk. False = none is left. */
static bool read_next(struct store *st, struct table_check *c)
{
	uint64_t offset = 0;
	uint32_t n = 1;

	while (c->first < c->end && !(offset = offset_of(st, c, c->first)))
		c->first++;
	if (!offset)
		return false;
	while (c->first + n < c->end &&
	       offset_of(st, c, c->first + n) == offset + (uint64_t)n * FMT_PAGE)
		n++;
	c->io = (struct disk_op){
		.kind = DISK_READ,
		.offset = offset,
		.len = (uint64_t)n * FMT_PAGE,
		.buf = c->buf,
		.done = handle_read,
		.owner = st,
	};
	c->checkpoints = st->counters.checkpoints;
	st_submit_io(st, &c->io);
	return true;
}

static void handle_read(struct disk_op *io)
{
	struct table_check *c = container_of(io, struct table_check, io);
	const struct fmt_table *t = io->buf;
	struct store *st = io->owner;

	XBD_ASSERT(st->ios);
	st->ios--;
	for (uint64_t i = 0; i < io->len / FMT_PAGE && !st->failed; i++, c->first++) {
		uint32_t page = c->first % FMT_EXT_PAGES;

		if (has_copies(st, &st->tables->extents[c->ext], page) &&
		    c->checkpoints == st->counters.checkpoints &&
		    offset_of(st, c, c->first) == io->offset + i * FMT_PAGE &&
		    (io->res || !page_is_current(st, c->ext, page, &t[i]))) {
			page_note_damage(st, c->ext, page, c->first / FMT_EXT_PAGES);
			c->has_damage = true;
		}
	}
	if (st->failed || st->phase != PHASE_OPEN || !read_next(st, c))
		c->done(c);
	st_deliver(st);
}

uint32_t table_check_start(struct store *st, const struct shard *sh, uint32_t block, uint32_t part,
			   struct table_check *c)
{
	uint32_t ext = sh->page.ext[block / fmt_ext_blocks(st->super)], pages = 0;

	XBD_ASSERT(ext && part < TABLE_CHECK_PARTS);
	c->ext = ext - 1;
	c->first = part * TABLE_CHECK_PAGES;
	c->end = c->first + TABLE_CHECK_PAGES;
	for (uint32_t at = c->first; at < c->end; at++)
		pages += offset_of(st, c, at) != 0;
	return read_next(st, c) ? pages : 0;
}
