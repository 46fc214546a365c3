/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/store/background.h"

#include "engine/store/table/pages.h"

#define ACTIVE_NS     NS_S	   /* after a client's last operation */
#define PAUSE_MAX_NS  (30 * NS_S)  /* a disk that hung for an hour is not charged six */
#define START_NS      (2 * NS_S)   /* after a crash, before the check of the tables */
#define STEP_PAGES    16u	   /* table pages in a step while clients are active */
#define SAVE_FIRST_NS NS_S	   /* short, so that even a node that keeps crashing advances */
#define SAVE_MAX_NS   (300 * NS_S) /* of the scrub's work that a crash can undo */

static bool is_scrubbing(const struct background *b)
{
	return scrub_busy(&b->scrub);
}

static void step_scrub(struct background *b, uint64_t now_ns)
{
	if (now_ns < scrub_deadline(&b->scrub))
		return;
	b->st->scrubbed = scrub_position(&b->scrub); /* before the next read is counted as done */
	b->unsaved = true;
	scrub_tick(&b->scrub, now_ns);
	if (!scrub_busy(&b->scrub))
		b->st->scrubbed = scrub_position(&b->scrub);
}

static bool is_defragmenting(const struct background *b)
{
	return b->defrag.busy;
}

static void step_defrag(struct background *b, uint64_t now_ns)
{
	defrag_tick(&b->defrag, now_ns);
}

static bool is_discarding(const struct background *b)
{
	return discard_is_busy(b->st);
}

static void step_discard(struct background *b, uint64_t now_ns)
{
	discard_start(b->st);
}

static bool is_expiring(const struct background *b)
{
	const struct history *h = &b->st->history;

	return st_paces_freeing(b->st) && (h->walk.busy || h->reclaim.busy);
}

static void step_expiry(struct background *b, uint64_t now_ns)
{
	struct history *h = &b->st->history;

	history_walk_kick(b->st);
	reclaim_kick(b->st);
	if (now_ns >= b->idle_ns)
		return;
	h->walk.budget = min_u64(h->walk.budget, STEP_PAGES);
	h->reclaim.budget = min_u64(h->reclaim.budget, STEP_PAGES);
}

static bool is_deleting(const struct background *b)
{
	const struct store *st = b->st;
	const struct tables *t = st->tables;

	if (!extents_are_dropped(st) || !st_paces_freeing(st))
		return false;
	for (uint32_t page = 0; t->dropped && page < FMT_EXT_PAGES; page++) {
		const struct frame *f = cache_find(st, t->dropped - 1, page);

		if (f && f->reading)
			return true;
	}
	return st->history.sweeping;
}

static void step_deletion(struct background *b, uint64_t now_ns)
{
	extents_sweep(b->st, STEP_PAGES);
}

static const struct job {
	void (*step)(struct background *b, uint64_t now_ns); /* if there is work */
	bool (*is_busy)(const struct background *b);	     /* the step waits for the disk */
} jobs[] = {
	{step_scrub, is_scrubbing}, {step_defrag, is_defragmenting}, {step_discard, is_discarding},
	{step_expiry, is_expiring}, {step_deletion, is_deleting},
};
#define JOBS (sizeof(jobs) / sizeof(jobs[0]))

int background_init(struct background *b, struct store *st, const struct scrub_config *scrub,
		    uint64_t defrag_rate)
{
	const struct fmt_progress *saved = &st->super->progress;

	XBD_ASSERT(st->phase == PHASE_OPEN && !st->read_only && !st->paced);
	*b = (struct background){.st = st, .submitted = st->submitted};
	if (scrub_init(&b->scrub, st, scrub) || defrag_init(&b->defrag, st, defrag_rate))
		return -ENOMEM;
	scrub_resume(&b->scrub, &saved->scrub);
	st->scrubbed = scrub_position(&b->scrub);
	st->scatter.credit += min_u64(saved->move_credit, st->slots.count);
	discard_resume(st, saved->discard_first, saved->discard_end);
	st->paced = true;
	return 0;
}

void background_free(struct background *b)
{
	scrub_free(&b->scrub);
	defrag_free(&b->defrag);
}

static uint64_t find_work_ns(const struct background *b)
{
	return min_u64(scrub_deadline(&b->scrub), defrag_deadline(&b->defrag));
}

/* A step that needs no disk is free, and the next job gets its turn at once. */
static void start_step(struct background *b, uint64_t now_ns)
{
	const struct store *st = b->st;

	if (now_ns < find_work_ns(b) && !discard_is_pending(st) && !history_is_walking(st) &&
	    !reclaim_is_pending(st) && !extents_are_dropped(st))
		return;
	b->began_ns = now_ns;
	for (uint32_t i = 0; i < JOBS && !b->stepping; i++) {
		b->job = (b->job + 1) % JOBS;
		jobs[b->job].step(b, now_ns);
		b->stepping = jobs[b->job].is_busy(b);
	}
}

static void charge_step(struct background *b, uint64_t now_ns)
{
	b->stepping = false;
	if (b->idle_ns > b->began_ns)
		b->resume_ns =
			now_ns + min_u64((now_ns - b->began_ns) * BACKGROUND_PAUSE, PAUSE_MAX_NS);
}

uint64_t background_charge_listing(struct background *b, uint64_t now_ns, uint64_t took_ns)
{
	/* Listings that overlap mostly wait for the same table page. */
	took_ns = min_u64(took_ns, now_ns - b->listed_ns);
	b->listed_ns = now_ns;
	return scrub_charge_listing(&b->scrub, now_ns,
				    min_u64(took_ns * BACKGROUND_PAUSE, PAUSE_MAX_NS));
}

/* Each checkpoint and a clean shutdown save the progress too, but an idle store has neither. */
static void save_progress(struct background *b, uint64_t now_ns)
{
	b->unsaved = false;
	b->st->progress_wanted = !b->st->thin.full;
	b->save_every_ns = backoff_next(b->save_every_ns, SAVE_FIRST_NS, SAVE_MAX_NS);
	b->save_ns = now_ns + b->save_every_ns;
}

void background_tick(struct background *b, uint64_t now_ns)
{
	struct store *st = b->st;

	XBD_ASSERT(st->phase == PHASE_OPEN && st->paced);
	if (st->failed)
		return;
	if (st->unverified && !b->resume_ns) /* owners reopen their volumes first */
		b->resume_ns = now_ns + START_NS;
	if (st->submitted != b->submitted || st->changes.first)
		b->idle_ns = now_ns + ACTIVE_NS;
	if (b->stepping && !jobs[b->job].is_busy(b))
		charge_step(b, now_ns);
	if (!b->stepping && now_ns >= b->resume_ns)
		start_step(b, now_ns);
	if (b->unsaved && now_ns >= b->save_ns)
		save_progress(b, now_ns);
	b->submitted = st->submitted;
}

uint64_t background_deadline(const struct background *b, uint64_t now_ns)
{
	uint64_t save_ns = b->unsaved ? b->save_ns : UINT64_MAX;

	if (b->st->failed)
		return UINT64_MAX;
	if (b->stepping)
		return jobs[b->job].is_busy(b) ? UINT64_MAX : now_ns;
	return min_u64(save_ns, b->resume_ns > now_ns ? b->resume_ns : find_work_ns(b));
}
