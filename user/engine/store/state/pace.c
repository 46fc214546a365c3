/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/store/state/pace.h"

#include "engine/store/internal.h"

#define STEPS 3u /* for each page: it is in memory, its first copy is written, its second one */

void pace_start(struct store *st, uint64_t pages, uint64_t changes)
{
	const struct journal *j = &st->journal;

	st->checkpoint.pace = (struct pace){
		.steps = STEPS * pages,
		.first_block = j->next_lsn + j->blocks,
		.first_change = changes,
	};
}

void pace_step(struct store *st, uint64_t pages)
{
	st->checkpoint.pace.done += pages;
}

void pace_end(struct store *st)
{
	st->checkpoint.pace.done = st->checkpoint.pace.steps;
}

uint64_t pace_count_pages_left(const struct store *st)
{
	const struct pace *p = &st->checkpoint.pace;

	return (p->steps - min_u64(p->done, p->steps)) / STEPS;
}

/* The part of `all` that may be in use by now. Some is there from the start, for a short burst, and
 * some is kept for the time in which the superblock is written. */
static uint64_t find_share(const struct pace *p, uint64_t all)
{
	uint64_t kept = all / 16;

	if (p->done >= p->steps)
		return all;
	return kept + 1 + (all - 2 * kept) * p->done / p->steps;
}

bool pace_allows_block(const struct store *st, uint64_t lsn)
{
	const struct checkpoint *c = &st->checkpoint;
	uint64_t used = c->pace.first_block - c->lsn;

	if (!c->running || used >= st->journal.ring)
		return true;
	return lsn - c->pace.first_block < find_share(&c->pace, st->journal.ring - used);
}

/* The old deltas go while new ones come, so half of the space is enough for these. */
bool pace_allows_changes(const struct store *st, uint64_t changes, uint64_t max)
{
	const struct checkpoint *c = &st->checkpoint;

	return !c->running || changes - c->pace.first_change <= find_share(&c->pace, max / 2);
}
