/* SPDX-License-Identifier: BSD-2-Clause */
/* The thread of a hub's record watches: each round waits for news, and serves all volumes. */
#include <poll.h>
#include <sys/eventfd.h>

#include "base/minmax.h"
#include "control/meta/follow.h"
#include "sys/io/clock.h"
#include "volume/record_shared.h"

#define READ_EVERY_MS  1000u
#define WATCH_PAUSE_MS 250u /* between two changes that a server reports */
#define RELAY_PAUSE_MS 2u   /* after a relayed request: its command has several */
#define RELAY_BURST_MS 1000 /* ... within this time */

struct pace {
	bool rests;   /* all volumes are idle */
	bool is_calm; /* ... or stand by */
	int owed;     /* news that must be assumed, as of meta_await_news */
	bool has_stale_copies;
	unsigned failures;
};

/* Takes over what the loop has changed. False = the thread ends. */
static bool begin_round(struct record_thread *t, struct pace *p)
{
	bool has_ended, polls_boot = false, has_new_boot = false;
	int64_t now_ms = clock_now_ms();
	eventfd_t count;

	(void)eventfd_read(t->wake_fd, &count);
	pthread_mutex_lock(&t->mutex);
	if (!list_is_empty(&t->joining))
		p->owed |= META_CHANGED | META_RELAYED;
	list_append_all(&t->watches, &t->joining);
	t->is_calm = true;
	LIST_FOR_EACH_SAFE (struct record_watch, w, &t->watches, link) {
		if (w->has_stopped && !w->answer) {
			record_watch_free(w);
			continue;
		}
		w->is_due |= !w->rests || w->is_woken || !w->is_adopted ||
			     now_ms - w->read_ms >= RECORD_REST_MS;
		t->is_calm &= w->rests || w->stands_by;
		w->is_woken = false;
		w->is_adopted = true;
		polls_boot |= w->boot.serial != 0;
		has_new_boot |= w->boot.serial && w->boot.serial != w->polled.serial;
		w->polled = w->boot;
	}
	p->rests = !t->active;
	p->is_calm = t->is_calm;
	has_ended = t->has_ended;
	pthread_mutex_unlock(&t->mutex);
	boot_watch_plan(t, polls_boot, has_new_boot);
	return !has_ended;
}

static unsigned limit_by_boot(const struct record_thread *t, unsigned ms)
{
	int64_t left_ms = t->boot_ms - clock_now_ms();

	return t->boot_ms ? (unsigned)min_u64(ms, left_ms > 0 ? (uint64_t)left_ms : 0) : ms;
}

/* A member that hangs reports nothing: that is found out when the wait is over. */
static unsigned choose_wait(const struct record_thread *t, const struct pace *p)
{
	if (p->owed || p->has_stale_copies)
		return 0;
	if (p->rests)
		return limit_by_boot(t, RECORD_REST_MS);
	return limit_by_boot(t, p->is_calm ? RECORD_STANDBY_MS : READ_EVERY_MS);
}

static int set_focus(struct record_thread *t)
{
	json_auto_t *names = json_object();

	FOR_WATCHES (w, t)
		if (json_object_set_new_nocheck(names, w->name, json_null()))
			return -ENOMEM;
	meta_focus(t->meta, names);
	return 0;
}

static int await_news(struct record_thread *t, struct pace *p)
{
	const struct meta_options o = {.etcd = &t->conf.etcd, .stop_fd = &t->stop_fd};
	int err = t->meta ? 0 : meta_open_with(&t->meta, t->conf.meta, &o, NULL, 0);
	int news;

	err = err ?: set_focus(t) ?: relay_write_answers(t);
	news = err ?: meta_await_news(t->meta, choose_wait(t, p), t->wake_fd);
	/* etcd may come back from a backup, with the same versions for other texts. */
	p->owed |= news < 0 ? META_CHANGED | META_RELAYED | META_RENEWED : news;
	return news < 0 ? news : 0;
}

static void forget_versions(struct record_thread *t)
{
	FOR_WATCHES (w, t) {
		w->version = w->seen_version = 0;
		w->is_due = true;
	}
}

static int serve_news(struct record_thread *t, struct pace *p)
{
	int err = 0;

	if (p->owed & META_RENEWED)
		forget_versions(t);
	p->owed &= ~META_RENEWED;
	if (p->owed & META_CHANGED)
		err = record_read_changes(t);
	if (!err && p->owed & META_RELAYED && meta_is_remote(t->meta))
		err = relay_read_requests(t);
	p->owed = err ? META_CHANGED | META_RELAYED : 0;
	return err;
}

static void end_round(struct record_thread *t, bool has_failed)
{
	pthread_mutex_lock(&t->mutex);
	t->is_failing = has_failed;
	FOR_WATCHES (w, t)
		w->has_read = true;
	LIST_FOR_EACH (struct record_watch, w, &t->joining, link)
		w->has_read |= has_failed;
	pthread_mutex_unlock(&t->mutex);
}

static void run_round(struct record_thread *t, struct pace *p)
{
	int err = await_news(t, p);

	boot_watch_poll(t, err ? NULL : t->meta);
	err = err ?: serve_news(t, p);
	p->failures = err ? p->failures + 1 : 0;
	if (!t->all)
		record_read_copy(t);
	end_round(t, err);
	p->has_stale_copies = record_save_copies(t);
}

/* A server that is gone is tried less and less often while all volumes are idle. */
static unsigned choose_pause(const struct record_thread *t, const struct pace *p)
{
	if (p->has_stale_copies && !p->failures)
		return 0;
	if (!p->failures && meta_is_remote(t->meta))
		return clock_now_ms() < t->relayed_ms + RELAY_BURST_MS ? RELAY_PAUSE_MS
								       : WATCH_PAUSE_MS;
	if (!p->rests)
		return READ_EVERY_MS;
	return p->failures && p->failures < 6 ? READ_EVERY_MS << (p->failures - 1) : RECORD_REST_MS;
}

static void disconnect(struct record_thread *t)
{
	meta_close(t->meta);
	meta_close(t->common);
	t->meta = t->common = NULL;
}

void *record_thread_run(void *thread)
{
	struct record_thread *t = thread;
	struct pace p = {0};

	while (begin_round(t, &p)) {
		int pause_ms = -1;

		if (list_is_empty(&t->watches)) {
			disconnect(t);
		} else {
			run_round(t, &p);
			pause_ms = (int)limit_by_boot(t, choose_pause(t, &p));
		}
		(void)poll(&(struct pollfd){t->wake_fd, POLLIN, 0}, 1, pause_ms);
	}
	disconnect(t);
	record_thread_release(t);
	return NULL;
}
