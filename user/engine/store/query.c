/* SPDX-License-Identifier: BSD-2-Clause */
/* LIST, REGIONS, and which blocks are damaged: answered from the tables alone. */
#include "engine/store/internal.h"

static void go_on(struct store *st, struct table_wait *w);

/* Entries of the region from number `*from` on. False = the next one is not known: its page must be
 * read. */
static bool list_blocks(const struct store *st, const struct shard *sh, struct store_op *op,
			uint32_t *from)
{
	for (; *from < XBD_REGION_BLOCKS; ++*from) {
		uint64_t block = (uint64_t)op->block + *from;
		struct entry e = {0};

		if (block < XBD_BLOCKS_END && !table_find(st, sh, (uint32_t)block, &e))
			return false;
		op->list[*from] = (struct xbd_list_entry){0};
		if (e.ver || e.slot)
			op->list[*from] = (struct xbd_list_entry){e.ver, e.crc, table_flags(&e)};
	}
	return true;
}

static void wait_for_page(struct store *st, struct txn *t)
{
	t->ios++;
	t->wait.go = go_on;
	table_wait(st, t->sh, t->op->block + t->looked_up, &t->wait);
}

static void go_on(struct store *st, struct table_wait *w)
{
	struct txn *t = container_of(w, struct txn, wait);

	t->ios--;
	if (st->failed)
		txn_finish(st, t, -XBD_EFAILED);
	else if (txn_lost_shard(st, t))
		txn_finish(st, t, -XBD_ENOTFOUND);
	else if (list_blocks(st, t->sh, t->op, &t->looked_up))
		txn_finish(st, t, 0);
	else
		wait_for_page(st, t);
}

bool list_start(struct store *st, struct store_op *op)
{
	struct shard *sh = shard_find(st, op->shard);
	uint32_t from = 0;
	struct txn *t;

	if (!sh || !sh->held || list_blocks(st, sh, op, &from)) {
		st_finish_op(st, op, sh && sh->held ? 0 : -XBD_ENOTFOUND);
		return true;
	}
	t = txn_get(st, op, sh);
	if (!t)
		return false;
	t->looked_up = from;
	wait_for_page(st, t);
	return true;
}

static bool is_asked_for(const struct table_region *r, const struct store_op *op)
{
	return (r->bad && !(op->flags & STORE_F_WRITTEN)) ||
	       (op->flags & STORE_F_DATA && r->data) || r->highest > op->ver;
}

static uint32_t region_flags(const struct table_region *r, const struct store_op *op)
{
	bool full = op->flags & STORE_F_DATA && r->data == XBD_REGION_BLOCKS && !r->bad;

	return full && r->highest <= op->ver ? XBD_REGION_FULL : 0;
}

int query_regions(struct store *st, struct store_op *op)
{
	const struct shard *sh = shard_find(st, op->shard);
	uint32_t max = op->count, n = 0, end = XBD_BLOCKS_END / XBD_REGION_BLOCKS;
	uint32_t per = fmt_ext_regions(st->super), more = 0;

	if (!sh || !sh->held)
		return -XBD_ENOTFOUND;
	for (uint32_t i = op->block; i < end && !more;) {
		struct table_region r;

		if (!table_exists(st, sh, i * XBD_REGION_BLOCKS)) {
			i += per - i % per;
			continue;
		}
		r = table_get_region(st, sh, i);
		if (is_asked_for(&r, op)) {
			if (n == max)
				more = 1;
			else
				op->regions[n++] = i | region_flags(&r, op);
		}
		i++;
	}
	op->count = (uint16_t)n;
	op->more = more;
	return 0;
}

void store_usage(const struct store *st, uint32_t shard, struct store_usage *out)
{
	const struct shard *sh = shard_find(st, shard);

	*out = sh ? sh->usage : (struct store_usage){0};
	out->cuts = sh && sh->cuts ? sh->cuts->count : 0;
	for (uint32_t i = 0; sh && i < FMT_SHARD_EXTS; i++)
		out->tables += sh->page.ext[i] ? extent_count_bytes(st, sh->page.ext[i] - 1) : 0;
}

uint32_t store_count_data(const struct store *st, uint32_t shard)
{
	const struct shard *sh = shard_find(st, shard);
	uint32_t per = fmt_ext_blocks(st->super), blocks = 0;

	for (uint32_t at = 0; sh && sh->held && at < XBD_BLOCKS_END; at += per)
		blocks += table_exists(st, sh, at) ? table_count_data(st, sh, at / per) : 0;
	return blocks;
}

bool store_holds_above(const struct store *st, uint32_t shard, uint64_t ver)
{
	const struct shard *sh = shard_find(st, shard);

	return sh && sh->held && table_holds_above(st, sh, ver);
}

enum search { FOUND, NOT_FOUND, UNREAD };

/* Looks for a damaged block from *at to `end`. UNREAD: the table page of *at is read now. */
static enum search find_bad(struct store *st, const struct shard *sh, uint32_t *at, uint32_t end)
{
	uint32_t per = fmt_ext_blocks(st->super);

	XBD_ASSERT(*at <= end && end <= XBD_BLOCKS_END);
	while (*at < end) {
		struct entry e;

		if (!table_exists(st, sh, *at)) {
			*at = (*at / per + 1) * per;
		} else if (!table_get_region(st, sh, *at / XBD_REGION_BLOCKS).bad) {
			*at = (*at / XBD_REGION_BLOCKS + 1) * XBD_REGION_BLOCKS;
		} else if (!table_find(st, sh, *at, &e)) {
			table_read_ahead(st, sh, *at);
			return UNREAD;
		} else if (e.slot & SLOT_BAD) {
			return FOUND;
		} else if (++*at % XBD_REGION_BLOCKS == 0) {
			table_recount_region(st, sh, *at / XBD_REGION_BLOCKS - 1);
		}
	}
	return NOT_FOUND;
}

bool store_find_bad_block(struct store *st, uint32_t shard, uint32_t *block, uint64_t *ver)
{
	const struct shard *sh = table_has_bad_regions(st) ? shard_find(st, shard) : NULL;
	uint32_t from, at;
	enum search found;

	if (!sh || !sh->held || st->failed)
		return false;
	at = from = *block < XBD_BLOCKS_END ? *block : 0;
	found = find_bad(st, sh, &at, XBD_BLOCKS_END);
	if (found == NOT_FOUND) {
		at = 0;
		found = find_bad(st, sh, &at, from);
	}
	if (found == NOT_FOUND)
		return false;
	*block = at;
	*ver = found == FOUND ? table_get(st, sh, at).ver : STORE_VER_UNREAD;
	return found == FOUND;
}

bool store_is_reading_tables(const struct store *st)
{
	return table_is_reading(st);
}
