/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Before a checkpoint writes a batch of table pages, it moves the list of each frame to the page's
 * chain. The frame is frozen from then on: its changes are deltas until both copies are written.
 */
#include <stdlib.h>

#include "engine/store/table/pages.h"

#define JOBS_MAX 64u

/* One table page. */
struct job {
	struct frame *frame;
	struct chain_read read;
	struct chain_write write;
	struct kept_set set;
	bool compact;
	uint32_t pages; /* of HISTORY_LOAD_PAGES */
	uint64_t owed;
};

void history_init(struct store *st)
{
	st->history.page_items = FMT_CHAIN_ITEMS;
	list_init(&st->history.work);
	list_init(&st->history.ready);
	list_init(&st->history.blocked);
	list_init(&st->history.starved);
}

void history_free(struct store *st)
{
	struct history *h = &st->history;

	for (uint32_t i = 0; st->tables && i < st->tables->frames_used; i++)
		keep_free_list(st, &st->tables->frames[i]);
	work_free_all(st);
	for (uint32_t i = 0; i < WALK_LOOKUPS; i++)
		lookup_free(&h->walk.lookups[i]);
	lookup_free(&h->reclaim.lookup);
	free(h->reclaim.survey.buf);
	chain_read_free(&h->sweep);
	chain_read_free(&h->list.read);
	free(h->list.write.buf);
	chain_free_cache(st);
	slot_vec_free(&h->retired);
	slot_vec_free(&h->torn);
	slot_vec_free(&h->list.slots);
	slot_vec_free(&h->list.old_slots);
	items_free(&h->list.items);
	free(h->live);
}

/* --- space --- */

uint32_t history_count_slots(const struct store *st, const struct shard *sh,
			     const struct store_op *op)
{
	uint32_t pages = fmt_page_of(st->super, op->block + op->count - 1) -
			 fmt_page_of(st->super, op->block) + 1;

	if (!sh->cuts || op->block >= XBD_BOOK_AT)
		return 0;
	return 4 * pages + (uint32_t)chain_count_slots(st, op->count + 1);
}

bool history_wants_checkpoint(const struct store *st)
{
	return history_count_owed_next(st) > st->slots.nfree / 2;
}

/* --- one page --- */

static void release_job(void *work)
{
	struct job *j = work;

	chain_read_free(&j->read);
	kept_free(&j->set);
	free(j->write.buf);
}

static void end_job(struct store *st, struct job *j, int err)
{
	struct history *h = &st->history;

	if (!h->merge.err)
		h->merge.err = err;
	j->frame->merging = false;
	h->merge.jobs--;
	h->merge.pages -= j->pages;
	h->owed_jobs -= j->owed;
	work_free(j);
	history_post_all(st, &h->blocked);
	if (!list_is_linked(&h->merge.task.node))
		history_post(st, &h->merge.task);
}

/* Recovery has claimed and counted only what remains. */
static void account(struct store *st, const struct job *j)
{
	const struct keeper to = {keep_cuts(st, j->frame->ext), j->frame->ext, j->frame->page};

	if (st->phase == PHASE_OPENING)
		return;
	for (uint32_t i = 0; i < j->set.gone.count && !st_has_stale_slots(st); i++)
		slot_vec_add(&st->history.retired, j->set.gone.at[i].kept.slot & ~SLOT_BAD);
	for (uint32_t i = 0; to.cuts && i < j->set.kept.count; i++)
		keep_count(st, &to, &j->set.kept.at[i].kept, true);
	for (uint32_t i = 0; to.cuts && i < j->read.items.count; i++)
		keep_count(st, &to, &j->read.items.at[i].kept, false);
}

static void handle_written(struct store *st, struct table_wait *task)
{
	struct job *j = container_of(task, struct job, write.done);

	if (!j->write.err) {
		cache_page(st, j->frame)->history = j->write.link;
		keep_free_list(st, j->frame);
		if (j->compact)
			account(st, j);
		for (uint64_t i = 0; i < j->read.slots.count; i++)
			slot_vec_add(&st->history.retired, j->read.slots.at[i]);
		if (!STORE_RULE(H2_RETIRE))
			chain_give_slots(st, &st->history.retired);
	}
	end_job(st, j, j->write.err);
}

static void read_chain(struct store *st, struct job *j)
{
	const struct frame *f = j->frame;

	j->read.link = cache_page(st, f)->history;
	j->read.head_only = !j->compact;
	chain_read(st, &j->read);
}

/* Appending is paid for (history_count_slots); a compaction gets what is left. */
static bool has_space(const struct store *st, const struct job *j, uint64_t slots)
{
	const struct frame_history *list = j->frame->history;

	return st->phase == PHASE_OPENING || st->unmerged ||
	       slots <= (list ? chain_count_slots(st, list->items.count) : 0) ||
	       st->slots.nfree >= slots + history_count_owed(st) + history_count_list(&st->history);
}

/* The next walk finds the page again. */
static void put_off(struct store *st, struct job *j)
{
	struct cuts *c = keep_cuts(st, j->frame->ext);

	if (c)
		cuts_want_walk(st, c, 0);
	chain_read_free(&j->read);
	kept_free(&j->set);
	j->compact = false;
	if (j->frame->history)
		read_chain(st, j);
	else
		end_job(st, j, 0);
}

static void handle_read(struct store *st, struct table_wait *task)
{
	struct job *j = container_of(task, struct job, read.done);
	const struct frame *f = j->frame;
	struct items *log = &j->read.items;

	if (j->read.err == -XBD_ECORRUPT) {
		loss_note_chain(st, f->ext, f->page, cache_page(st, f));
		cache_page(st, f)->history = loss_replace_chain(st, f->ext, f->page);
		chain_read_free(&j->read);
		read_chain(st, j);
		return;
	}
	if (link_is_tombstone(&j->read.link))
		j->read.link = loss_replace_chain(st, f->ext, f->page);
	if (f->history)
		items_add(log, f->history->items.at, f->history->items.count);
	if (!j->read.err &&
	    (log->failed || (j->compact && !kept_resolve(st, keep_cuts(st, f->ext), log,
							 cache_page(st, f), &j->set))))
		j->read.err = -ENOMEM;
	if (j->read.err) {
		end_job(st, j, j->read.err);
		return;
	}
	if (j->compact) {
		log = &j->set.kept;
		if (!has_space(st, j, chain_count_slots(st, log->count))) {
			put_off(st, j);
			return;
		}
		j->owed = chain_count_slots(st, log->count);
		st->history.owed_jobs += j->owed;
	}
	j->write = (struct chain_write){.link = j->read.link,
					.item = log->at,
					.count = log->count,
					.done.go = handle_written};
	st->history.merge.written = true;
	chain_write(st, &j->write);
}

/* False = not before another job has ended. */
static bool start_job(struct store *st, struct frame *f)
{
	struct history_merge *m = &st->history.merge;
	struct extent *x = &st->tables->extents[f->ext];
	uint32_t pages = cache_page(st, f)->history.pages;
	bool compact = bitmap_test(x->compact, f->page) || st->unmerged;
	struct job *j;

	if (m->jobs == JOBS_MAX || m->pages >= HISTORY_LOAD_PAGES)
		return false;
	cache_freeze(st, f);
	bitmap_clear(x->compact, f->page);
	if (bitmap_test(x->severed, f->page)) {
		cache_page(st, f)->history = loss_replace_chain(st, f->ext, f->page);
		if (st->phase == PHASE_OPENING)
			keep_free_list(st, f);
	}
	if (!f->history && !(compact && pages))
		return true;
	j = st->history.no_memory ? NULL : work_alloc(st, sizeof(*j), release_job);
	if (!j) {
		m->err = -ENOMEM;
		return true;
	}
	j->frame = f;
	/* appending replaces a single page as well, and the walk then finds nothing to do there */
	j->compact = compact || f->history->untidy ||
		     (pages == 1 && keep_cuts(st, f->ext)->postponed != NO_WALK);
	j->pages = j->compact ? min_u64(pages, HISTORY_LOAD_PAGES) : 1;
	j->read.done.go = handle_read;
	j->compact &= !st->unmerged || STORE_RULE(M3_COMPACT);
	f->merging = true;
	m->jobs++;
	m->pages += j->pages;
	read_chain(st, j);
	return true;
}

/* --- the batch --- */

static void start_jobs(struct store *st, struct table_wait *task)
{
	struct history_merge *m = container_of(task, struct history_merge, task);

	if (st->failed || st->history.no_memory)
		m->err = st->failed ? -XBD_EFAILED : -ENOMEM;
	for (; !m->err && table_find_changed(st, &m->next, &m->end); m->next.page++) {
		struct frame *f = cache_find(st, m->next.ext, m->next.page);

		if (!f || !list_is_linked(&f->busy) || f->frozen)
			continue;
		if (!keep_cuts(st, f->ext))
			keep_drop_list(st, f);
		else if (!start_job(st, f))
			return;
	}
	if (m->jobs)
		return;
	if (m->err || !m->last) {
		m->done(st, m->err);
		return;
	}
	cut_list_save(st, m->done);
}

void history_merge(struct store *st, const struct table_cursor *first,
		   const struct table_cursor *end, bool last,
		   void (*done)(struct store *st, int err))
{
	struct history *h = &st->history;

	h->far_cursor = h->probe_cursor = 0;
	h->merge = (struct history_merge){
		.next = *first, .end = *end, .last = last, .task.go = start_jobs, .done = done};
	history_post(st, &h->merge.task);
	history_run(st);
}

void history_start_checkpoint(struct store *st)
{
	struct history *h = &st->history;

	h->owed_running = history_count_owed_next(st);
	h->owed = h->owed_items = h->walk.garbage = 0;
	h->walk.emptied = false;
	loss_start_checkpoint(st);
	for (uint32_t i = 0; h->shards && i < st->shards.end; i++) {
		const struct shard *sh = shard_at(st, i);
		struct cuts *c = sh->cuts;

		if (!c)
			continue;
		c->ending =
			!c->count && !sh->drop && c->walk_from == NO_WALK && c->walking == NO_WALK;
		c->repaired = false;
		h->cuts_changed |= c->walked != NO_WALK;
		c->walked = NO_WALK;
	}
}

void history_end_checkpoint(struct store *st)
{
	struct history *h = &st->history;

	h->owed_running = 0;
	chain_give_slots(st, &h->list.old_slots);
	chain_give_slots(st, &h->retired);
	loss_end_checkpoint(st);
	if (h->seals.first)
		QUEUE_PREPEND_ALL(&st->changes, &h->seals);
}
