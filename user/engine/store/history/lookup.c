/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * All that is kept of some blocks of a table page. The chain is read without a lock: if a
 * checkpoint has replaced it meanwhile, the lookup begins again.
 */
#include <stdlib.h>
#include <string.h>

#include "engine/store/table/pages.h"

struct place {
	uint32_t ext, page, first;
};

/* False = the shard has no table there. */
static bool find_place(const struct store *st, const struct shard *sh, uint32_t block,
		       struct place *p)
{
	uint32_t page = fmt_page_of(st->super, block), ext = sh->page.ext[page / FMT_EXT_PAGES];

	*p = (struct place){ext - 1, page % FMT_EXT_PAGES, block - page * fmt_entries(st->super)};
	return ext;
}

void lookup_want_compaction(struct store *st, const struct shard *sh, uint32_t block)
{
	struct place p;

	if (!find_place(st, sh, block, &p))
		return;
	bitmap_set(st->tables->extents[p.ext].compact, p.page);
	bitmap_set(st->tables->extents[p.ext].dirty, p.page);
}

void lookup_free(struct lookup *l)
{
	chain_read_free(&l->read);
}

static void release(struct store *st, struct lookup *l)
{
	chain_read_free(&l->read);
	l->loaded = false;
	if (!l->share)
		return;
	st->history.lookup_pages -= l->share;
	l->share = 0;
	history_post_all(st, &st->history.blocked);
}

static void finish(struct store *st, struct lookup *l, int err)
{
	/* `done` may free the lookup, or start it again */
	struct slot_vec slots = l->chain_slots;
	struct kept_set set = l->set;

	release(st, l);
	st->history.lookups--;
	l->err = err;
	l->done(st, l, err ? NULL : st->history.live);
	kept_free(&set);
	slot_vec_free(&slots);
}

static void fail(struct store *st, struct lookup *l, int err)
{
	st->tables->fail(st, err, "history read");
	finish(st, l, -XBD_EFAILED);
}

static void wait_blocked(struct store *st, struct lookup *l)
{
	release(st, l);
	list_append(&st->history.blocked, &l->task.node);
}

static void load(struct store *st, struct lookup *l, const struct place *p,
		 const struct fmt_link *root)
{
	struct history *h = &st->history;

	release(st, l);
	if (h->lookup_pages && (uint64_t)h->lookup_pages + root->pages > HISTORY_LOAD_PAGES) {
		wait_blocked(st, l);
		return;
	}
	l->share = min_u64(root->pages, HISTORY_LOAD_PAGES);
	h->lookup_pages += l->share;
	l->root = l->read.link = *root;
	l->read.both = l->verify;
	l->read.first = p->first;
	l->read.count = l->count;
	l->loaded = true;
	chain_read(st, &l->read);
}

/* False = the store cannot continue. */
static bool check_chain(struct store *st, struct lookup *l, const struct place *p)
{
	struct store_finding f = {FINDING_HISTORY_COPY, l->sh->page.shard, l->block - p->first};
	struct extent *x = &st->tables->extents[p->ext];

	if (l->read.err == -XBD_ECORRUPT) {
		lookup_lose_chain(st, l);
		release(st, l);
		return true;
	}
	if (l->read.err)
		return false;
	l->close = l->read.close;
	l->tombstone = link_is_tombstone(&l->read.link);
	if (l->tombstone && st->history.walk.recovered)
		loss_note_cuts(st, l->sh->cuts, l->read.link.slot[1]);
	if (l->read.one_copy && !bitmap_test(x->compact, p->page)) {
		st_add_finding(st, &f);
		lookup_want_compaction(st, l->sh, l->block);
		st->checkpoint.wanted = true;
	}
	return true;
}

void lookup_lose_chain(struct store *st, const struct lookup *l)
{
	struct place p;

	if (find_place(st, l->sh, l->block, &p))
		loss_note_chain(st, p.ext, p.page, st->history.live);
}

/* Opening gives up the frame's list with the chain: it may name slots of other blocks. */
static bool is_all_lost(const struct store *st, const struct place *p)
{
	return (st->phase == PHASE_OPENING || st->read_only) &&
	       bitmap_test(st->tables->extents[p->ext].severed, p->page);
}

static bool needs_history(const struct lookup *l, const struct place *p,
			  const struct fmt_table *live)
{
	for (uint32_t i = 0; i < l->count; i++)
		if (live->entry[p->first + i].ver > l->cut)
			return true;
	return !l->cut;
}

/* `log`: what the page's deltas will add. */
static void resolve(struct store *st, struct lookup *l, const struct frame *f,
		    const struct items *log)
{
	struct items *all = &l->read.items;

	if (f && f->history)
		items_add(all, f->history->items.at, f->history->items.count);
	for (uint32_t i = 0; l->recounts && l->sh->cuts && i < all->count; i++)
		cuts_recount(l->sh->cuts, &all->at[i].kept, true);
	items_add(all, log->at, log->count);
	l->chain_slots = l->read.slots;
	l->read.slots = (struct slot_vec){0};
	if (log->failed || !kept_resolve(st, l->sh->cuts, all, st->history.live, &l->set))
		fail(st, l, -ENOMEM);
	else
		finish(st, l, 0);
}

/* history.live is the page without its deltas. */
static void use_page(struct store *st, struct lookup *l, const struct place *p)
{
	const struct frame *f = cache_find(st, p->ext, p->page);
	struct fmt_table *live = st->history.live;
	struct fmt_link root = live->history;
	struct items log = {0};
	const struct keeper to = {l->sh->cuts, p->ext, p->page, &log};

	delta_show(st, cache_deltas(st, p->ext, p->page), live, &to);
	if (bitmap_test(st->tables->extents[p->ext].severed, p->page))
		root = (struct fmt_link){0};
	if (l->loaded && memcmp(&root, &l->root, sizeof(root)) != 0)
		release(st, l);
	if (!needs_history(l, p, live))
		finish(st, l, 0);
	else if (f && f->merging)
		wait_blocked(st, l);
	else if (root.pages && !l->loaded)
		load(st, l, p, &root);
	else if (l->loaded && !check_chain(st, l, p))
		fail(st, l, l->read.err);
	else if (is_all_lost(st, p))
		finish(st, l, 0);
	else
		resolve(st, l, f, &log);
	items_free(&log);
}

static void step(struct store *st, struct lookup *l)
{
	struct history *h = &st->history;
	const struct frame *f;
	struct place p;

	if (!h->live)
		h->live = malloc(FMT_PAGE);
	if (st->failed || l->sh->page.gen != l->gen) {
		finish(st, l, st->failed ? -XBD_EFAILED : -ENODATA);
		return;
	}
	if (!h->live || h->no_memory) {
		fail(st, l, -ENOMEM);
		return;
	}
	if (!find_place(st, l->sh, l->block, &p)) {
		memset(h->live, 0, FMT_PAGE);
		finish(st, l, 0);
		return;
	}
	f = cache_find(st, p.ext, p.page);
	if (f ? f->reading : !page_is_known(&st->tables->extents[p.ext], p.page)) {
		cache_wait(st, p.ext, p.page, &l->page);
		return;
	}
	if (f)
		memcpy(h->live, cache_page(st, f), FMT_PAGE);
	else
		page_make(st, &st->tables->extents[p.ext], p.page, h->live);
	use_page(st, l, &p);
}

static void handle_task(struct store *st, struct table_wait *w)
{
	step(st, container_of(w, struct lookup, task));
}

static void handle_chain(struct store *st, struct table_wait *w)
{
	step(st, container_of(w, struct lookup, read.done));
}

/* The page may leave the cache after this call, so the lookup goes on before all other tasks. */
static void handle_page(struct store *st, struct table_wait *w)
{
	list_prepend(&st->history.ready, &container_of(w, struct lookup, page)->task.node);
	history_run(st);
}

void lookup_start(struct store *st, struct lookup *l)
{
	*l = (struct lookup){
		.sh = l->sh,
		.block = l->block,
		.count = l->count,
		.cut = l->cut,
		.verify = l->verify,
		.recounts = l->recounts,
		.done = l->done,
		.read.done.go = handle_chain,
		.task.go = handle_task,
		.page.go = handle_page,
		.gen = l->sh->page.gen,
	};
	st->history.lookups++;
	history_post(st, &l->task);
}

/* --- all pages of a shard --- */

static bool may_have_history(const struct store *st, uint32_t ext, uint32_t page, uint64_t ver)
{
	const uint64_t *highest = &st->tables->region_highest[(uint64_t)ext * FMT_EXT_REGIONS];
	uint32_t first = page * fmt_entries(st->super), end = first + fmt_entries(st->super);

	if (!ver) /* a REPAIR may have lowered all versions to 0 */
		return !page_is_known(&st->tables->extents[ext], page) ||
		       cache_find(st, ext, page) || *cache_deltas(st, ext, page);
	for (uint32_t r = first / XBD_REGION_BLOCKS; r <= (end - 1) / XBD_REGION_BLOCKS; r++)
		if (highest[r] > ver)
			return true;
	return false;
}

bool lookup_find_page(const struct store *st, const struct shard *sh, uint64_t ver, uint32_t *page)
{
	for (; *page <= fmt_page_of(st->super, XBD_BOOK_AT - 1); ++*page) {
		uint32_t ext = sh->page.ext[*page / FMT_EXT_PAGES];

		if (!ext)
			*page |= FMT_EXT_PAGES - 1;
		else if (may_have_history(st, ext - 1, *page % FMT_EXT_PAGES, ver))
			return true;
	}
	return false;
}

void lookup_init_page(const struct store *st, struct lookup *l, struct shard *sh, uint32_t page)
{
	*l = (struct lookup){
		.sh = sh, .block = page * fmt_entries(st->super), .count = fmt_entries(st->super)};
}
