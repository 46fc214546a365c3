/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The last part of store_open: the tables are checked, the free space is what they leave over,
 * shards that lost something are demoted, and a checkpoint makes it all durable. If the free space
 * is known already, because it was counted when the tables were read (claims.h), they are not read
 * again for that.
 */
#include <string.h>

#include "base/plural.h"
#include "engine/store/table/pages.h"

static void walk_on(struct store *st);

/* --- a walk through all table pages, as they are with what the journal has changed --- */

static void start_walk(struct store *st,
		       void (*page)(struct store *st, struct shard *sh, uint32_t ext, uint32_t page,
				    struct fmt_table *t),
		       void (*end)(struct store *st))
{
	st->recover->walk = (struct walk){.page = page, .end = end};
	walk_on(st);
}

/* The page that is in `t` or in memory. */
static void visit_page(struct store *st, uint32_t ext, uint32_t page, const struct fmt_table *t)
{
	struct fmt_table *copy = (struct fmt_table *)st->verify;
	const struct extent *x = &st->tables->extents[ext];

	if (!t && bitmap_test(x->empty, page) && !*cache_deltas(st, ext, page))
		return;
	if (t)
		memcpy(copy, t, FMT_PAGE);
	else
		page_make(st, x, page, copy);
	delta_show(st, cache_deltas(st, ext, page), copy, NULL);
	st->recover->walk.page(st, shard_at(st, x->shard - 1), ext, page, copy);
}

/* Which copy of the extent must be read next for pages that are not in memory; 2 = none. */
static uint32_t find_copy(const struct store *st, uint32_t ext, uint32_t from)
{
	const struct extent *x = &st->tables->extents[ext];

	for (uint32_t copy = from; copy < 2; copy++)
		for (uint32_t page = 0; page < FMT_EXT_PAGES; page++)
			if (bitmap_test(x->second_first, page) != copy && !page_is_known(x, page) &&
			    !cache_find(st, ext, page))
				return copy;
	return 2;
}

static void handle_copy(struct store *st)
{
	struct walk *w = &st->recover->walk;
	uint32_t ext = shard_at(st, w->shard)->page.ext[w->index] - 1;
	const struct extent *x = &st->tables->extents[ext];

	for (uint32_t page = 0; page < FMT_EXT_PAGES; page++) {
		const struct fmt_table *t =
			(const struct fmt_table *)(st->scratch[0] + (size_t)page * FMT_PAGE);

		if (bitmap_test(x->second_first, page) == w->copy || page_is_known(x, page) ||
		    cache_find(st, ext, page))
			continue;
		if (!page_is_copy(st, ext, page, t)) {
			/* It was there a moment ago. It may be there again for the next opening, so
			 * nothing is written in its place. */
			st->recover->next(st, -EIO);
			return;
		}
		visit_page(st, ext, page, t);
	}
	w->copy++;
	walk_on(st);
}

/* False = a copy of the extent is being read. */
static bool walk_extent(struct store *st, uint32_t ext)
{
	struct walk *w = &st->recover->walk;

	for (uint32_t page = 0; !w->visited && page < FMT_EXT_PAGES; page++) {
		const struct frame *f = cache_find(st, ext, page);

		if (f || page_is_known(&st->tables->extents[ext], page))
			visit_page(st, ext, page, f ? cache_page(st, f) : NULL);
	}
	w->visited = true;
	w->copy = find_copy(st, ext, w->copy);
	if (w->copy == 2)
		return true;
	load_copy(st, ext, w->copy, st->scratch[0], handle_copy);
	return false;
}

/* False = a copy of an extent is being read. */
static bool walk_shards(struct store *st)
{
	struct walk *w = &st->recover->walk;

	for (; w->shard < st->shards.end; w->shard++, w->index = 0) {
		const struct shard *sh = shard_at(st, w->shard);

		if (sh->salvaged != w->salvaged)
			continue;
		for (; sh->known && w->index < FMT_SHARD_EXTS; w->index++) {
			uint32_t ext = sh->page.ext[w->index];

			if (ext && !w->visited)
				region_clear(st, ext - 1);
			if (ext && !walk_extent(st, ext - 1))
				return false;
			st->recover->extents_done += ext != 0;
			w->visited = false;
			w->copy = 0;
		}
	}
	return true;
}

static void walk_on(struct store *st)
{
	struct walk *w = &st->recover->walk;

	if (!w->salvaged && walk_shards(st))
		*w = (struct walk){.page = w->page, .end = w->end, .salvaged = true};
	if (w->salvaged && walk_shards(st))
		w->end(st);
}

/* --- the slots that the entries name --- */

static bool is_named_twice(const struct recover *r, uint64_t slot)
{
	for (uint32_t i = 0; i < r->ntwice; i++)
		if (r->twice[i] == slot)
			return true;
	return false;
}

/* Entry `in` of the extent, which is *e, names no slot of its own: the contents of the block are
 * lost. */
static void lose_block(struct store *st, struct shard *sh, uint32_t ext, uint32_t in,
		       struct entry *e, uint32_t kind)
{
	uint32_t block = st->tables->extents[ext].index * fmt_ext_blocks(st->super) + in;
	struct store_finding f = {kind, sh->page.shard, block, e->ver};

	st_add_finding(st, &f);
	*e = (struct entry){.slot = SLOT_BAD, .ver = e->ver};
	sh->damaged = true;
	table_change(st, sh, block, 1, e, TABLE_ALWAYS);
}

static void claim_slot(struct store *st, struct shard *sh, uint32_t ext, uint32_t in,
		       struct entry *e)
{
	struct recover *r = st->recover;
	uint64_t slot = e->slot & ~SLOT_BAD;

	if (!slot_is_real(slot))
		return;
	if (!slots_exists(st, slot)) {
		lose_block(st, sh, ext, in, e, FINDING_TABLE_SLOT);
		return;
	}
	if (slots_claim(st, slot) || is_named_twice(r, slot))
		return;
	if (r->ntwice < DOUBLE_SLOTS_MAX && !map_has_slot(st, slot))
		r->twice[r->ntwice++] = slot;
	else
		lose_block(st, sh, ext, in, e, FINDING_TABLE_TWICE);
}

/* What the shard holds: for store_usage. */
static void add_usage(struct shard *sh, uint32_t block, const struct entry *e)
{
	struct store_usage *u = &sh->usage;

	if (!e->ver && !e->slot)
		return;
	u->data += slot_is_real(e->slot);
	u->zeroes += !slot_is_real(e->slot);
	u->bad += (e->slot & SLOT_BAD) != 0;
	if (block >= u->highest)
		u->highest = block + 1;
}

static void sum_page(struct store *st, struct shard *sh, uint32_t ext, uint32_t page,
		     struct fmt_table *t)
{
	uint32_t n = fmt_entries(st->super);
	uint32_t first = (st->tables->extents[ext].index * FMT_EXT_PAGES + page) * n;

	region_add_page(st, ext, page, t);
	for (uint32_t i = 0; i < n; i++) {
		const struct entry e = entry_get(st->super, t, i);

		add_usage(sh, first + i, &e);
	}
}

static void check_page(struct store *st, struct shard *sh, uint32_t ext, uint32_t page,
		       struct fmt_table *t)
{
	uint32_t n = fmt_entries(st->super);

	for (uint32_t i = 0; i < n; i++) {
		struct entry e = entry_get(st->super, t, i);

		claim_slot(st, sh, ext, page * n + i, &e);
		entry_set(st->super, t, i, &e); /* for sum_page */
	}
	doubt_clear_marks(st, sh, st->tables->extents[ext].index * FMT_EXT_PAGES + page, t);
	if (bitmap_test(st->tables->extents[ext].lost, page)) {
		st->recover->lost_pages++;
		sh->damaged = true;
	}
	/* The record of its cuts is lost. Unless history_recover removes the chain, it names free
	 * slots. */
	if (fmt_is_mapped(st->super) && t->history.pages && !sh->cuts && !cuts_prepare(st, sh))
		st->history.no_memory = true;
	sum_page(st, sh, ext, page, t);
}

/* --- the end: a store that is whole again is made durable --- */

static void check_tables(struct store *st);

/* Whoever counted the slots has the last word. */
static void end_rebuild(struct store *st, int err)
{
	bool right = claims_end(st) || !st->recover->claims_count;

	if (err || right)
		st->recover->next(st, err);
	else
		check_tables(st);
}

/*
 * The power went while blocks of the journal were written. Those that are torn have not been seen,
 * but have numbers. If a new block got one of these and was torn, too, what it leaves could make
 * the old one whole: records that did not count would be back. All numbers are within one ring.
 */
static uint64_t unseen_blocks(const struct store *st)
{
	return STORE_RULE(OPEN_SKIP) ? st->super->journal_blocks : 0;
}

static void start_checkpoint(struct store *st, int err)
{
	const struct recover *r = st->recover;
	uint64_t last = max_u64(r->replay.last, r->replay.beyond);

	XBD_ASSERT(!st->read_only);
	if (err) {
		end_rebuild(st, err);
		return;
	}
	/* Above the pages of an interrupted recovery: they must not pass for those of this one. */
	journal_start(st, max_u64(last + unseen_blocks(st), r->highest_lsn + 1));
	checkpoint_start(st, end_rebuild);
}

/* Torn table pages are erased first, one per call: history_format.h, invariant 20. */
static void write_checkpoint(struct store *st, int err)
{
	struct slot_vec *torn = &st->history.torn;

	if (err || torn->failed) {
		end_rebuild(st, err ?: -ENOMEM);
	} else if (torn->count) {
		memset(st->verify, 0, FMT_PAGE);
		st_start_step(st, DISK_WRITE, torn->at[--torn->count], st->verify, FMT_PAGE,
			      write_checkpoint);
	} else {
		recover_provision_pool(st, start_checkpoint);
	}
}

/* Shards that lost something are demoted. True = a shard page must be written. */
static bool demote_damaged(struct store *st)
{
	bool changed = false;

	doubt_apply(st);
	for (uint32_t i = 0; i < st->shards.end; i++) {
		struct shard *sh = shard_at(st, i);

		if (sh->cuts && st->super->unsealed)
			cuts_lose_seals(st, sh->cuts);
		changed |= sh->dirty;
	}
	return changed;
}

static void finish_rebuild(struct store *st, int err)
{
	struct recover *r = st->recover;
	bool lost = r->lost_blocks || r->lost_pages || r->lost_shards, changed;

	if (!err && (st->tables->deltas.no_memory || st->history.no_memory))
		err = -ENOMEM;
	if (!err && r->is_offline)
		err = -EIO;
	if (err) {
		end_rebuild(st, err);
		return;
	}
	if (lost)
		st_set_error_text(
			st, "damage found: %u journal block%s, %u table page%s, %u shard%s lost",
			r->lost_blocks, PLURAL(r->lost_blocks), r->lost_pages,
			PLURAL(r->lost_pages), r->lost_shards, PLURAL(r->lost_shards));
	changed = r->replay.last > st->super->ckpt_lsn ||
		  (!st->recovery.clean && STORE_RULE(OPEN_SKIP));
	changed |= demote_damaged(st);
	changed |= extents_find_free(st) || st->history.cuts_changed;
	if (!st->read_only && (doubt_is_pending(st) || r->lost_cuts)) {
		/* until the checkpoint has written the cuts: it may repair the evidence before */
		st->super->unsealed |= r->lost_cuts && st->history.shards;
		st->history.cuts_changed |= st->super->unsealed;
		if (STORE_RULE(OPEN_NAME))
			super_write(st, write_checkpoint);
		else
			write_checkpoint(st, 0);
	} else if (!st->read_only && changed && STORE_RULE(OPEN_CKPT)) {
		write_checkpoint(st, 0);
	} else {
		journal_start(st, r->replay.last);
		end_rebuild(st, 0);
	}
}

/* --- slots that two entries name: it belongs to the only one that verifies --- */

static void handle_history(struct store *st, int err)
{
	if (err)
		finish_rebuild(st, err);
	else
		parity_repair_slots(st, finish_rebuild);
}

static void repair_slots(struct store *st)
{
	history_recover(st, handle_history);
}

static void forget_sums(struct store *st)
{
	for (uint32_t i = 0; i < st->shards.end; i++)
		shard_at(st, i)->usage = (struct store_usage){0};
}

static void verify_next(struct store *st);

/* Against the slot in st->verify. */
static bool verifies(const struct store *st, const struct double_claim *d)
{
	const struct extent *x = &st->tables->extents[d->ext];
	const struct fmt_shard *page = &shard_at(st, x->shard - 1)->page;
	const struct tag_key k = {st->super->seed, page->shard,
				  x->index * fmt_ext_blocks(st->super) + d->in, d->e.ver};

	return !st->recover->read.unread[0] &&
	       tag_verify(k, tag_last_untagged(st->super, page), d->e.crc, st->verify);
}

/* Without tags, several entries verify if their blocks are equal or end in their own CRC32C. */
static bool has_rival(const struct store *st, const struct double_claim *d)
{
	const struct recover *r = st->recover;

	for (const struct double_claim *o = r->claims; o < r->claims + r->nclaims; o++)
		if (o != d && slot_is_same(o->e.slot, d->e.slot & ~SLOT_BAD) && verifies(st, o))
			return STORE_RULE(W11_RIVAL);
	return false;
}

static void verify_double(struct store *st)
{
	struct recover *r = st->recover;
	const struct double_claim *d = &r->claims[r->claims_verified++];
	struct shard *sh = shard_at(st, st->tables->extents[d->ext].shard - 1);
	struct entry e = d->e;

	if (!verifies(st, d) || has_rival(st, d))
		lose_block(st, sh, d->ext, d->in, &e, FINDING_TABLE_TWICE);
	for (uint32_t i = 0; i < r->ntwice; i++)
		if (slot_is_same(e.slot, r->twice[i]))
			r->twice[i] = r->twice[--r->ntwice];
	verify_next(st);
}

static void verify_next(struct store *st)
{
	struct recover *r = st->recover;

	if (r->claims_verified == r->nclaims) {
		while (r->ntwice) /* no entry has kept it */
			slots_give(st, r->twice[--r->ntwice], 1);
		r->nclaims = r->claims_verified = 0;
		forget_sums(st);
		start_walk(st, sum_page, repair_slots);
		return;
	}
	recover_read(st, slot_offset(st, r->claims[r->claims_verified].e.slot & ~SLOT_BAD),
		     FMT_PAGE, st->verify, verify_double);
}

static void note_claims(struct store *st, struct shard *sh, uint32_t ext, uint32_t page,
			struct fmt_table *t)
{
	struct recover *r = st->recover;

	for (uint32_t i = 0; i < fmt_entries(st->super); i++) {
		struct entry e = entry_get(st->super, t, i);
		uint32_t in = page * fmt_entries(st->super) + i;

		if (!slot_is_real(e.slot) || !is_named_twice(r, e.slot & ~SLOT_BAD))
			continue;
		if (r->nclaims < DOUBLE_CLAIMS_MAX)
			r->claims[r->nclaims++] = (struct double_claim){ext, in, e};
		else
			lose_block(st, sh, ext, in, &e, FINDING_TABLE_TWICE);
	}
}

static void check_doubles(struct store *st)
{
	if (st->recover->ntwice)
		start_walk(st, note_claims, verify_next);
	else
		repair_slots(st);
}

static void check_tables(struct store *st)
{
	st->recover->claims_count = false;
	st->recover->extents += st->recover->extents_done;
	slots_set_all_free(st);
	map_claim_slots(st);
	forget_sums(st);
	start_walk(st, check_page, check_doubles);
}

static void handle_recounted(struct store *st, int err)
{
	if (claims_end(st) || err)
		handle_history(st, err);
	else
		check_tables(st);
}

void rebuild_store(struct store *st, void (*next)(struct store *st, int err))
{
	struct recover *r = st->recover;

	r->next = next;
	/* some damage can be lived with; a disk that cannot be read is not written to */
	if (r->is_offline) {
		next(st, -EIO);
		return;
	}
	if (r->no_memory) {
		next(st, -ENOMEM);
		return;
	}
	for (uint32_t i = 0; i < st->shards.end; i++)
		if (shard_at(st, i)->known)
			load_check_owner(st, shard_at(st, i));
	if (claims_are_deferred(st)) {
		history_recount(st, !r->interrupted, handle_recounted);
		return;
	}
	r->claims_count = claims_are_counted(st);
	if (r->claims_count)
		repair_slots(st);
	else
		check_tables(st);
}

void rebuild_from_summary(struct store *st, void (*next)(struct store *st, int err))
{
	st->recover->next = next;
	st->recover->replay.last = st->super->ckpt_lsn;
	finish_rebuild(st, 0);
}
