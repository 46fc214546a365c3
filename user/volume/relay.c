/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Requests of commands on other hosts (control/meta/relay.h) pass from the thread to the loop, and
 * their replies back. Neither side waits for the other.
 */
#include <string.h>
#include <sys/eventfd.h>

#include "base/error.h"
#include "base/json_text.h"
#include "control/meta/follow.h"
#include "sys/io/clock.h"
#include "volume/record_shared.h"

#define WAIT_MS 5000 /* for the loop: a program that uses the library may turn it seldom */

/* Commands look for the owner with these, before they ask for a change. */
static bool is_query(const json_t *request)
{
	const char *cmd = get_text(request, "cmd");

	return !strcmp(cmd, "status") || (!strcmp(cmd, "book") && !*get_text(request, "change"));
}

/* A change that is there at the first look is not done: its command may have died long ago. */
static int read_request(struct record_watch *w)
{
	struct record_thread *t = w->thread;
	struct meta_relayed q;
	int err = meta_relay_read(t->meta, w->name, &q);
	bool is_new = q.id && q.id != w->seen_id;

	if (err)
		return err;
	w->seen_id = q.id;
	w->seen_version = q.version;
	if (is_new)
		t->relayed_ms = clock_now_ms();
	if (!q.request || !is_new || (!w->has_looked && !is_query(q.request))) {
		json_decref(q.request);
		return 0;
	}
	pthread_mutex_lock(&t->mutex);
	json_decref(w->asked.request);
	w->asked = q;
	w->asked_ms = t->relayed_ms;
	record_watch_post(w);
	pthread_mutex_unlock(&t->mutex);
	return 0;
}

/* A damaged message is replaced by the next request, which has another version. */
int relay_read_requests(struct record_thread *t)
{
	json_auto_t *versions = NULL;
	int err = record_list_versions(t, "relay", &versions);

	if (err)
		return err;
	FOR_WATCHES (w, t) {
		uint64_t version = meta_find_version(versions, w->name);

		err = version && version != w->seen_version ? read_request(w) : 0;
		if (err && err != -XBD_ECORRUPT)
			return err;
		w->has_looked = true;
	}
	return 0;
}

void relay_answer(struct record_watch *w, struct meta_relayed *asked, int64_t asked_ms)
{
	json_t *answer =
		clock_now_ms() - asked_ms < WAIT_MS ? w->ops.request(w->vol, asked->request) : NULL;

	json_decref(asked->request);
	asked->request = NULL;
	if (!answer)
		return;
	pthread_mutex_lock(&w->thread->mutex);
	json_decref(w->answer);
	w->answer = answer;
	w->answered = *asked;
	pthread_mutex_unlock(&w->thread->mutex);
	(void)eventfd_write(w->thread->wake_fd, 1);
}

/* A reply that cannot be written is dropped, and its command times out. */
int relay_write_answers(struct record_thread *t)
{
	int err = 0;

	FOR_WATCHES (w, t) {
		struct meta_relayed answered;
		json_t *answer;

		pthread_mutex_lock(&t->mutex);
		answered = w->answered;
		answer = w->answer;
		w->answer = NULL;
		pthread_mutex_unlock(&t->mutex);
		if (answer && !record_is_outage(err))
			err = meta_relay_answer(t->meta, w->name, &answered, answer);
		json_decref(answer);
	}
	return record_is_outage(err) ? err : 0;
}
