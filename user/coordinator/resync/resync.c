/* SPDX-License-Identifier: BSD-2-Clause */
#include "coordinator/resync/resync.h"

#include "coordinator/resync/pace.h"
#include "coordinator/resync/region.h"
#include "coordinator/resync/scan.h"
#include "coordinator/state/damaged.h"
#include "coordinator/state/dirty.h"
#include "coordinator/state/effects.h"
#include "coordinator/state/link.h"
#include "coordinator/state/slots.h"

#define STEP_MAX_NS  (8000 * NS_MS) /* while the volume serves: then the region begins anew */
#define LEAVE_OUT_NS (700 * NS_MS)  /* while it opens: then another replica is tried */
#define PAUSE_NS     (20 * NS_MS)   /* after a region that could not be finished */

_Static_assert(LEAVE_OUT_NS + CTL_FIRST_NS + RTO_MAX_NS < STUCK_NS,
	       "a silent replica is left out before the opening starts over");

/* The job's regions are equal now, unless something got in between. */
static void end_job(struct co_shard *sh, struct co_job *j)
{
	struct co_resync *rs = &sh->resync;
	bool marked = co_repairs_end(sh, (unsigned)(j - rs->jobs));

	XBD_ASSERT(j->used && rs->njobs > 0);
	j->used = false;
	rs->njobs--;
	co_pace_end(sh->co, j);
	if (j->again || marked) {
		co_repairs_look_at(sh, sh->co->now + PAUSE_NS);
		return;
	}
	FOR_SLOTS (sh, i) {
		struct co_dirty *d = &sh->replica[i].dirty;

		if (!(j->fix >> i & 1) || !co_dirty_has(d, j->region))
			continue;
		co_dirty_unmark(d, j->region);
		if (!d->count && co_is_synced(&sh->replica[i]) && sh->phase == CO_SERVING)
			co_report(sh, CO_EVENT_RESYNCED, i, co_dirty_take_repairs(d));
	}
	rs->progress_at = sh->co->now;
	co_repairs_look_at(sh, sh->co->now);
}

static bool is_worked_on(const struct co_shard *sh, uint32_t region)
{
	const struct co_resync *rs = &sh->resync;

	for (unsigned k = 0; k < JOBS_MAX && rs->njobs; k++)
		if (rs->jobs[k].used && rs->jobs[k].region == region)
			return true;
	return false;
}

/*
 * Which replicas are repaired first. Clients wait while a volume opens: then the voters, and
 * learners only when no voter is left that is not synced, for they may be needed.
 */
static uint8_t first_in_line(const struct co_shard *sh)
{
	uint8_t able = co_slots_usable(sh) & (uint8_t)~co_pace_held(sh),
		voters = co_slots_voting(sh) & able;

	return co_is_resolving(sh) && (voters & ~co_slots_synced(sh)) ? voters : able;
}

static bool begin_job(struct co_shard *sh, uint32_t region, uint8_t damaged)
{
	uint8_t able = co_slots_usable(sh), first = first_in_line(sh), fix = damaged & able;
	struct co_resync *rs = &sh->resync;
	struct co_job *j = NULL;

	for (unsigned k = 0; k < JOBS_MAX && !j; k++)
		if (!rs->jobs[k].used)
			j = &rs->jobs[k];
	FOR_SLOTS (sh, i)
		if ((first >> i & 1) && co_dirty_has(&sh->replica[i].dirty, region))
			fix |= bit8(i);
	if (!j || !fix || is_worked_on(sh, region))
		return false;
	*j = (struct co_job){.used = true, .region = region, .fix = fix};
	j->buf = rs->buffers + (size_t)(j - rs->jobs) * XBD_BLOCK_SIZE;
	j->ask = co_is_resolving(sh) ? co_slots_voting(sh) | able : able;
	rs->njobs++;
	co_pace_begin(sh, j);
	co_repairs_begin(sh, (unsigned)(j - rs->jobs), region);
	co_region_begin(sh, j);
	return true;
}

static bool can_work_on(const struct co_shard *sh, uint8_t slot)
{
	uint8_t voters;

	if (!sh->replica[slot].dirty.count || !(first_in_line(sh) >> slot & 1))
		return false;
	if (!co_is_resolving(sh))
		return true;
	/* what the voters hold is known only when all of them have answered */
	voters = co_slots_voting(sh);
	FOR_SLOTS (sh, i)
		if ((voters >> i & 1) && !co_scan_is_done(sh, i))
			return false;
	return true;
}

static void begin_jobs(struct co_shard *sh)
{
	struct co_resync *rs = &sh->resync;
	uint32_t cursor = 0, block;
	uint8_t slot = 0;

	if (sh->phase != CO_RESOLVING && sh->phase != CO_ACCEPTING && sh->phase != CO_SERVING)
		return;
	if (sh->phase == CO_SERVING)
		while (rs->njobs < JOBS_MAX &&
		       (block = co_damaged_next(sh, &slot, &cursor)) != UINT32_MAX)
			begin_job(sh, block / XBD_REGION_BLOCKS, bit8(slot));
	FOR_SLOTS (sh, i)
		for (unsigned k = 0; k < JOBS_MAX && rs->njobs < JOBS_MAX && can_work_on(sh, i);
		     k++) {
			uint32_t region = co_dirty_next(&sh->replica[i].dirty, sh->nregions);

			if (region != UINT32_MAX)
				begin_job(sh, region, 0);
		}
}

void co_resync_end_epoch(struct co_shard *sh)
{
	struct co_resync *rs = &sh->resync;

	for (unsigned k = 0; k < JOBS_MAX && rs->njobs; k++) {
		if (rs->jobs[k].used)
			(void)co_repairs_end(sh, k);
		rs->jobs[k].used = false;
	}
	rs->njobs = 0;
}

bool co_resync_works_on(const struct co_shard *sh, uint8_t slot)
{
	const struct co_resync *rs = &sh->resync;

	for (unsigned k = 0; k < JOBS_MAX && rs->njobs; k++)
		if (rs->jobs[k].used && (rs->jobs[k].fix >> slot & 1))
			return true;
	return false;
}

bool co_resync_is_stuck(const struct co_shard *sh)
{
	const struct co_resync *rs = &sh->resync;

	for (unsigned k = 0; k < JOBS_MAX && rs->njobs; k++)
		if (rs->jobs[k].used && rs->jobs[k].step == JOB_STUCK)
			return true;
	return false;
}

/* Are there enough members for the next record besides this one? */
static bool can_spare(const struct co_shard *sh, uint8_t slot)
{
	const struct xbd_record *from = &sh->recovery.from;
	uint8_t left = co_slots_usable(sh) & (uint8_t)~bit8(slot);
	unsigned n = 0;

	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		n += (left >> i & 1) && co_is_member(sh, from->member, &from->witness, i);
	return n >= (rec_in_sync(from) ? rec_min_copies(from) : from->n / 2u + 1);
}

static void go_on_without_target(struct co_shard *sh, struct co_job *j, uint8_t status)
{
	co_link_fail(sh, j->target, status);
	if (co_region_skip_target(sh, j))
		end_job(sh, j);
}

/*
 * One replica that promises, but takes or sends no data, must not keep the others from opening: its
 * disk hangs, or large packets get lost on the way. It is left out for a while, and repaired later.
 * True = the job went on.
 */
static bool leave_out_silent(struct co_shard *sh, struct co_job *j)
{
	bool failed = j->step == JOB_REPAIR && sh->replica[j->target].link.failed_at;

	if (j->step == JOB_LIST || (sh->co->now - j->step_at < LEAVE_OUT_NS && !failed))
		return false;
	if (j->step == JOB_READ) {
		if (j->silent >> j->source & 1) /* chosen all the same: there is no better one */
			return false;
		if (co_region_skip_source(sh, j))
			end_job(sh, j);
		return true;
	}
	if (!failed && !can_spare(sh, j->target))
		return false;
	if (!failed)
		co_report(sh, CO_EVENT_REPLICA_DOWN, j->target, 0);
	go_on_without_target(sh, j, XBD_S_IO);
	return true;
}

static void check_timer(struct co_shard *sh, struct co_job *j)
{
	uint8_t lost = j->ask & (uint8_t)~co_slots_usable(sh);

	if (j->step == JOB_STUCK) {
		co_region_ask_anew(sh, j);
		return;
	}
	if (sh->phase == CO_SERVING && (lost || sh->co->now - j->step_at >= STEP_MAX_NS)) {
		j->again = true;
		end_job(sh, j);
		return;
	}
	if (sh->phase == CO_SERVING || !leave_out_silent(sh, j))
		co_region_ask(sh, j);
}

void co_resync_tick(struct co_shard *sh)
{
	struct co_resync *rs = &sh->resync;

	for (unsigned k = 0; k < JOBS_MAX && rs->njobs; k++)
		if (rs->jobs[k].used && sh->co->now >= rs->jobs[k].at)
			check_timer(sh, &rs->jobs[k]);
	if (sh->co->now >= sh->repairs.look_at && rs->njobs < JOBS_MAX) {
		co_repairs_look_at(sh, sh->co->now + PAUSE_NS);
		begin_jobs(sh);
		if (co_pace_held(sh) && sh->co->pace.next_at < sh->repairs.look_at)
			co_repairs_look_at(sh, sh->co->pace.next_at);
	}
}

static bool has_work_left(const struct co_shard *sh)
{
	uint32_t cursor = 0;
	uint8_t slot;

	if (sh->phase == CO_SERVING && co_damaged_next(sh, &slot, &cursor) != UINT32_MAX)
		return true;
	FOR_SLOTS (sh, i)
		if (sh->replica[i].dirty.count && (co_slots_usable(sh) >> i & 1))
			return true;
	return false;
}

uint64_t co_resync_deadline(const struct co_shard *sh)
{
	const struct co_resync *rs = &sh->resync;
	uint64_t at = UINT64_MAX;

	if (sh->phase == CO_OPENING || sh->phase == CO_DEAD)
		return at;
	for (unsigned k = 0; k < JOBS_MAX && rs->njobs; k++)
		if (rs->jobs[k].used)
			at = min_u64(at, rs->jobs[k].at);
	if (rs->njobs < JOBS_MAX && has_work_left(sh))
		at = min_u64(at, sh->repairs.look_at);
	return at;
}

/* The job that waits for this answer of the slot; NULL = none. */
static struct co_job *find_job(struct co_shard *sh, enum co_job_step step, uint8_t slot,
			       uint64_t request_number)
{
	struct co_resync *rs = &sh->resync;

	for (unsigned k = 0; k < JOBS_MAX && rs->njobs; k++) {
		struct co_job *j = &rs->jobs[k];

		if (j->used && j->step == step && (co_region_awaited_slots(j) >> slot & 1) &&
		    j->request_number[slot] == request_number)
			return j;
	}
	return NULL;
}

bool co_resync_receive_list(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct co_job *j = find_job(sh, JOB_LIST, slot, m->h.ver);

	if (j && co_region_take_list(sh, j, slot, m))
		end_job(sh, j);
	return j;
}

bool co_resync_receive_data(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct co_job *j = find_job(sh, JOB_READ, slot, m->h.ver);

	if (j && co_region_take_data(sh, j, m))
		end_job(sh, j);
	return j;
}

void co_resync_receive_repaired(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct co_job *j = find_job(sh, JOB_REPAIR, slot, m->h.ver);

	if (!j)
		return;
	if (XBD_STATUS(m->h.stamp) == XBD_S_NOSPACE && co_is_resolving(sh) && can_spare(sh, slot))
		go_on_without_target(sh, j, XBD_S_NOSPACE);
	else if (co_region_take_repaired(sh, j, m))
		end_job(sh, j);
}
