/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/export/look_up.h"

#include <errno.h>
#include <string.h>

#include "control/meta/holder.h"
#include "serve/device/device.h"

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

static void run_attempt(struct loop_call *call)
{
	struct look_up *l = container_of(call, struct look_up, call);
	struct volume_opening *o = &l->opening;
	struct mapped_device d;

	l->cl.stop_fd = call->stop_fd;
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

static void free_look_up(struct loop_call *call)
{
	struct look_up *l = container_of(call, struct look_up, call);

	volume_plan_free(&l->plan);
	lock_keeper_put(l->opening.holds);
	for (unsigned i = 0; i < LOOK_UP_NOTES_MAX; i++)
		free(l->notes[i]);
	free(l);
}

struct look_up *look_up_new(struct hub *hub, struct loop_task *task, const char *name)
{
	struct look_up *l = calloc(1, sizeof(*l) + strlen(name) + 1);

	if (!l)
		return NULL;
	l->call = (struct loop_call){.run = run_attempt, .destroy = free_look_up, .task = task};
	l->conf = *hub->conf;
	l->cl.conf = &l->conf;
	l->cl.command = "export";
	l->cl.note = keep_note;
	l->cl.note_ctx = l;
	l->opening.name = memcpy(l->name, name, strlen(name) + 1);
	l->opening.with_older = true;
	if (strchr(name, '@'))
		l->opening.holds = lock_keeper_get(hub_holds(hub));
	return l;
}
