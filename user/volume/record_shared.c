/* SPDX-License-Identifier: BSD-2-Clause */
#include "volume/record_shared.h"

#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "control/meta/follow.h"

void record_watch_post(struct record_watch *w)
{
	struct record_thread *t = w->thread;

	if (w->has_stopped || list_is_linked(&w->news_link))
		return;
	if (list_is_empty(&t->news))
		(void)eventfd_write(t->news_fd, 1);
	list_append(&t->news, &w->news_link);
}

void record_watch_free(struct record_watch *w)
{
	XBD_ASSERT(!list_is_linked(&w->news_link));
	list_remove(&w->link);
	volume_plan_delete(w->grown);
	json_decref(w->asked.request);
	json_decref(w->answer);
	free(w->nodes);
	free(w->text);
	free(w);
}

void record_thread_release(struct record_thread *t)
{
	const int fds[] = {t->news_fd, t->wake_fd, t->stop_fd};

	if (__atomic_sub_fetch(&t->users, 1, __ATOMIC_ACQ_REL))
		return;
	LIST_FOR_EACH_SAFE (struct record_watch, w, &t->watches, link)
		record_watch_free(w);
	for (size_t i = 0; i < sizeof(fds) / sizeof(*fds); i++)
		if (fds[i] >= 0)
			close(fds[i]);
	pthread_mutex_destroy(&t->mutex);
	free(t->all);
	free(t);
}

int record_list_versions(struct record_thread *t, const char *kind, json_t **versions)
{
	const char *first = NULL, *last = NULL;

	XBD_ASSERT(!list_is_empty(&t->watches));
	FOR_WATCHES (w, t) {
		if (!first || strcmp(w->name, first) < 0)
			first = w->name;
		if (!last || strcmp(w->name, last) > 0)
			last = w->name;
	}
	return meta_list_versions(t->meta, kind, first, last, versions);
}
