/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Completes the deferred claims of a store that opens after a crash (space/claims.h). A table page
 * that the journal has changed is looked up with its history. Of the other pages only the chains
 * are read, in one copy; their table page is needed only if a chain is not a plain list of
 * versions.
 */
#include <stdlib.h>

#include "engine/store/table/pages.h"

#define JOBS_MAX    32u
#define SORT_CHAINS 65536u /* at a time, so that no step takes long */

/* One table page. */
struct job {
	struct lookup lookup;
	struct chain_read read;
	uint32_t ext, page;
	uint32_t pages; /* of HISTORY_LOAD_PAGES */
};

static void start_jobs(struct store *st);

static void release_job(void *work)
{
	struct job *j = work;

	lookup_free(&j->lookup);
	chain_read_free(&j->read);
}

static void end_job(struct store *st, struct job *j)
{
	st->history.recount.jobs--;
	st->history.recount.pages -= j->pages;
	work_free(j);
	start_jobs(st);
}

static void claim_slots(struct store *st, const struct slot_vec *slots)
{
	for (uint64_t i = 0; i < slots->count; i++)
		claims_name(st, slots->at[i]);
}

static void claim_items(struct store *st, struct cuts *c, const struct items *items)
{
	for (uint32_t i = 0; i < items->count; i++) {
		const struct fmt_kept *k = &items->at[i].kept;

		if (!kept_has_data(k))
			continue;
		claims_name(st, k->slot & ~SLOT_BAD);
		cuts_count(st, c, k, true);
	}
}

/* --- a table page with its history --- */

static void handle_page(struct store *st, struct lookup *l, const struct fmt_table *live)
{
	struct job *j = container_of(l, struct job, lookup);

	if (live)
		region_claim_changes(st, j->ext, j->page, live);
	if (live && l->sh->cuts) {
		history_review_page(st, l, live);
		claim_slots(st, &l->chain_slots);
		claim_items(st, l->sh->cuts, &l->set.kept);
	}
	end_job(st, j);
}

static void look_up(struct store *st, struct job *j, bool verify)
{
	const struct extent *x = &st->tables->extents[j->ext];

	lookup_init_page(st, &j->lookup, shard_at(st, x->shard - 1),
			 x->index * FMT_EXT_PAGES + j->page);
	j->lookup.verify = verify;
	j->lookup.done = handle_page;
	lookup_start(st, &j->lookup);
}

/* --- a chain alone --- */

/* Does it only add undamaged versions, each above the cut of the one before? Then each version is
 * seen by its cut, if that exists, whatever the table page holds. */
static bool is_plain(const struct chain_read *r)
{
	uint64_t last_cut[UINT8_MAX + 1] = {0};

	for (uint32_t i = 0; i < r->items.count; i++) {
		const struct fmt_kept *k = &r->items.at[i].kept;

		if (k->kind != KEPT_ADD || k->slot & SLOT_BAD || k->ver <= last_cut[k->entry] ||
		    k->ver > k->cut)
			return false;
		last_cut[k->entry] = k->cut;
	}
	return !r->err && !r->one_copy && !link_is_tombstone(&r->link);
}

/* The oldest cut that an item names, but that was dropped; NO_WALK = there is none. */
static uint64_t find_dropped_cut(const struct shard *sh, const struct items *items)
{
	uint64_t oldest = NO_WALK;

	for (uint32_t i = 0; i < items->count; i++) {
		const struct fmt_kept *k = &items->at[i].kept;
		const struct cut *cut = cuts_find(sh, k->cut);

		if (!cut || cut->tag != k->tag)
			oldest = min_u64(oldest, k->cut);
	}
	return oldest;
}

static void handle_chain(struct store *st, struct table_wait *task)
{
	struct job *j = container_of(task, struct job, read.done);
	const struct shard *sh = shard_at(st, st->tables->extents[j->ext].shard - 1);
	uint64_t dropped = find_dropped_cut(sh, &j->read.items);

	if (!is_plain(&j->read) || (dropped != NO_WALK && !st->history.recount.owns_garbage)) {
		chain_read_free(&j->read);
		look_up(st, j, j->read.one_copy);
		return;
	}
	if (dropped != NO_WALK)
		cuts_want_walk(st, sh->cuts, dropped);
	if (j->read.close)
		chain_note_close(st, j->read.slots.count);
	claim_slots(st, &j->read.slots);
	claim_items(st, sh->cuts, &j->read.items);
	end_job(st, j);
}

/* --- all pages --- */

/* `chain`: NULL = the page has changed. */
static void start_job(struct store *st, uint32_t ext, uint32_t page, const struct fmt_link *chain)
{
	struct recount *r = &st->history.recount;
	struct job *j = work_alloc(st, sizeof(*j), release_job);

	if (!j) {
		claims_give_up(st);
		return;
	}
	j->ext = ext;
	j->page = page;
	r->jobs++;
	st->recover->extents_done += ++r->visited % FMT_EXT_PAGES == 0;
	if (!chain) {
		look_up(st, j, false);
		return;
	}
	j->pages = min_u64(chain->pages, HISTORY_LOAD_PAGES);
	r->pages += j->pages;
	j->read = (struct chain_read){.link = *chain, .done.go = handle_chain};
	chain_read(st, &j->read);
}

static bool find_changed(const struct store *st, struct table_cursor *c)
{
	for (; c->ext < st->tables->end; c->ext++, c->page = 0)
		for (; c->page < FMT_EXT_PAGES; c->page++)
			if (bitmap_test(st->tables->extents[c->ext].dirty, c->page))
				return true;
	return false;
}

static int compare_by_slot(const void *a, const void *b)
{
	const struct claimed_chain *x = a, *y = b;

	return (x->link.slot[0] > y->link.slot[0]) - (x->link.slot[0] < y->link.slot[0]);
}

/* Changed pages come first, because the lookup for a chain may mark its page as changed. False =
 * none is left. */
static bool start_next(struct store *st)
{
	struct recount *r = &st->history.recount;
	struct claims *c = &st->recover->slot_claims;
	const struct claimed_chain *next;

	if (find_changed(st, &r->changed)) {
		start_job(st, r->changed.ext, r->changed.page++, NULL);
		return true;
	}
	if (r->chain == c->nchains)
		return false;
	if (r->chain % SORT_CHAINS == 0)
		qsort(&c->chains[r->chain], min_u64(c->nchains - r->chain, SORT_CHAINS),
		      sizeof(*c->chains), compare_by_slot);
	next = &c->chains[r->chain++];
	start_job(st, next->ext, next->page, &next->link);
	return true;
}

static void start_jobs(struct store *st)
{
	struct history *h = &st->history;
	void (*done)(struct store *st, int err) = h->walk.recovered;

	while (!st->failed && claims_are_counted(st) && h->recount.jobs < JOBS_MAX &&
	       h->recount.pages < HISTORY_LOAD_PAGES)
		if (!start_next(st))
			break;
	if (h->recount.jobs)
		return;
	h->walk.recovered = NULL;
	done(st, st->failed ? st->fail_error : 0);
}

/* Leaves the chains of unchanged pages. Returns how many pages are to be visited. */
static uint64_t plan_visits(struct store *st)
{
	struct claims *c = &st->recover->slot_claims;
	uint64_t n = 0;

	for (uint64_t i = 0; i < c->nchains; i++) {
		const struct claimed_chain chain = c->chains[i];

		if (!keep_cuts(st, chain.ext)) { /* the record of its cut is lost */
			claims_give_up(st);
			return 0;
		}
		if (!bitmap_test(st->tables->extents[chain.ext].dirty, chain.page))
			c->chains[n++] = chain;
	}
	c->nchains = n;
	for (struct table_cursor at = {0}; find_changed(st, &at); at.page++)
		n++;
	return n;
}

void history_recount(struct store *st, bool owns_garbage, void (*done)(struct store *st, int err))
{
	struct history *h = &st->history;

	XBD_ASSERT(claims_are_deferred(st));
	h->recount = (struct recount){.owns_garbage = owns_garbage};
	h->walk.recovered = done;
	h->cuts_changed |= h->shards != 0;
	st->recover->extents += (uint32_t)(plan_visits(st) / FMT_EXT_PAGES);
	claim_slots(st, &h->list.slots);
	for (uint32_t i = 0; i < st->shards.end; i++) {
		struct cuts *c = shard_at(st, i)->cuts;

		for (uint32_t k = 0; c && k < c->count; k++)
			c->at[k].kept = 0;
		if (c && c->damaged) /* the journal may have repaired it */
			cuts_want_walk(st, c, 0);
	}
	start_jobs(st);
	history_run(st);
}
