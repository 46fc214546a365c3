/* SPDX-License-Identifier: BSD-2-Clause */
/* Growing arrays and tasks, for history (history/history.h). */
#include <stdlib.h>
#include <string.h>

#include "engine/store/internal.h"

void items_add(struct items *l, const union fmt_item *item, uint32_t count)
{
	if (!count)
		return;
	if (l->count + count > l->max) {
		uint32_t max = l->count + count + l->count / 2 + 3;
		union fmt_item *at = realloc(l->at, max * sizeof(*at));

		l->failed |= !at;
		if (!at)
			return;
		l->at = at;
		l->max = max;
	}
	memcpy(&l->at[l->count], item, count * sizeof(*item));
	l->count += count;
}

void items_add_kept(struct items *l, const struct fmt_kept *k)
{
	const union fmt_item item = {.kept = *k};

	items_add(l, &item, 1);
}

void items_free(struct items *l)
{
	free(l->at);
	*l = (struct items){0};
}

void slot_vec_add(struct slot_vec *v, uint64_t slot)
{
	if (v->count == v->max) {
		uint64_t max = v->max + v->max / 2 + 8;
		uint64_t *at = realloc(v->at, max * sizeof(*at));

		v->failed |= !at;
		if (!at)
			return;
		v->at = at;
		v->max = max;
	}
	v->at[v->count++] = slot;
}

void slot_vec_free(struct slot_vec *v)
{
	free(v->at);
	*v = (struct slot_vec){0};
}

struct work {
	struct list_node node;
	void (*release)(void *work);
	max_align_t data[];
};

void *work_alloc(struct store *st, size_t bytes, void (*release)(void *work))
{
	struct work *w = calloc(1, sizeof(*w) + bytes);

	if (!w)
		return NULL;
	w->release = release;
	list_append(&st->history.work, &w->node);
	return w->data;
}

void work_free(void *work)
{
	struct work *w = (struct work *)((char *)work - offsetof(struct work, data));

	list_remove(&w->node);
	w->release(work);
	free(w);
}

void work_free_all(struct store *st)
{
	LIST_FOR_EACH_SAFE (struct work, w, &st->history.work, node)
		work_free(w->data);
}

void history_post(struct store *st, struct table_wait *task)
{
	list_append(&st->history.ready, &task->node);
}

void history_post_all(struct store *st, struct list *tasks)
{
	list_append_all(&st->history.ready, tasks);
}

void history_run(struct store *st)
{
	struct history *h = &st->history;
	struct table_wait *task;

	if (list_is_empty(&h->ready) || h->running)
		return;
	h->running = true;
	while ((task = LIST_FIRST(struct table_wait, &h->ready, node))) {
		list_remove(&task->node);
		task->go(st, task);
	}
	h->running = false;
}
