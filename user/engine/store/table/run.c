/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Runs of blocks: the usual cases of table_find and table_change, with one look-up for each page.
 * All other cases go to these two, block by block.
 */
#include "engine/store/table/pages.h"
#include "engine/store/repair_run.h"

/* The part of a run that lies in its first page. */
struct span {
	struct frame *frame; /* NULL = the page is not in memory, or has deltas */
	uint32_t ext, page;
	uint32_t first, count; /* entries */
};

static inline struct span find_span(const struct store *st, const struct shard *sh, uint32_t block,
				    uint32_t count)
{
	uint32_t page = fmt_page_of(st->super, block), entries = fmt_entries(st->super);
	struct span s = {.page = page % FMT_EXT_PAGES, .first = block - page * entries};
	struct frame *f;

	XBD_ASSERT(count && (uint64_t)block + count <= XBD_BLOCKS_END);
	s.count = (uint32_t)min_u64(count, entries - s.first);
	s.ext = sh->page.ext[page / FMT_EXT_PAGES] - 1;
	f = s.ext == NO_EXTENT ? NULL : cache_find(st, s.ext, s.page);
	s.frame = f && !f->reading && !f->deltas ? f : NULL;
	return s;
}

uint32_t table_find_run(const struct store *st, const struct shard *sh, uint32_t block,
			uint32_t count, struct entry *restrict e)
{
	const struct span s = find_span(st, sh, block, count);
	const struct fmt_table *t;
	uint32_t n = 0;

	if (!s.frame) {
		while (n < s.count && table_find(st, sh, block + n, &e[n]))
			n++;
		return n;
	}
	s.frame->used = true;
	if (!s.frame->offered && st->tables->shared.head)
		share_offer(st, s.frame, sh->page.shard, fmt_page_of(st->super, block));
	t = cache_page(st, s.frame);
	for (; n < s.count; n++)
		e[n] = entry_get(st->super, t, s.first + n);
	return n;
}

/*
 * Replaces entries of one region as long as they are older and undamaged, and frees their slots.
 * Returns how many.
 */
static inline __attribute__((always_inline)) uint32_t replace_older(struct store *st,
								    const struct span *s,
								    struct entry e,
								    const uint32_t *crc)
{
	uint32_t in = s->page * fmt_entries(st->super) + s->first, n, added = 0, nfreed = 0;
	uint32_t count = (uint32_t)min_u64(s->count, XBD_REGION_BLOCKS - in % XBD_REGION_BLOCKS);
	struct fmt_table *t = cache_page(st, s->frame);
	uint64_t freed = 0;

	for (n = 0; n < count; n++, e.slot++) {
		const struct entry was = entry_get(st->super, t, s->first + n);

		if (was.ver >= e.ver || was.slot & SLOT_BAD || was.slot == e.slot)
			break;
		e.crc = crc[n];
		entry_set(st->super, t, s->first + n, &e);
		if (!slot_is_real(was.slot)) {
			added++;
			continue;
		}
		if (nfreed && was.slot != freed + nfreed) {
			slots_give(st, freed, nfreed);
			nfreed = 0;
		}
		if (!nfreed++)
			freed = was.slot;
	}
	if (nfreed)
		slots_give(st, freed, nfreed);
	if (n)
		region_note_write(st, s->ext, in, added, e.ver);
	return n;
}

/* Returns how many blocks have changed; 0 = the first one is not the usual case. */
static inline __attribute__((always_inline)) uint32_t write_span(struct store *st,
								 const struct shard *sh,
								 uint32_t block, uint32_t count,
								 const struct entry *e,
								 const uint32_t *crc)
{
	const struct span s = find_span(st, sh, block, count);
	struct extent *x;
	bool was_offered;
	uint32_t n;

	if (!s.frame || !s.frame->counted || s.frame->frozen || keep_cuts(st, s.ext))
		return 0;
	x = &st->tables->extents[s.ext];
	XBD_ASSERT(x->shard == sh->index + 1 &&
		   x->index == fmt_page_of(st->super, block) / FMT_EXT_PAGES);
	was_offered = STORE_RULE(DIRECT_WRITE) && share_withdraw(st, s.frame);
	n = replace_older(st, &s, *e, crc);
	if (was_offered)
		share_renew(st, s.frame);
	bitmap_set(x->dirty, s.page);
	st->tables->changes += n;
	s.frame->changed = true;
	s.frame->copied = false;
	return n;
}

/* Not inlined: writes would pay for its registers. */
static __attribute__((noinline)) void repair_run(struct store *st, struct shard *sh,
						 const struct store_op *op, const struct run *run)
{
	for (uint32_t i = 0; i < run->count; i++) {
		const uint32_t at = run->first + i;
		const struct entry e = {run->slot + i, op->crc[at], op->run[at].ver};

		if (!write_span(st, sh, op->block + at, 1, &e, &op->crc[at]))
			table_change(st, sh, op->block + at, 1, &e, TABLE_ALWAYS);
	}
}

void table_write_run(struct store *st, struct shard *sh, const struct store_op *op,
		     const struct run *run, unsigned how)
{
	XBD_ASSERT(st->phase != PHASE_OPENING && !st->read_only && !(how & ~TABLE_ALWAYS));
	if (how && store_op_is_run(op)) {
		repair_run(st, sh, op, run);
		return;
	}
	for (uint32_t i = 0; i < run->count;) {
		const uint32_t block = op->block + run->first + i, *crc = &op->crc[run->first + i];
		const struct entry e = {run->slot + i, *crc, op->ver};
		uint32_t n = write_span(st, sh, block, run->count - i, &e, crc);

		if (!n)
			table_change(st, sh, block, 1, &e, how);
		i += n ?: 1;
	}
}
