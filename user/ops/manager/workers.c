/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/manager/workers.h"

#include <signal.h>

#include "control/claim.h"
#include "sys/io/clock.h"

#define FORGET_MS 3600000 /* after a job was last looked up */

static const struct {
	const char *name;
	unsigned workers; /* moves and repairs share theirs */
	unsigned backoff_min_ms, backoff_max_ms;
	unsigned interval_ms; /* after a success */
	unsigned timeout_ms;  /* 0 = none: it has a deadline for progress */
} kinds[] = {
	[JOB_MOVE] = {"move", 4, 2000, 600000},
	[JOB_REPAIR] = {"repair", 4, 2000, 600000, 2000},
	[JOB_WATCH] = {"watch", 8, 1, 1},
	[JOB_SCHEDULE] = {"schedule", 8, 20000, 20000, 0, 180000},
	[JOB_CLONES] = {"cleanup of clones", 1, 1000, 60000, 300000, 3600000},
	[JOB_REDUNDANCY] = {"redundancy of a clone", 4, 2000, 120000, 3600000},
	[JOB_SWEEP] = {"cleanup of stores", 1, 5000, 300000, 300000, 600000},
	[JOB_COMPARE] = {"comparison", 2, 10000, 3600000, 600000},
	[JOB_SPACE] = {"release of space", 4, 1000, 15000, 1000, 180000},
	[JOB_MIRROR_ENDS] = {"end of mirrors", 1, 5000, 60000, 300000},
	[JOB_MIRROR] = {"mirror", 256, 2000, 30000},	     /* they queue for their site */
	[JOB_MIRROR_SESSION] = {"mirror", 256, 2000, 10000}, /* mostly idle between rounds */
};

static bool is_step(const struct job *j)
{
	return j->kind == JOB_MOVE || j->kind == JOB_REPAIR;
}

static bool is_scheduled(const struct job *j)
{
	return j->kind == JOB_SCHEDULE || j->kind == JOB_MIRROR || j->kind == JOB_MIRROR_SESSION;
}

struct job *workers_find(struct workers *all, enum job_kind kind, const struct xbd_uuid *volume)
{
	struct job **at = &all->jobs;

	while (*at && ((*at)->kind != kind || !uuid_equal(&(*at)->volume, volume)))
		at = &(*at)->next;
	if (!*at && (*at = malloc(sizeof(**at))))
		**at = (struct job){.kind = kind, .volume = *volume};
	if (*at)
		(*at)->used_ms = clock_now_ms();
	return *at;
}

void job_set_input(struct job *j, uint64_t input)
{
	if (j->child.pid || input == j->input)
		return;
	j->input = input;
	j->due_ms = j->backoff_ms = 0;
}

bool workers_can_start(const struct workers *all, const struct job *j)
{
	unsigned running = 0;

	for (const struct job *o = all->jobs; o; o = o->next) {
		if (!o->child.pid || (is_step(j) ? !is_step(o) : o->kind != j->kind))
			continue;
		if (uuid_equal(&o->volume, &j->volume) || ++running == kinds[j->kind].workers)
			return false;
	}
	return clock_now_ms() >= j->due_ms;
}

/* A watch ends with its step. One that fails has found the step's worker hung, if there is any. */
static int end_partner(struct workers *all, const struct job *j, int result)
{
	for (const struct job *o = all->jobs; o; o = o->next) {
		if (!o->child.pid || !uuid_equal(&o->volume, &j->volume))
			continue;
		if (is_step(j) && o->kind == JOB_WATCH && !o->backoff_ms)
			process_signal(o->child.pid, SIGTERM);
		if (j->kind == JOB_WATCH && is_step(o) && result == JOB_FAILED) {
			cluster_note(all->cl, "ending worker %d, which hangs", (int)o->child.pid);
			process_signal(o->child.pid, SIGKILL);
			return JOB_DONE;
		}
	}
	return j->kind == JOB_WATCH && result != JOB_FAILED ? JOB_DONE : result;
}

static void end_job(struct workers *all, struct job *j, int result)
{
	result = end_partner(all, j, result);
	if (is_step(j))
		claim_release(all->cl, &(struct claim){CLAIM_STEP, j->volume});
	if (result == JOB_DONE || result == JOB_INTERRUPTED)
		j->backoff_ms = 0;
	if (result == JOB_DONE)
		j->done = j->input;
	else
		j->backoff_ms = (unsigned)backoff_next(j->backoff_ms, kinds[j->kind].backoff_min_ms,
						       kinds[j->kind].backoff_max_ms);
	j->due_ms = clock_now_ms() + (j->backoff_ms ?: kinds[j->kind].interval_ms);
}

void workers_start(struct workers *all, struct job *j, child_fn *fn, const void *arg, size_t size)
{
	j->started_ms = clock_now_ms();
	if (!child_start(all->cl, &j->child, fn, arg, size))
		return;
	cluster_note(all->cl, "%s", all->cl->why);
	end_job(all, j, -1);
}

bool workers_reap(struct workers *all)
{
	const int64_t now_ms = clock_now_ms();
	bool needs_plan = false;

	for (struct job **at = &all->jobs, *j; (j = *at);) {
		unsigned timeout_ms = kinds[j->kind].timeout_ms;

		if (j->child.pid && !child_is_running(&j->child)) {
			end_job(all, j, j->child.result);
			needs_plan |= is_step(j) || (j->kind == JOB_REDUNDANCY && !j->backoff_ms);
		} else if (j->child.pid && timeout_ms && now_ms - j->started_ms > timeout_ms) {
			cluster_note(all->cl, "a %s has not ended within %u s: restarting it",
				     kinds[j->kind].name, timeout_ms / 1000);
			process_signal(j->child.pid, SIGKILL);
			j->started_ms = now_ms;
		}
		if (j->child.pid || now_ms - j->used_ms < FORGET_MS) {
			at = &j->next;
		} else {
			*at = j->next;
			free(j);
		}
	}
	return needs_plan;
}

void workers_stop(struct workers *all, bool with_schedules)
{
	for (const struct job *j = all->jobs; j; j = j->next)
		if (j->child.pid && (with_schedules || !is_scheduled(j)))
			process_signal(j->child.pid, SIGTERM);
	for (struct job **at = &all->jobs, *j; (j = *at);) {
		if (!with_schedules && is_scheduled(j)) {
			at = &j->next;
			continue;
		}
		if (j->child.pid) {
			child_stop(all->cl, &j->child);
			end_job(all, j, JOB_INTERRUPTED);
		}
		*at = j->next;
		free(j);
	}
}
