/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/loop_task.h"

void loop_tasks_init(struct loop_tasks *s, struct loop *l)
{
	*s = (struct loop_tasks){.loop = l};
	list_init(&s->ready);
}

void loop_tasks_run(struct loop_tasks *s)
{
	struct list_node *first;

	list_append(&s->ready, &s->end);
	for (unsigned left = LOOP_TASKS_PER_RUN; (first = s->ready.ends.next) != &s->end && left;
	     left--) {
		struct loop_task *t = container_of(first, struct loop_task, link);

		list_remove(first);
		t->run(t);
	}
	list_remove(&s->end);
}

static void handle_timer(struct loop_timer *timer)
{
	loop_task_wake(container_of(timer, struct loop_task, timer));
}

void loop_task_init(struct loop_task *t, struct loop_tasks *s, void (*run)(struct loop_task *t))
{
	*t = (struct loop_task){.run = run, .tasks = s, .timer.fn = handle_timer};
}

void loop_task_wake_at(struct loop_task *t, uint64_t deadline_ns)
{
	struct loop *l = t->tasks->loop;

	if (deadline_ns <= loop_now(l))
		loop_task_wake(t);
	else if (deadline_ns == UINT64_MAX)
		loop_timer_cancel(l, &t->timer);
	else if (!t->timer.heap_index || t->timer.deadline_ns != deadline_ns)
		loop_timer_set(l, &t->timer, deadline_ns);
}

void loop_task_cancel(struct loop_task *t)
{
	if (list_is_linked(&t->link))
		list_remove(&t->link);
	loop_timer_cancel(t->tasks->loop, &t->timer);
}
