/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/resync/resync.h"

#include "engine/coordinator/resync/check.h"
#include "engine/coordinator/resync/pace.h"
#include "engine/coordinator/resync/route.h"
#include "engine/coordinator/resync/region.h"
#include "engine/coordinator/resync/run.h"
#include "engine/coordinator/resync/scan.h"
#include "engine/coordinator/state/awake.h"
#include "engine/coordinator/state/cuts.h"
#include "engine/coordinator/state/damaged.h"
#include "engine/coordinator/state/dirty.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/link.h"
#include "engine/coordinator/state/slots.h"

#define STEP_MAX_NS    (8000 * NS_MS) /* while the volume serves: then the region begins anew */
#define LEAVE_OUT_NS   (700 * NS_MS)  /* while it opens: then another replica is tried */
#define PAUSE_NS       (20 * NS_MS)   /* after a region that could not be finished */
#define STUCK_RETRY_NS (500 * NS_MS)
#define WAITING_NS     (100 * NS_MS) /* a job that waits for room checks its replicas that often */

#define FOR_JOBS(sh, j) LIST_FOR_EACH_SAFE (struct co_job, j, &(sh)->resync.jobs, link)

_Static_assert(LEAVE_OUT_NS + CTL_FIRST_NS + RTO_MAX_NS < STUCK_NS,
	       "a silent replica is left out before the opening starts over");

/* True = the region was marked while the job ran. */
static bool free_job(struct co_shard *sh, struct co_job *j)
{
	struct co_resync *rs = &sh->resync;

	XBD_ASSERT(!j->nruns && rs->njobs > 0);
	if (j->checks)
		co_check_end(sh->co, j);
	list_remove(&j->link);
	list_prepend(&rs->free_jobs, &j->link);
	if (!--rs->njobs)
		rs->silent = 0;
	return co_repairs_end(&j->watch);
}

/* The job's regions are equal now, unless something got in between. */
static void end_job(struct co_shard *sh, struct co_job *j)
{
	struct co_resync *rs = &sh->resync;
	uint8_t done = j->fix | j->former;
	bool marked = free_job(sh, j);

	co_pace_end(sh->co, j);
	if (j->again || marked) {
		co_repairs_look_at(sh, sh->co->now + PAUSE_NS);
		return;
	}
	FOR_SLOTS (sh, i) {
		struct co_dirty *d = &sh->replica[i].dirty;

		if (!(done >> i & 1) || !co_dirty_has(d, j->region))
			continue;
		if (d->has_differed && co_has_history(sh)) /* the repair may have unsealed cuts */
			co_cuts_relist(sh, i, 0);
		co_dirty_unmark(d, j->region);
		if (!d->count && co_is_synced(&sh->replica[i]) && sh->phase == CO_SERVING)
			co_report(sh, CO_EVENT_RESYNCED, i, co_dirty_take_repairs(d));
	}
	rs->progress_at = sh->co->now;
	co_repairs_look_at(sh, sh->co->now);
}

static void set_timer(struct co_shard *sh, struct co_job *j, uint64_t ns)
{
	j->at = sh->co->now + ns;
	sh->resync.timers_at = min_u64(sh->resync.timers_at, j->at);
}

static void wait_for_room(struct co_shard *sh, const struct co_job *j)
{
	struct co_runs *all = &sh->co->runs;
	struct list_node *place = &sh->resync.waiting;

	if (j->urgent || co_is_resolving(sh)) {
		if (list_is_linked(place))
			list_remove(place);
		list_prepend(&all->waiting, place);
	} else if (!list_is_linked(place)) {
		list_append(&all->waiting, place);
	}
	sh->resync.blocked = 0;
	all->start_at = sh->co->now;
}

/* Called after every change of a job's blocks or runs. It may end the job. */
static void continue_job(struct co_shard *sh, struct co_job *j)
{
	if (j->step != JOB_REPAIR || (j->nruns && !j->ready))
		return;
	if (j->ready) {
		wait_for_room(sh, j);
	} else if (j->missing) {
		j->step = JOB_STUCK;
		set_timer(sh, j, STUCK_RETRY_NS);
		co_wake(sh);
	} else {
		end_job(sh, j);
	}
}

static bool is_worked_on(const struct co_shard *sh, uint32_t region)
{
	FOR_JOBS (sh, j)
		if (j->region == region)
			return true;
	return false;
}

static struct co_job *add_job(struct co_shard *sh, uint32_t region, bool urgent)
{
	struct co_resync *rs = &sh->resync;
	struct co_job *j = LIST_FIRST(struct co_job, &rs->free_jobs, link);

	if (j)
		list_remove(&j->link);
	else
		j = &rs->pool[rs->touched++];
	*j = (struct co_job){.urgent = urgent, .region = region};
	(urgent ? list_prepend : list_append)(&rs->jobs, &j->link);
	rs->njobs++;
	co_repairs_begin(sh, &j->watch, region);
	return j;
}

bool co_resync_begin_check(struct co_shard *sh, uint32_t region, uint8_t slots)
{
	if (sh->resync.njobs == sh->resync.size || is_worked_on(sh, region))
		return false;
	co_region_begin_check(sh, add_job(sh, region, false), slots);
	co_wake(sh);
	return true;
}

static bool begin_job(struct co_shard *sh, uint32_t region, uint8_t damaged)
{
	uint8_t able = co_slots_usable(sh), first = co_pace_first_in_line(sh), fix = damaged & able;
	struct co_job *j;

	FOR_SLOTS (sh, i)
		if ((first >> i & 1) && co_dirty_has(&sh->replica[i].dirty, region))
			fix |= bit8(i);
	if (!fix || is_worked_on(sh, region))
		return false;
	j = add_job(sh, region, damaged);
	j->fix = fix & able;
	j->former = fix & (uint8_t)~able;
	j->ask = able | (co_is_resolving(sh) ? co_slots_voting(sh) : j->former);
	if ((sh->lost.regions || j->former) && !co_is_resolving(sh)) /* a good copy may be back */
		j->damaged = able & co_slots_synced(sh);
	co_pace_begin(sh, j);
	co_region_begin(sh, j);
	return true;
}

static bool can_work_on(const struct co_shard *sh, uint8_t slot)
{
	uint8_t voters;

	if (!sh->replica[slot].dirty.count || !(co_pace_first_in_line(sh) >> slot & 1))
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

/* Enough to fill the window again within the time that the slowest LIST takes. */
static uint32_t count_regions_ahead(const struct co_shard *sh, uint8_t target)
{
	uint64_t window = co_route_window_bytes(sh, target), rtt_ns = 0;

	FOR_SLOTS (sh, i)
		rtt_ns = max_u64(rtt_ns, sh->replica[i].link.rtt.srtt_ns);
	return JOBS_MIN + (uint32_t)(min_u64(rtt_ns / NS_MS, 48) +
				     window / XBD_BLOCK_SIZE / XBD_REGION_BLOCKS);
}

static void begin_jobs(struct co_shard *sh)
{
	struct co_resync *rs = &sh->resync;
	uint32_t cursor = 0, block, ahead = 0, urgent = 0;
	uint8_t slot = 0;

	if (sh->phase != CO_RESOLVING && sh->phase != CO_ACCEPTING && sh->phase != CO_SERVING)
		return;
	FOR_JOBS (sh, j) {
		ahead += j->step != JOB_REPAIR || j->ready;
		urgent += j->urgent;
	}
	if (sh->phase == CO_SERVING)
		while (rs->njobs < rs->size && urgent < JOBS_MIN &&
		       (block = co_damaged_next(sh, &slot, &cursor)) != UINT32_MAX)
			urgent += begin_job(sh, block / XBD_REGION_BLOCKS, bit8(slot));
	FOR_SLOTS (sh, i) {
		uint32_t most = sh->replica[i].dirty.count ? count_regions_ahead(sh, i) : 0;

		for (uint32_t k = 0;
		     k < most && ahead < most && rs->njobs < rs->size && can_work_on(sh, i); k++) {
			uint32_t region = co_dirty_next(&sh->replica[i].dirty, sh->nregions);

			if (region != UINT32_MAX)
				ahead += begin_job(sh, region, 0);
		}
	}
}

void co_resync_end_epoch(struct co_shard *sh)
{
	struct co_resync *rs = &sh->resync;

	LIST_FOR_EACH_SAFE (struct co_repair_run, run, &rs->runs, link)
		co_run_end(sh, run);
	FOR_JOBS (sh, j)
		(void)free_job(sh, j);
	if (list_is_linked(&rs->waiting))
		list_remove(&rs->waiting);
}

bool co_resync_works_on(const struct co_shard *sh, uint8_t slot)
{
	FOR_JOBS (sh, j)
		if ((j->fix | j->damaged) >> slot & 1)
			return true;
	return false;
}

bool co_resync_is_stuck(const struct co_shard *sh)
{
	FOR_JOBS (sh, j)
		if (j->step == JOB_STUCK)
			return true;
	return false;
}

/* Are there enough members for the next record besides this one? */
static bool can_spare(const struct co_shard *sh, uint8_t slot)
{
	return co_has_enough_members(sh, &sh->recovery.from,
				     co_slots_usable(sh) & (uint8_t)~bit8(slot));
}

static void go_on_without_target(struct co_shard *sh, uint8_t slot, uint8_t status)
{
	co_link_fail(sh, slot, status);
	FOR_JOBS (sh, j) {
		co_region_skip_targets(sh, j, bit8(slot));
		continue_job(sh, j);
	}
}

/* The region stays marked, and a later job takes it. */
static void abandon_job(struct co_shard *sh, struct co_job *j)
{
	co_region_skip_targets(sh, j, j->fix | j->damaged);
	j->again = true;
	end_job(sh, j);
}

/*
 * One replica that promises, but takes or sends no data, must not keep the others from opening: its
 * disk hangs, or large packets get lost on the way. It is left out for a while, and repaired later.
 * True = runs may have ended.
 */
static bool leave_out_silent(struct co_shard *sh, struct co_repair_run *run)
{
	bool failed = co_is_resolving(sh) && sh->replica[run->target].link.failed_at;
	bool overdue = !run->direct && sh->co->now - run->progress_at >= LEAVE_OUT_NS;
	struct co_job *j = run->job;

	if (!failed &&
	    (co_route_seems_cut(sh, run) || (overdue && co_run_unread(run) && !run->last_source))) {
		co_region_skip_source(sh, run);
		continue_job(sh, j);
		return true;
	}
	if (!failed && (!overdue || co_run_unread(run)))
		return false;
	if (!failed && (!co_is_resolving(sh) || !can_spare(sh, run->target)))
		return false;
	if (!failed)
		co_report(sh, CO_EVENT_REPLICA_DOWN, run->target, 0);
	go_on_without_target(sh, run->target, XBD_S_IO);
	return true;
}

static bool is_hopeless(const struct co_shard *sh, const struct co_job *j, uint64_t progress_at)
{
	return sh->phase == CO_SERVING &&
	       ((j->ask & ~co_slots_comparable(sh)) || sh->co->now - progress_at >= STEP_MAX_NS);
}

/* False = runs have ended, not only this one. */
static bool check_run(struct co_shard *sh, struct co_repair_run *run)
{
	if (is_hopeless(sh, run->job, run->progress_at)) {
		abandon_job(sh, run->job);
		return false;
	}
	if (leave_out_silent(sh, run))
		return false;
	co_run_time_out(sh, run);
	return true;
}

static void check_job(struct co_shard *sh, struct co_job *j)
{
	if (j->step == JOB_STUCK)
		co_region_ask_anew(sh, j);
	else if (is_hopeless(sh, j, j->step == JOB_LIST ? j->step_at : sh->co->now))
		abandon_job(sh, j);
	else if (j->step == JOB_LIST)
		co_region_ask(sh, j);
	else
		set_timer(sh, j, WAITING_NS);
}

static void check_timers(struct co_shard *sh)
{
	struct co_resync *rs = &sh->resync;
	struct co_repair_run *run = LIST_FIRST(struct co_repair_run, &rs->runs, link);

	while (run)
		run = sh->co->now < run->at || check_run(sh, run)
			      ? LIST_NEXT(struct co_repair_run, run, &rs->runs, link)
			      : LIST_FIRST(struct co_repair_run, &rs->runs, link);
	FOR_JOBS (sh, j)
		if (sh->co->now >= j->at)
			check_job(sh, j);
	rs->timers_at = UINT64_MAX;
	FOR_JOBS (sh, j)
		rs->timers_at = min_u64(rs->timers_at, j->at);
	LIST_FOR_EACH (struct co_repair_run, each, &rs->runs, link)
		rs->timers_at = min_u64(rs->timers_at, each->at);
}

void co_resync_tick(struct co_shard *sh)
{
	struct co_resync *rs = &sh->resync;

	if (rs->njobs && sh->co->now >= rs->timers_at)
		check_timers(sh);
	if (sh->co->now >= sh->repairs.look_at && rs->njobs < rs->size) {
		co_repairs_look_at(sh, sh->co->now + PAUSE_NS);
		begin_jobs(sh);
		if (co_pace_held(sh) && sh->co->pace.next_at < sh->repairs.look_at)
			co_repairs_look_at(sh, sh->co->pace.next_at);
	}
}

static bool is_still_blocked(struct co_shard *sh)
{
	FOR_BITS (i, sh->resync.blocked)
		if (co_route_room(sh, i, co_is_resolving(sh)))
			return false;
	return sh->resync.blocked;
}

static void start_runs(struct co_shard *sh)
{
	struct co_runs *all = &sh->co->runs;
	struct co_resync *rs = &sh->resync;
	uint32_t before = all->used;
	uint8_t blocked = 0;

	FOR_JOBS (sh, j) {
		if (!j->ready)
			continue;
		blocked |= co_region_start_runs(sh, j);
		if (j->ready)
			continue;
		if (j->nruns) /* another region can be compared ahead */
			co_repairs_look_at(sh, sh->co->now);
		continue_job(sh, j);
	}
	rs->blocked = blocked;
	if (blocked && (all->used == before || co_is_resolving(sh)))
		return;
	list_remove(&rs->waiting);
	if (blocked) /* shards take turns */
		list_append(&all->waiting, &rs->waiting);
}

void co_resync_start_runs(struct co *co)
{
	struct co_runs *all = &co->runs;

	if (co->now < all->start_at)
		return;
	all->start_at = UINT64_MAX;
	LIST_FOR_EACH_SAFE (struct co_shard, sh, &all->waiting, resync.waiting)
		if (!is_still_blocked(sh))
			start_runs(sh);
}

static bool has_work_left(const struct co_shard *sh)
{
	uint32_t cursor = 0;
	uint8_t slot;

	if (sh->co->ndamaged && sh->phase == CO_SERVING &&
	    co_damaged_next(sh, &slot, &cursor) != UINT32_MAX)
		return true;
	FOR_SLOTS_UNROLLED (sh, i)
		if (sh->replica[i].dirty.count && (co_slots_comparable(sh) >> i & 1))
			return true;
	return false;
}

uint64_t co_resync_deadline(const struct co_shard *sh)
{
	const struct co_resync *rs = &sh->resync;
	uint64_t at = UINT64_MAX;

	if (sh->phase == CO_OPENING || sh->phase == CO_DEAD)
		return at;
	if (rs->njobs)
		at = rs->timers_at;
	if (rs->njobs < rs->size && has_work_left(sh))
		at = min_u64(at, sh->repairs.look_at);
	return at;
}

bool co_resync_receive_list(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	FOR_JOBS (sh, j) {
		if (j->step != JOB_LIST || j->request_number[slot] != m->h.ver ||
		    (j->have >> slot & 1))
			continue;
		co_region_take_list(sh, j, slot, m);
		continue_job(sh, j);
		return true;
	}
	return false;
}

bool co_resync_receive_data(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct co_repair_run *run = sh->resync.nreading ? co_run_find(sh, m->h.ver) : NULL;
	struct co_job *j;

	if (!run || run->source != slot || run->direct)
		return false;
	j = run->job;
	co_region_take_data(sh, run, m);
	continue_job(sh, j);
	return true;
}

void co_resync_receive_unsent(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct co_repair_run *run = co_run_find(sh, m->h.ver);
	struct co_job *j;

	if (!run || run->source != slot)
		return;
	j = run->job;
	co_region_take_unsent(sh, run, m);
	continue_job(sh, j);
}

void co_resync_receive_repaired(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct co_repair_run *run = co_run_find(sh, m->h.ver);
	struct co_job *j;

	if (!run || run->target != slot)
		return;
	if (XBD_STATUS(m->h.stamp) == XBD_S_NOSPACE && co_is_resolving(sh) && can_spare(sh, slot)) {
		go_on_without_target(sh, slot, XBD_S_NOSPACE);
		return;
	}
	j = run->job;
	co_region_take_repaired(sh, run, m);
	continue_job(sh, j);
}
