/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Nothing tells which slots a lost chain named, nor which ones an unverified store holds in vain
 * (table/spacemap.h). So all slots in use are marked, and a pass through the tables unmarks those
 * that are named; freeing a slot unmarks it too. The rest are freed. This works beside other
 * operations because a slot never changes its table page without being freed.
 */
#include <stdlib.h>

#include "engine/store/table/pages.h"

#define PAGES_PER_KICK 64u

static void unmark_all(struct store *st, const uint64_t *slot, uint64_t count)
{
	for (uint64_t i = 0; i < count; i++)
		slots_name(st, slot[i]);
}

static void unmark_items(struct store *st, const struct items *l)
{
	for (uint32_t i = 0; i < l->count; i++)
		slots_name(st, l->at[i].kept.slot & ~SLOT_BAD);
}

/* The slots that no table page names. */
static void unmark_others(struct store *st)
{
	const struct table_map *m = &st->tables->map;
	uint64_t mapped = (uint64_t)(st->tables->count - st->super->extents) * FMT_EXT_PAGES;

	unmark_all(st, st->history.list.slots.at, st->history.list.slots.count);
	unmark_all(st, m->pool.slot, m->pool.count);
	unmark_all(st, m->dir.slot, m->dir.count);
	unmark_all(st, m->retired.slot, m->retired.count);
	for (uint64_t i = 0; i < mapped; i++)
		unmark_all(st, m->pages[i].slot, m->pages[i].placed ? 2 : 0);
	for (uint32_t i = 0; i < st->txns.used; i++)
		for (const struct run *run = st->txns.all[i].runs; run; run = run->next)
			for (uint32_t k = 0; k < run->count && op_is_change(run->txn->op); k++)
				slots_name(st, run->slot + k);
}

static void handle_survey(struct store *st, bool is_done);

static void begin_pass(struct store *st)
{
	struct survey *survey = &st->history.reclaim.survey;

	survey->ended = handle_survey;
	if (!survey->buf)
		survey->buf = aligned_alloc(FMT_PAGE, FMT_EXT_BYTES);
	if (survey->buf && slots_begin_naming(st))
		st->history.leaked = false;
}

static void adopt_counts(struct store *st)
{
	for (uint32_t i = 0; i < st->shards.end; i++) {
		struct cuts *c = shard_at(st, i)->cuts;

		for (uint32_t k = 0; c && k < c->count; k++) {
			st->history.cuts_changed |= c->at[k].kept != c->at[k].recounted;
			c->at[k].kept = c->at[k].recounted;
			c->at[k].recounted = 0;
		}
	}
}

static void end_pass(struct store *st)
{
	free(st->history.reclaim.survey.buf);
	st->history.reclaim = (struct reclaim){0};
	st->progress_wanted |= st->super->spacemap.crashes != 0;
	st->super->spacemap.crashes = 0;
	st->super->stamps.levels = 0;
	st->unverified = false;
}

static void visit_next(struct store *st);

static void handle_survey(struct store *st, bool is_done)
{
	st->history.reclaim.busy = false;
	st->history.reclaim.surveyed = is_done;
	visit_next(st);
}

static void handle_page(struct store *st, struct lookup *l, const struct fmt_table *live)
{
	struct reclaim *r = &st->history.reclaim;

	if (live) {
		unmark_items(st, &l->set.kept);
		unmark_items(st, &l->set.gone);
		unmark_all(st, l->chain_slots.at, l->chain_slots.count);
	}
	if (live && l->sh->cuts && st->unverified)
		history_review_page(st, l, live);
	r->busy = false;
	r->next.page++;
	visit_next(st);
}

/* False = the extent has no further page that may have history. */
static bool look_up_next(struct store *st, const struct extent *x)
{
	struct reclaim *r = &st->history.reclaim;
	struct table_cursor *c = &r->next;

	while (c->page < FMT_EXT_PAGES && page_is_known(x, c->page) &&
	       !cache_find(st, c->ext, c->page))
		c->page++;
	if (c->page == FMT_EXT_PAGES || !keep_cuts(st, c->ext))
		return false;
	lookup_init_page(st, &r->lookup, shard_at(st, x->shard - 1),
			 x->index * FMT_EXT_PAGES + c->page);
	r->lookup.recounts = true;
	r->lookup.done = handle_page;
	r->budget--;
	lookup_start(st, &r->lookup);
	return true;
}

static void visit_next(struct store *st)
{
	struct reclaim *r = &st->history.reclaim;

	while (!r->busy && r->budget && !st->failed && st->phase == PHASE_OPEN &&
	       r->next.ext < st->tables->end) {
		const struct extent *x = &st->tables->extents[r->next.ext];

		if (x->shard && !r->surveyed) {
			r->busy = survey_start(st, &r->survey, r->next.ext);
			r->surveyed = !r->busy;
			r->budget = r->busy ? 0 : r->budget - 1;
		} else if (x->shard && look_up_next(st, x)) {
			r->busy = true;
		} else {
			r->next = (struct table_cursor){r->next.ext + 1};
			r->surveyed = false;
		}
	}
}

/* No slot is on its way to being freed, and no table page on the disk names a lost chain. */
static bool is_settled(const struct store *st)
{
	return !st->checkpoint.running && !extents_are_dropped(st) && !st->slots.held &&
	       !st->unmerged && st->history.loss == LOSS_NONE && !st->history.list.slots.failed;
}

bool reclaim_is_pending(const struct store *st)
{
	return !st->read_only && (st->history.leaked || st->slots.unnamed);
}

static void mark_slots(struct store *st)
{
	struct reclaim *r = &st->history.reclaim;

	if (!st->slots.unnamed && is_settled(st))
		begin_pass(st);
	if (!st->slots.unnamed || !slots_mark_unnamed(st, &r->word) || !is_settled(st))
		return;
	unmark_others(st);
	r->phase = RECLAIM_VISIT;
}

static void visit_tables(struct store *st)
{
	struct reclaim *r = &st->history.reclaim;

	r->budget = PAGES_PER_KICK;
	visit_next(st);
	if (r->busy || r->next.ext < st->tables->end || st->failed || !is_settled(st))
		return;
	if (st->unverified && !r->checkpoints) { /* for the pages whose copies differ */
		r->checkpoints = st->counters.checkpoints + 1;
		st->checkpoint.wanted = true;
	}
	if (st->counters.checkpoints < r->checkpoints)
		return;
	adopt_counts(st);
	r->next = (struct table_cursor){0};
	r->word = 0;
	r->phase = RECLAIM_FREE;
}

void reclaim_kick(struct store *st)
{
	struct reclaim *r = &st->history.reclaim;

	if (!reclaim_is_pending(st) || r->busy || st->failed || st->phase != PHASE_OPEN)
		return;
	if (r->phase == RECLAIM_MARK)
		mark_slots(st);
	if (r->phase == RECLAIM_VISIT)
		visit_tables(st);
	/* The end changes the superblock, which a step may be writing. */
	if (r->phase == RECLAIM_FREE && !st->step.next && slots_free_unnamed(st, &r->word))
		end_pass(st);
}
