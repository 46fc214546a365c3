/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * All workers report through one socket. The service manager keeps both of its ends, so connections
 * that are parked there during a stop reach the next supervisor.
 */
#include <errno.h>
#include <poll.h>
#include <string.h>

#include "serve/service/private.h"
#include "sys/io/clock.h"
#include "sys/io/service.h"

static const char *const store_names[] = {"mailbox-out", "mailbox-in"};

static void wake_service(void *service)
{
	loop_task_wake(&((struct service *)service)->task);
}

int mailbox_open(struct service *s)
{
	int err = 0;

	for (unsigned i = 0; i < 2; i++)
		s->mailbox[i] = service_take_fd(store_names[i]);
	s->has_store = s->mailbox[0] >= 0 && s->mailbox[1] >= 0;
	if (!s->has_store && !(err = parcel_open_channel(s->mailbox)))
		s->has_store = !service_store_fd(store_names[0], s->mailbox[0]) &&
			       !service_store_fd(store_names[1], s->mailbox[1]);
	if (!err)
		s->mailbox_poll = loop_request_poll(&s->daemon->loop, s->mailbox[0],
						    POLLHUP | POLLERR, wake_service, s);
	return s->mailbox_poll ? 0 : log_failed(err ?: -ENOMEM, "cannot start", NULL);
}

/* NULL: it was a worker of an earlier supervisor. */
static struct service_worker *find_sender(struct service *s, const struct news *news)
{
	FOR_SERVICE_WORKERS (w, s)
		if ((uint64_t)w->program.pid == news->worker)
			return w;
	return NULL;
}

static void note_refusal(struct offer *o, const struct news *news)
{
	json_decref(o->refusal);
	o->refusal = *news->refusal
			     ? json_pack("{s:s, s:I, s:I}", "refusal", news->refusal, "errno",
					 (json_int_t)news->error, "ms", (json_int_t)clock_now_ms())
			     : NULL;
}

static void take_report(struct service *s, struct service_worker *w, enum news_kind kind,
			const struct news *news)
{
	struct offer *o = offer_find(s, news->volume);
	struct assignment_event event = {.worker = worker_number(s, w),
					 .serial = news->serial,
					 .has_failed = news->has_failed,
					 .is_left_open = news->is_left_open,
					 .has_lost_close = news->has_lost_close,
					 .has_device = news->has_device};

	w->heard_ns = service_now(s);
	if (kind == NEWS_LOAD)
		workers_note_load(s, w, news);
	if (!o || offer_worker(o) != w)
		return;
	if (kind == NEWS_PATHS)
		offer_set_paths(o, news->paths, news->confirmed);
	if (kind == NEWS_CLOSED)
		note_refusal(o, news);
	event.kind = kind == NEWS_CLOSED ? ASSIGNMENT_HAS_CLOSED : ASSIGNMENT_STAYS;
	if (kind == NEWS_CLOSED || kind == NEWS_STAYS)
		offer_handle(o, event);
}

static void take_news(struct service *s, struct parcel *p)
{
	json_auto_t *state = json_incref(p->state);
	struct service_worker *w;
	enum news_kind kind;
	struct news news;
	struct offer *o;

	if (!news_read(&news, state) || news.format != MESSAGE_FORMAT ||
	    !cargo_read(&(struct cargo){0}, state)) {
		log_warn("closing the connections that another release has parked");
		parcel_free(p);
		return;
	}
	kind = message_find_kind(news_words, NEWS_KINDS, news.word);
	if ((w = find_sender(s, &news)))
		take_report(s, w, kind, &news);
	o = kind == NEWS_RETURNED ? offer_get(s, news.volume) : NULL;
	if (!o)
		parcel_free(p);
	else if (!visitors_take_back(s, p, news.refusal))
		reception_take_back(o, p, news.refusal);
}

void mailbox_read(struct service *s)
{
	struct parcel *p;
	int err;

	while (!(err = parcel_receive(s->mailbox[0], &p)) || err == -EBADMSG) {
		if (p)
			take_news(s, p);
		else
			log_warn("a report was lost, because memory or descriptors are exhausted");
	}
}

void mailbox_post_parcels(struct service *s)
{
	FOR_OFFERS (o, s)
		LIST_FOR_EACH_SAFE (struct parcel, p, &o->parcels, link) {
			const struct news news = {.format = MESSAGE_FORMAT,
						  .word = news_words[NEWS_RETURNED],
						  .volume = o->name};

			if (cargo_of(p).connections)
				(void)message_send(s->mailbox[1], news_write(&news), p);
			parcel_free(p);
		}
}
