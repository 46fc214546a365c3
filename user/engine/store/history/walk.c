/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A walk looks at the history of a shard's table pages, and has the next checkpoint compact the
 * chains that hold versions which no cut sees. One walk serves all drops before it. If recovery
 * cannot count the slots that history uses (recount.c), it walks through all history.
 *
 * A walk may read all tables of the shard, however little a drop frees. So while space is
 * plentiful, a shard with many cuts collects several drops for one walk, and one checkpoint serves
 * the walks of all shards.
 */
#include "engine/store/internal.h"

#define PAGES_PER_KICK 256u
#define PACED_LOOKUPS  4u	  /* at a time while the store serves */
#define GARBAGE_MAX    (1u << 18) /* slots for one checkpoint */

#define PLENTY_PART 16u /* more than this part of the slots is free */
/* Drops wait while they are less than this part of the shard's cuts, and kept less than this part
 * of its data. */
#define POSTPONED_CUTS_PART 3u
#define POSTPONED_DATA_PART 100u

static void walk_on(struct store *st);

static bool claim(struct store *st, uint64_t slot)
{
	return slots_exists(st, slot) && slots_claim(st, slot);
}

/* A chain that names a slot of somebody else is given up with all that it has claimed so far. */
static void claim_page(struct store *st, const struct lookup *l)
{
	const struct items *kept = &l->set.kept;
	bool all = true;

	for (uint64_t i = 0; i < l->chain_slots.count; i++)
		all &= claim(st, l->chain_slots.at[i]);
	for (uint32_t i = 0; i < kept->count; i++) {
		const struct fmt_kept *k = &kept->at[i].kept;

		if (!kept_has_data(k))
			continue;
		all &= claim(st, k->slot & ~SLOT_BAD);
		cuts_count(st, l->sh->cuts, k, true);
		l->sh->usage.kept++;
	}
	l->sh->usage.history += l->chain_slots.count * FMT_PAGE;
	if (all)
		return;
	lookup_lose_chain(st, l);
	st->history.leaked = true;
}

/* Will all pages of a chain of so many slots get copies that are apart? */
static bool has_room_to_spread(const struct store *st, uint64_t slots)
{
	const struct history *h = &st->history;

	return st->slots.nfree >
	       FMT_APART + slots + h->walk.garbage + history_count_owed(st) + history_count_list(h);
}

static bool may_spread(struct store *st, const struct lookup *l)
{
	if (st->phase == PHASE_OPEN && has_room_to_spread(st, l->chain_slots.count))
		return true;
	chain_note_close(st, l->chain_slots.count);
	return false;
}

void history_plan_spread(struct store *st)
{
	struct history *h = &st->history;

	if (!h->close_slots || !has_room_to_spread(st, h->close_slots))
		return;
	h->close_slots = 0;
	for (uint32_t i = 0; i < st->shards.end; i++)
		if (shard_at(st, i)->cuts)
			cuts_want_walk(st, shard_at(st, i)->cuts, 0);
	for (uint64_t i = 0; i + 1 < h->list.slots.count; i += 2)
		st->checkpoint.wanted |= !pair_is_apart(&h->list.slots.at[i]);
}

void history_review_page(struct store *st, const struct lookup *l, const struct fmt_table *live)
{
	for (uint32_t i = 0; i < l->set.kept.count; i++)
		if (l->set.kept.at[i].kept.slot & SLOT_BAD)
			cuts_set_damaged(st, l->sh->cuts, l->set.kept.at[i].kept.ver,
					 kept_next_version(&l->set, i, live));
	if (l->set.differs || l->tombstone || (l->close && may_spread(st, l))) {
		lookup_want_compaction(st, l->sh, l->block);
		st->history.walk.garbage += l->set.gone.count + l->chain_slots.count + 1;
	}
}

static void handle_page(struct store *st, struct lookup *l, const struct fmt_table *live)
{
	struct history_walk *w = &st->history.walk;

	w->busy &= ~(1u << (l - w->lookups));
	if (live && l->sh->cuts) {
		history_review_page(st, l, live);
		if (w->recovered)
			claim_page(st, l);
	}
	walk_on(st);
}

static bool has_plenty(const struct store *st)
{
	return !st->thin.full && st->slots.nfree > st->super->spare + st->shards.reserve.slots +
							   st->slots.count / PLENTY_PART;
}

static bool may_postpone(const struct store *st, const struct shard *sh)
{
	const struct cuts *c = sh->cuts;
	uint64_t data = 0;

	if (c->must_walk || c->dropped >= c->count / POSTPONED_CUTS_PART || !has_plenty(st))
		return false;
	for (uint32_t i = 0; i < FMT_SHARD_EXTS; i++)
		data += sh->page.ext[i] ? table_count_data(st, sh, i) : 0;
	return c->dropped_kept * POSTPONED_DATA_PART < data;
}

static bool must_resume(const struct store *st)
{
	return st->history.walk.postponed && !has_plenty(st);
}

static void resume_walks(struct store *st)
{
	st->history.walk.postponed = false;
	for (uint32_t i = 0; i < st->shards.end; i++) {
		struct cuts *c = shard_at(st, i)->cuts;

		if (c && c->postponed != NO_WALK)
			cuts_want_walk(st, c, c->postponed);
	}
}

static void want_checkpoint(struct store *st)
{
	st->checkpoint.wanted |= st->history.walk.garbage || st->history.walk.emptied;
}

static bool begin_shard(struct store *st)
{
	struct history_walk *w = &st->history.walk;

	if (w->delay && !w->recovered)
		return false;
	for (uint32_t n = 0; st->history.walk_wanted && n < st->shards.end; n++) {
		struct shard *sh = shard_at(st, w->turn++ % st->shards.end);
		struct cuts *c = sh->cuts;

		if (!c || c->walk_from == NO_WALK)
			continue;
		if (w->recovered && w->turn > st->shards.end) /* it would claim its slots again */
			return false;
		c->postponed = min_u64(c->postponed, c->walk_from);
		c->walk_from = NO_WALK;
		if (may_postpone(st, sh)) {
			w->postponed = true;
			continue;
		}
		c->walking = c->postponed;
		c->postponed = NO_WALK;
		c->dropped_kept = c->dropped = 0;
		c->must_walk = false;
		for (uint32_t i = 0; i < c->count; i++)
			c->at[i].damage_found = false;
		w->sh = sh;
		w->gen = sh->page.gen;
		w->page = 0;
		return true;
	}
	st->history.walk_wanted = false;
	want_checkpoint(st);
	return false;
}

static void end_shard(struct store *st, struct cuts *c)
{
	for (uint32_t i = 0; !c->walking && i < c->count; i++) {
		if (c->at[i].damaged && !c->at[i].damage_found) {
			c->at[i].damaged = false;
			c->damaged--;
		}
	}
	c->walked = min_u64(c->walked, c->walking);
	c->walking = NO_WALK;
	st->history.cuts_changed = true;
	st->history.walk.emptied |= !c->count;
	if (!has_plenty(st))
		want_checkpoint(st);
}

static bool may_go_on(const struct store *st)
{
	const struct history_walk *w = &st->history.walk;

	if (st->failed)
		return false;
	if (w->recovered)
		return count_bits(w->busy) < WALK_LOOKUPS;
	return st->phase == PHASE_OPEN && count_bits(w->busy) < PACED_LOOKUPS && w->budget &&
	       w->garbage < GARBAGE_MAX;
}

static void visit(struct store *st)
{
	struct history_walk *w = &st->history.walk;
	struct lookup *l = &w->lookups[__builtin_ctz(~w->busy)];

	w->busy |= 1u << (l - w->lookups);
	w->budget -= w->budget != 0;
	lookup_init_page(st, l, w->sh, w->page++);
	l->verify = w->recovered;
	l->done = handle_page;
	lookup_start(st, l);
}

static void walk_on(struct store *st)
{
	struct history_walk *w = &st->history.walk;
	void (*recovered)(struct store *st, int err) = w->recovered;

	while (may_go_on(st) && (w->sh || begin_shard(st))) {
		struct cuts *c = w->sh->page.gen == w->gen ? w->sh->cuts : NULL;

		if (c && lookup_find_page(st, w->sh, c->walking, &w->page)) {
			visit(st);
			continue;
		}
		if (w->busy)
			return;
		if (c)
			end_shard(st, c);
		w->sh = NULL;
	}
	st->checkpoint.wanted |= w->garbage >= GARBAGE_MAX;
	if (!recovered || w->busy)
		return;
	w->recovered = NULL;
	recovered(st, st->failed ? st->fail_error : 0);
}

void history_walk_kick(struct store *st)
{
	if (!history_is_walking(st))
		return;
	if (must_resume(st))
		resume_walks(st);
	st->history.walk.delay -= st->history.walk.delay != 0;
	st->history.walk.budget = PAGES_PER_KICK;
	walk_on(st);
}

bool history_is_walking(const struct store *st)
{
	return !st->read_only &&
	       (st->history.walk.sh || st->history.walk_wanted || must_resume(st));
}

void history_recover(struct store *st, void (*done)(struct store *st, int err))
{
	struct history *h = &st->history;
	uint64_t n = 0;

	for (uint64_t i = 0; i < h->list.slots.count; i++)
		if (claim(st, h->list.slots.at[i]))
			h->list.slots.at[n++] = h->list.slots.at[i];
	h->cuts_changed |= n != h->list.slots.count;
	h->list.slots.count = n;
	for (uint32_t i = 0; h->shards && i < st->shards.end; i++) {
		struct cuts *c = shard_at(st, i)->cuts;

		for (uint32_t k = 0; c && k < c->count; k++)
			c->at[k].kept = 0;
		if (c)
			cuts_want_walk(st, c, 0);
	}
	h->walk.turn = 0;
	h->walk.recovered = done;
	walk_on(st);
	history_run(st);
}
