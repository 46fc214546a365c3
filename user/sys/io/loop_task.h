/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Many users of one event loop, of which a turn runs only those that have work. A task is woken by
 * its own callbacks of the loop, or by its timer. A task that nothing wakes costs a turn nothing.
 */
#ifndef XBD_IO_LOOP_TASK_H
#define XBD_IO_LOOP_TASK_H

#include "base/list.h"
#include "sys/io/loop.h"

/*
 * A turn receives a limited number of packets. If more tasks could retransmit in it, an overloaded
 * loop would cause replies faster than it reads them, and never recover.
 */
#define LOOP_TASKS_PER_RUN 32u

struct loop_tasks {
	struct loop *loop;
	struct list ready;
	struct list_node end; /* of those that loop_tasks_run() has found ready */
};

struct loop_task {
	/* Does a bounded amount of work, and wakes itself for the rest. It may free its task. */
	void (*run)(struct loop_task *t);
	struct loop_tasks *tasks;
	struct list_node link;
	struct loop_timer timer;
};

void loop_tasks_init(struct loop_tasks *s, struct loop *l);
/* Runs the first ready tasks once, in the order of their waking. One woken meanwhile waits. */
void loop_tasks_run(struct loop_tasks *s);

/* The turn must not sleep. */
static inline bool loop_tasks_are_ready(const struct loop_tasks *s)
{
	return !list_is_empty(&s->ready);
}

void loop_task_init(struct loop_task *t, struct loop_tasks *s, void (*run)(struct loop_task *t));

/* NULL stands for a user that runs in every turn anyway. */
static inline void loop_task_wake(struct loop_task *t)
{
	if (t && !list_is_linked(&t->link))
		list_append(&t->tasks->ready, &t->link);
}

/* It runs at this time at the latest, and maybe once for an earlier one. UINT64_MAX = never. */
void loop_task_wake_at(struct loop_task *t, uint64_t deadline_ns);
/* It does not run until it is woken again. */
void loop_task_cancel(struct loop_task *t);

#endif
