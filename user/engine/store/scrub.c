/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/store/scrub.h"

#include <errno.h>
#include <stdlib.h>

#include "base/time.h"
#include "engine/store/internal.h"

static void handle_checked(struct table_check *c)
{
	container_of(c, struct scrub, check)->busy = false;
}

int scrub_init(struct scrub *s, struct store *st, const struct scrub_config *cfg)
{
	*s = (struct scrub){.st = st, .cfg = *cfg, .next_ns = cfg->first_ns};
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

static bool is_running(const struct scrub *s)
{
	return s->pass.state == FMT_SCRUB_RUNNING;
}

static void begin_pass(struct scrub *s, uint64_t at_ns)
{
	s->pass.state = FMT_SCRUB_RUNNING;
	s->pass.began_ns = at_ns + s->cfg.epoch_ns;
}

/* The earliest time from `at_ns` on for the pass after the latest one. */
static uint64_t find_next_pass(const struct scrub *s, uint64_t at_ns)
{
	uint64_t due_ns = s->pass.began_ns + s->cfg.every_ns;

	return due_ns > at_ns + s->cfg.epoch_ns ? due_ns - s->cfg.epoch_ns : at_ns;
}

void scrub_resume(struct scrub *s, const struct fmt_scrub *from)
{
	uint64_t first_ns = s->cfg.first_ns;

	XBD_ASSERT(!s->busy && s->pass.state == FMT_SCRUB_NONE);
	if (first_ns == UINT64_MAX) { /* time without a scrub does not make a later pass overdue */
		s->pass.ended_ns = from->ended_ns;
		return;
	}
	s->pass = *from;
	/* The clock may have been set back. */
	s->pass.began_ns = min_u64(from->began_ns, first_ns + s->cfg.epoch_ns);
	if (is_running(s)) {
		s->shard = from->shard;
		s->block = from->block;
		s->page = from->page;
		s->next_ns = max_u64(s->pass.began_ns, s->cfg.epoch_ns) - s->cfg.epoch_ns;
		return;
	}
	if (from->state == FMT_SCRUB_ENDED)
		s->next_ns = find_next_pass(s, first_ns);
	if (s->next_ns == first_ns) /* on record, so that further restarts do not postpone it */
		begin_pass(s, first_ns);
}

struct fmt_scrub scrub_position(const struct scrub *s)
{
	struct fmt_scrub at = s->pass;

	at.shard = s->shard;
	at.block = s->block;
	at.page = s->page - (s->item < s->kept.count);
	return at;
}

/* An estimate: data is written and freed on both sides of the position. */
static uint64_t count_blocks_left(const struct scrub *s)
{
	const struct slots *slots = &s->st->slots;
	uint64_t used = slots->count - slots->nfree - slots->held;

	return used - min_u64(s->pass.blocks, used);
}

uint32_t scrub_percent(const struct scrub *s)
{
	if (!is_running(s))
		return s->pass.state == FMT_SCRUB_ENDED ? 100 : 0;
	return (uint32_t)(s->pass.blocks * 100 / (s->pass.blocks + count_blocks_left(s) + 1));
}

static uint64_t find_pass_age(const struct scrub *s, uint64_t now_ns)
{
	return max_u64(now_ns + s->cfg.epoch_ns, s->pass.began_ns) - s->pass.began_ns;
}

uint64_t scrub_overdue_ns(const struct scrub *s, uint64_t now_ns)
{
	uint64_t age_ns = find_pass_age(s, now_ns);

	return is_running(s) && s->cfg.every_ns && age_ns > s->cfg.every_ns ? age_ns : 0;
}

static void handle_read(struct store_op *op)
{
	struct scrub *s = op->owner;

	s->busy = false;
	for (uint32_t i = 0; i < op->count && !op->res; i++) {
		s->counters.blocks += !(s->blocks[i].flags & XBD_F_ZERO);
		s->pass.blocks += !(s->blocks[i].flags & XBD_F_ZERO);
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
	uint64_t wait_ns = s->cfg.rate ? blocks * (uint64_t)FMT_PAGE * NS_S / s->cfg.rate : 0;

	XBD_ASSERT(blocks && !s->busy);
	if (s->cfg.keeps_up && s->cfg.every_ns) {
		/* The last quarter of the interval is the reserve for busy times and downtime. */
		uint64_t aim_ns = s->cfg.every_ns / 4 * 3;
		uint64_t left_ns = aim_ns - min_u64(find_pass_age(s, now_ns), aim_ns);

		wait_ns = min_u64(wait_ns, left_ns / (count_blocks_left(s) + blocks) * blocks);
	}
	s->busy = true;
	s->next_ns = now_ns + wait_ns;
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
				  .flags = s->st->disk->rotational ? 0 : STORE_F_DEFRAG,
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
	if (s->cfg.reached && s->reached != s->shard + 1)
		s->cfg.reached(s->cfg.ctx, s->shard);
	s->reached = s->shard + 1;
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
	if (!is_running(s))
		begin_pass(s, now_ns);
	if (find_next_data(s, now_ns, &pass)) {
		uint32_t n = min_u64(XBD_BLOCKS_END - s->block, XBD_OP_BLOCKS);

		s->block += n;
		submit_read(s, now_ns, s->block - n, n, 0);
		return;
	}
	if (!pass)
		return;
	s->counters.passes++;
	checkpoint_refresh(s->st);
	s->st->checkpoint.wanted |= s->check.has_damage; /* an idle store would keep the damage */
	s->check.has_damage = false;
	s->reached = s->shard = s->block = s->extent = s->part = s->page = 0;
	s->pass = (struct fmt_scrub){.began_ns = s->pass.began_ns,
				     .ended_ns = now_ns + s->cfg.epoch_ns,
				     .state = FMT_SCRUB_ENDED};
	s->next_ns = find_next_pass(s, now_ns);
}

uint64_t scrub_charge_listing(struct scrub *s, uint64_t now_ns, uint64_t pause_ns)
{
	uint64_t cost_ns = max_u64(s->cfg.rate ? FMT_PAGE * NS_S / s->cfg.rate : 0, pause_ns);

	if (is_running(s) && s->next_ns != UINT64_MAX)
		s->next_ns = max_u64(s->next_ns, now_ns) + cost_ns;
	s->compare_ns = max_u64(s->compare_ns, now_ns) + cost_ns;
	return s->compare_ns - now_ns;
}

uint64_t scrub_deadline(const struct scrub *s)
{
	return s->busy ? UINT64_MAX : s->next_ns;
}
