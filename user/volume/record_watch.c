/* SPDX-License-Identifier: BSD-2-Clause */
/* The loop's side: volumes join and leave the thread of their hub, and get what it has read. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>

#include "sys/io/clock.h"
#include "sys/io/loop_request.h"
#include "sys/io/thread.h"
#include "volume/record_shared.h"

#define END_NS	    NS_S
#define STACK_BYTES (512u << 10)

static void deliver_nodes(struct record_watch *w)
{
	for (uint32_t i = 0; i < w->nnodes; i++) {
		struct watched_node n;

		pthread_mutex_lock(&w->thread->mutex);
		n = w->nodes[i];
		w->nodes[i].is_changed = false;
		pthread_mutex_unlock(&w->thread->mutex);
		if (n.is_changed)
			w->ops.node(w->vol, &n.node);
	}
}

static void deliver_record(struct record_watch *w)
{
	bool numbers_reused, limits_changed, has_book;
	struct rate_limits limits;
	struct volume_plan *grown;

	pthread_mutex_lock(&w->thread->mutex);
	grown = w->grown;
	numbers_reused = w->numbers_reused;
	limits = w->limits;
	limits_changed = w->limits_changed;
	has_book = w->has_book;
	w->grown = NULL;
	w->limits_changed = false;
	pthread_mutex_unlock(&w->thread->mutex);
	if (limits_changed)
		w->ops.limits(w->vol, &limits);
	if (has_book)
		w->ops.book(w->vol);
	if (grown)
		w->ops.grown(w->vol, grown, numbers_reused);
	volume_plan_delete(grown);
}

/* A request may rely on a change that was read before it, so it is taken first and run last. */
static bool deliver_next(struct record_thread *t)
{
	struct meta_relayed asked = {0};
	struct record_watch *w;
	int64_t asked_ms = 0;

	pthread_mutex_lock(&t->mutex);
	w = LIST_FIRST(struct record_watch, &t->news, news_link);
	if (w) {
		list_remove(&w->news_link);
		asked = w->asked;
		asked_ms = w->asked_ms;
		w->asked.request = NULL;
	}
	pthread_mutex_unlock(&t->mutex);
	if (!w)
		return false;
	deliver_nodes(w);
	deliver_record(w);
	if (asked.request)
		relay_answer(w, &asked, asked_ms);
	loop_task_wake(w->vol->task);
	return true;
}

static void deliver_news(void *thread)
{
	struct record_thread *t = thread;
	eventfd_t count;

	(void)eventfd_read(t->news_fd, &count);
	while (deliver_next(t))
		;
}

static int start_thread(struct record_thread *t)
{
	int err;

	if (t->news_fd < 0 || t->wake_fd < 0 || t->stop_fd < 0)
		return -EMFILE;
	t->poll = loop_request_poll(t->loop, t->news_fd, 0, deliver_news, t);
	if (!t->poll)
		return -ENOMEM;
	t->users++;
	err = thread_start(&t->id, record_thread_run, t, STACK_BYTES);
	if (err) {
		t->users--;
		loop_request_close(t->loop, t->poll);
	}
	return err;
}

static int open_thread(struct hub *h)
{
	struct record_thread *t = calloc(1, sizeof(*t));
	int err;

	if (!t)
		return -ENOMEM;
	t->conf = *h->conf;
	t->loop = h->loop;
	t->users = 1;
	t->news_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	t->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	t->stop_fd = eventfd(0, EFD_CLOEXEC);
	pthread_mutex_init(&t->mutex, NULL);
	list_init(&t->joining);
	list_init(&t->news);
	list_init(&t->watches);
	err = start_thread(t);
	if (err)
		record_thread_release(t);
	else
		h->records = t;
	return err;
}

/* The thread is waited for, unless it hangs: libraries that it uses are torn down at exit. */
void record_thread_free(struct record_thread *t)
{
	struct timespec until;

	if (!t)
		return;
	pthread_mutex_lock(&t->mutex);
	XBD_ASSERT(list_is_empty(&t->joining) && !t->active);
	t->has_ended = true;
	pthread_mutex_unlock(&t->mutex);
	(void)eventfd_write(t->stop_fd, 1);
	(void)eventfd_write(t->wake_fd, 1);
	loop_request_close(t->loop, t->poll);
	until = timespec_from_ns(clock_read_ns(CLOCK_REALTIME) + END_NS);
	if (pthread_timedjoin_np(t->id, NULL, &until))
		pthread_detach(t->id);
	record_thread_release(t);
}

int record_watch_start(struct volume *vol, const struct record_watch_ops *ops)
{
	const struct volume_config *cfg = vol->cfg;
	struct watched_node *nodes = calloc(cfg->nnodes, sizeof(*nodes));
	struct record_watch *w = malloc(sizeof(*w));
	int err = w && nodes ? 0 : -ENOMEM;
	struct record_thread *t;

	XBD_ASSERT(!vol->records);
	if (!err && !vol->hub->records)
		err = open_thread(vol->hub);
	if (err) {
		free(nodes);
		free(w);
		return err;
	}
	t = vol->hub->records;
	*w = (struct record_watch){.thread = t,
				   .ops = *ops,
				   .uuid = cfg->uuid,
				   .vol = vol,
				   .nodes = nodes,
				   .nnodes = cfg->nnodes,
				   .limits = cfg->limits,
				   .size = cfg->size};
	snprintf(w->name, sizeof(w->name), "%s", cfg->volume);
	for (uint32_t i = 0; i < cfg->nnodes; i++)
		nodes[i].node = cfg->nodes[i];
	pthread_mutex_lock(&t->mutex);
	w->has_read = t->is_failing;
	list_append(&t->joining, &w->link);
	t->active++;
	pthread_mutex_unlock(&t->mutex);
	(void)eventfd_write(t->wake_fd, 1);
	vol->records = w;
	return 0;
}

void record_watch_stop(struct record_watch *w)
{
	struct record_thread *t = w ? w->thread : NULL;

	if (!w)
		return;
	pthread_mutex_lock(&t->mutex);
	t->active -= !w->rests;
	w->has_stopped = true;
	if (list_is_linked(&w->news_link))
		list_remove(&w->news_link);
	if (!w->is_adopted)
		record_watch_free(w);
	pthread_mutex_unlock(&t->mutex);
}

/* Without memory, only commands report the node's changes. */
void record_watch_add(struct record_watch *w, const struct volume_node *node)
{
	struct watched_node *more;

	if (!w)
		return;
	pthread_mutex_lock(&w->thread->mutex);
	more = reallocarray(w->nodes, w->nnodes + 1ul, sizeof(*more));
	if (more) {
		w->nodes = more;
		more[w->nnodes++] = (struct watched_node){*node};
	}
	pthread_mutex_unlock(&w->thread->mutex);
}

void record_watch_set_rest(struct record_watch *w, bool rests, bool stands_by)
{
	if (!w || (w->rests == rests && w->stands_by == stands_by))
		return;
	pthread_mutex_lock(&w->thread->mutex);
	w->is_woken |= !rests; /* changes of this time may not have been read yet */
	if (rests && !w->rests)
		w->thread->active--;
	else if (!rests && (!w->rests || !w->thread->active++ || w->thread->is_calm))
		(void)eventfd_write(w->thread->wake_fd, 1);
	w->rests = rests;
	w->stands_by = stands_by;
	pthread_mutex_unlock(&w->thread->mutex);
}

uint32_t record_watch_digest(const struct record_watch *w)
{
	return w ? __atomic_load_n(&w->digest, __ATOMIC_RELAXED) : 0;
}

bool record_watch_is_failing(struct record_watch *w)
{
	bool is_failing;

	if (!w)
		return false;
	pthread_mutex_lock(&w->thread->mutex);
	is_failing = w->thread->is_failing;
	pthread_mutex_unlock(&w->thread->mutex);
	return is_failing;
}

int record_watch_find_store(struct record_watch *w, const struct xbd_uuid *store,
			    char name[XBD_NAME_MAX + 1])
{
	struct record_thread *t = w ? w->thread : NULL;
	int found;

	if (!w)
		return 0;
	pthread_mutex_lock(&t->mutex);
	found = w->has_read ? 0 : -EAGAIN;
	for (size_t i = 0; i < t->nall && found < 1; i++) {
		if (!uuid_equal(&t->all[i].store, store))
			continue;
		memcpy(name, t->all[i].name, sizeof(t->all[i].name));
		found = 1;
	}
	pthread_mutex_unlock(&t->mutex);
	return found;
}

void record_watch_wake(struct record_watch *w)
{
	if (!w)
		return;
	pthread_mutex_lock(&w->thread->mutex);
	w->is_woken = true;
	pthread_mutex_unlock(&w->thread->mutex);
	(void)eventfd_write(w->thread->wake_fd, 1);
}

void record_watch_poll_boot(struct record_watch *w, const struct xbd_uuid *mirror)
{
	if (!w || (!mirror && !w->boot.serial))
		return;
	pthread_mutex_lock(&w->thread->mutex);
	w->boot = mirror ? (struct watched_boot){*mirror, ++w->thread->boot_serial}
			 : (struct watched_boot){0};
	pthread_mutex_unlock(&w->thread->mutex);
	if (mirror)
		(void)eventfd_write(w->thread->wake_fd, 1);
}

struct boot_news record_watch_boot_news(struct record_watch *w)
{
	struct boot_news news = {0};

	if (w) {
		pthread_mutex_lock(&w->thread->mutex);
		news = w->boot.news;
		pthread_mutex_unlock(&w->thread->mutex);
	}
	return news;
}
