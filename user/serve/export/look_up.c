/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/export/look_up.h"

#include <errno.h>
#include <string.h>

#include "base/minmax.h"
#include "base/time.h"
#include "serve/device/device.h"

#define SLOW_NS	    (250 * NS_MS)
#define POLL_MIN_NS NS_MS
#define POLL_MAX_NS (100 * NS_MS)

/* Only the loop's thread may log. */
static void keep_note(void *ctx, const char *text)
{
	struct look_up *l = ctx;
	unsigned i = 0;

	while (i < LOOK_UP_NOTES_MAX && l->notes[i])
		i++;
	if (i < LOOK_UP_NOTES_MAX)
		l->notes[i] = strdup(text);
}

static bool is_worth_waiting(const struct look_up *l)
{
	if (!l->waits) /* without a majority it could not serve either */
		return l->err == -ENOTCONN && l->plan.nnodes;
	if (strchr(l->opening.name, '@'))
		return l->err == -ENOTCONN || l->err == META_EUNREACHABLE;
	return !l->opening.is_refused && !(l->err == -XBD_ENOTFOUND && l->needs_record);
}

static void run_attempt(void *arg)
{
	struct look_up *l = arg;
	struct volume_opening *o = &l->opening;
	struct mapped_device d;

	for (;; o->opener = OPENER_FORCED) {
		l->err = volume_plan_open(&l->plan, &l->cl, o);
		l->is_worth_waiting = l->err && is_worth_waiting(l);
		if (!l->is_worth_waiting)
			break;
		/* A mapped device must get its volume back or fail, which a standby sees to. */
		l->stands_by |=
			l->err == -EBUSY && !l->declares_lost && device_list(o->name, &d, 1);
		/* With --lost, the coordinator waits for the other disks. */
		if (o->opener != OPENER_WAITING ||
		    !(l->stands_by || (l->declares_lost && l->err == -ENOTCONN)))
			break;
	}
	cluster_close(&l->cl); /* the next attempt reads all again: nodes may have new addresses */
}

void look_ups_init(struct look_ups *all)
{
	*all = (struct look_ups){0};
	list_init(&all->first);
	list_init(&all->repeated);
}

/* The one that may start now, or NULL. */
static struct look_up *find_next(struct look_ups *all)
{
	if (all->fresh == LOOK_UPS_FRESH || all->running == LOOK_UPS_MAX)
		return NULL;
	return LIST_FIRST(struct look_up, &all->first, link)
		       ?: LIST_FIRST(struct look_up, &all->repeated, link);
}

static void wake_next(struct look_ups *all)
{
	struct look_up *next = find_next(all);

	if (next)
		loop_task_wake(next->task);
}

void look_up_begin(struct look_up *l, bool is_repeated)
{
	XBD_ASSERT(!l->job.is_running);
	l->cl.note = keep_note;
	l->cl.note_ctx = l;
	list_append(is_repeated ? &l->all->repeated : &l->all->first, &l->link);
	wake_next(l->all);
}

static void start_thread(struct look_up *l, uint64_t now)
{
	int err = thread_job_start(&l->job, run_attempt, l);

	list_remove(&l->link);
	if (err) {
		l->err = cluster_fail(&l->cl, err, "cannot start a thread: %s", strerror(-err));
		l->is_worth_waiting = l->waits;
	} else {
		l->since_ns = now;
		l->is_fresh = true;
		l->all->running++;
		l->all->fresh++;
	}
	wake_next(l->all);
}

/* By timer: a thread that outlives the loop could not wake it safely. */
bool look_up_poll(struct look_up *l)
{
	uint64_t now = loop_now(l->task->tasks->loop), age;

	if (list_is_linked(&l->link)) {
		if (find_next(l->all) != l)
			return false;
		start_thread(l, now);
	}
	if (!l->job.is_running)
		return true;
	age = now - l->since_ns;
	if (thread_job_wait(&l->job, 0))
		l->all->running--;
	else
		loop_task_wake_at(l->task, now + clamp_u64(age / 16, POLL_MIN_NS, POLL_MAX_NS));
	if (l->is_fresh && (!l->job.is_running || age >= SLOW_NS)) {
		l->is_fresh = false;
		l->all->fresh--;
	}
	wake_next(l->all);
	return !l->job.is_running;
}

bool look_up_cancel(struct look_up *l)
{
	if (list_is_linked(&l->link)) {
		list_remove(&l->link);
		wake_next(l->all);
	}
	return !l->job.is_running;
}

void look_up_free(struct look_up *l)
{
	XBD_ASSERT(!l->job.is_running && !list_is_linked(&l->link));
	volume_plan_free(&l->plan);
	for (unsigned i = 0; i < LOOK_UP_NOTES_MAX; i++) {
		free(l->notes[i]);
		l->notes[i] = NULL;
	}
}
