/* SPDX-License-Identifier: BSD-2-Clause */
/* Several handles on one event loop and hub, with the turn of a worker. */
#include <errno.h>
#include <stdlib.h>

#include "base/time.h"
#include "serve/lib/internal.h"
#include "serve/lib/private.h"

#define RING_ENTRIES 1024u

static void handle_timer(struct loop_timer *t)
{
}

int lib_group_open(struct lib_group **out, const struct xbd_conf *conf, unsigned nvolumes)
{
	struct lib_group *g = calloc(1, sizeof(*g));
	int err = g ? loop_init(&g->loop, RING_ENTRIES, LIB_TIMERS * (nvolumes + HUB_LANES))
		    : -ENOMEM;

	if (err) {
		free(g);
		return err;
	}
	g->loop.spin.max_ns = conf->spin_us * 1000;
	g->timer.fn = handle_timer;
	loop_tasks_init(&g->tasks, &g->loop);
	hub_init(&g->hub, &g->loop, conf, nvolumes > 1);
	*out = g;
	return 0;
}

void lib_group_close(struct lib_group *g)
{
	if (!g)
		return;
	(void)hub_flush(&g->hub);
	hub_free(&g->hub);
	loop_free(&g->loop);
	free(g);
}

void lib_set_group(struct xbd_volume *v, struct lib_group *g)
{
	XBD_ASSERT(!v->open);
	v->group = g;
	loop_task_init(&v->task, &g->tasks, lib_run_task);
}

int lib_group_run(struct lib_group *g, int timeout_ms)
{
	uint64_t until;
	bool may_sleep = false;

	XBD_ASSERT(timeout_ms >= 0);
	loop_update_clock(&g->loop);
	until = loop_now(&g->loop) + (uint64_t)timeout_ms * NS_MS;
	g->completed = 0;
	do {
		g->err = g->err ?: loop_receive(&g->loop, may_sleep);
		if (g->err)
			break;
		hub_receive(&g->hub);
		loop_tasks_run(&g->tasks);
		loop_timer_set(&g->loop, &g->timer, min_u64(hub_flush(&g->hub), until));
		may_sleep = !loop_tasks_are_ready(&g->tasks) && !hub_has_work(&g->hub);
	} while (!g->completed && loop_now(&g->loop) < until);
	return g->err ?: g->completed;
}
