/* SPDX-License-Identifier: BSD-2-Clause */
#include "store/scrub.h"

#include <errno.h>
#include <stdlib.h>

#include "base/time.h"
#include "store/internal.h"

static void handle_checked(struct table_check *c)
{
	container_of(c, struct scrub, check)->busy = false;
}

int scrub_init(struct scrub *s, struct store *st, const struct scrub_config *cfg)
{
	*s = (struct scrub){.st = st, .cfg = *cfg, .next_ns = cfg->first_ns};
	s->pass_ns = cfg->first_ns;
	s->buf = aligned_alloc(FMT_PAGE, XBD_OP_BLOCKS * FMT_PAGE);
	s->check = (struct table_check){.buf = s->buf, .done = handle_checked};
	return s->buf ? 0 : -ENOMEM;
}

void scrub_free(struct scrub *s)
{
	free(s->buf);
	s->buf = NULL;
	items_free(&s->kept);
	lookup_free(&s->lookup);
}

static void handle_read(struct store_op *op)
{
	struct scrub *s = op->owner;

	s->busy = false;
	for (uint32_t i = 0; i < op->count && !op->res; i++) {
		s->counters.blocks += !(s->blocks[i].flags & XBD_F_ZERO);
		s->counters.bad += (s->blocks[i].flags & XBD_F_BAD) != 0;
	}
}

/* Through a whole table extent at most, so that a call is short. */
static bool find_data(const struct store *st, const struct shard *sh, uint32_t *block)
{
	uint32_t per = fmt_ext_blocks(st->super), end = (*block / per + 1) * per;

	XBD_ASSERT(*block < XBD_BLOCKS_END);
	for (; *block < end && *block < XBD_BLOCKS_END; ++*block) {
		struct entry e;

		if (!table_get_region(st, sh, *block / XBD_REGION_BLOCKS).data)
			*block |= XBD_REGION_BLOCKS - 1; /* to the end of the region */
		else if (!table_find(st, sh, *block, &e) || slot_is_real(e.slot))
			return true;
	}
	*block = end;
	return false;
}

/* `blocks` are being read: when may more be? */
static void begin_read(struct scrub *s, uint64_t now_ns, uint32_t blocks)
{
	XBD_ASSERT(blocks && !s->busy);
	s->busy = true;
	if (s->cfg.rate)
		s->next_ns = now_ns + blocks * (uint64_t)FMT_PAGE * NS_S / s->cfg.rate;
}

/* The tables of a part of the shard come before its data. False = they are checked. */
static bool check_tables(struct scrub *s, const struct shard *sh, uint64_t now_ns)
{
	uint32_t extent = s->block / fmt_ext_blocks(s->st->super);

	if (s->extent != extent)
		s->part = 0;
	s->extent = extent;
	while (s->part < TABLE_CHECK_PARTS) {
		uint32_t pages = table_check_start(s->st, sh, s->block, s->part++, &s->check);

		if (pages) {
			begin_read(s, now_ns, pages);
			return true;
		}
	}
	return false;
}

static void submit_read(struct scrub *s, uint64_t now_ns, uint32_t block, uint32_t count,
			uint64_t cut)
{
	s->op = (struct store_op){.kind = STORE_READ,
				  .shard = s->shard,
				  .block = block,
				  .count = (uint16_t)count,
				  .cut = cut,
				  .buf = s->buf,
				  .blocks = s->blocks,
				  .done = handle_read,
				  .owner = s};
	begin_read(s, now_ns, count);
	store_submit(s->st, &s->op);
}

static int compare_by_cut(const void *a, const void *b)
{
	const struct fmt_kept *x = a, *y = b;

	return x->cut != y->cut ? (x->cut > y->cut) - (x->cut < y->cut) : x->entry - y->entry;
}

static void handle_history(struct store *st, struct lookup *l, const struct fmt_table *live)
{
	struct scrub *s = container_of(l, struct scrub, lookup);

	s->busy = false;
	for (uint32_t i = 0; live && i < l->set.kept.count; i++)
		if (kept_has_data(&l->set.kept.at[i].kept))
			items_add(&s->kept, &l->set.kept.at[i], 1);
	if (s->kept.count)
		qsort(s->kept.at, s->kept.count, sizeof(*s->kept.at), compare_by_cut);
}

/* Neighbours that the same cut keeps are read together. */
static void read_kept(struct scrub *s, uint64_t now_ns)
{
	const union fmt_item *at = &s->kept.at[s->item];
	uint32_t n = 1;

	while (n < XBD_OP_BLOCKS && s->item + n < s->kept.count && at[n].kept.cut == at->kept.cut &&
	       at[n].kept.entry == at->kept.entry + n)
		n++;
	s->item += n;
	submit_read(s, now_ns, s->lookup.block + at->kept.entry, n, at->kept.cut);
}

/* False = all history of the shard is checked. */
static bool check_history(struct scrub *s, struct shard *sh, uint64_t now_ns)
{
	if (s->item < s->kept.count) {
		read_kept(s, now_ns);
		return true;
	}
	items_free(&s->kept);
	s->item = 0;
	if (!sh->cuts || !lookup_find_page(s->st, sh, 0, &s->page))
		return false;
	lookup_init_page(s->st, &s->lookup, sh, s->page++);
	s->lookup.verify = true;
	s->lookup.done = handle_history;
	begin_read(s, now_ns, 2);
	lookup_start(s->st, &s->lookup);
	history_run(s->st);
	return true;
}

/* Moves on to blocks that hold data. False = none in what was looked at, or tables or history are
 * being read; pass: the end was met. */
static bool find_next_data(struct scrub *s, uint64_t now_ns, bool *pass)
{
	uint32_t per = fmt_ext_blocks(s->st->super);
	struct shard *sh = NULL;

	while (s->shard < XBD_SHARDS_MAX && !(sh = shard_find(s->st, s->shard)))
		s->shard++;
	*pass = !sh;
	if (!sh)
		return false;
	while (s->block < XBD_BLOCKS_END && !table_exists(s->st, sh, s->block))
		s->block = (s->block / per + 1) * per;
	if (s->block < XBD_BLOCKS_END)
		return !check_tables(s, sh, now_ns) && sh->held && find_data(s->st, sh, &s->block);
	if (check_history(s, sh, now_ns))
		return false;
	s->shard++;
	s->block = s->extent = s->part = s->page = 0;
	return false;
}

void scrub_tick(struct scrub *s, uint64_t now_ns)
{
	bool pass;

	if (s->busy || now_ns < s->next_ns)
		return;
	if (store_has_failed(s->st)) {
		s->next_ns = UINT64_MAX;
		return;
	}
	if (find_next_data(s, now_ns, &pass)) {
		uint32_t n = min_u64(XBD_BLOCKS_END - s->block, XBD_OP_BLOCKS);

		s->block += n;
		submit_read(s, now_ns, s->block - n, n, 0);
		return;
	}
	if (!pass)
		return;
	s->counters.passes++;
	table_refresh_directory(
		s->st); /* rewritten instead of read: a damaged copy does not stay */
	s->st->history.cuts_changed |= s->st->history.shards != 0; /* likewise */
	s->shard = s->block = s->extent = s->part = s->page = 0;
	s->next_ns = max_u64(now_ns, s->pass_ns + s->cfg.every_ns);
	s->pass_ns = s->next_ns;
}

uint64_t scrub_deadline(const struct scrub *s)
{
	return s->busy ? UINT64_MAX : s->next_ns;
}
