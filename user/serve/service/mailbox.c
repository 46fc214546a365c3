/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * All workers report through one socket. The service manager keeps both of its ends, so connections
 * that are parked there during a stop reach the next supervisor.
 */
#include <errno.h>
#include <poll.h>
#include <string.h>

#include "serve/export/on_demand.h"
#include "serve/service/private.h"
#include "sys/io/clock.h"
#include "sys/io/service.h"

#define FAILED_NS (250 * NS_MS) /* for a client that reconnects without a pause */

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
		s->mailbox_poll = loop_request_poll(&s->daemon.loop, s->mailbox[0],
						    POLLHUP | POLLERR, wake_service, s);
	return s->mailbox_poll ? 0 : log_failed(err ?: -ENOMEM, "cannot start", NULL);
}

/* NULL: it was a worker of an earlier supervisor. */
static struct service_worker *find_sender(struct service *s, const json_t *state)
{
	FOR_SERVICE_WORKERS (w, s)
		if ((uint64_t)w->program.pid == parcel_number(state, "worker"))
			return w;
	return NULL;
}

/* With another serial, a parcel is on its way that opens the volume there again. */
static void note_closed(struct offer *o, const json_t *state)
{
	json_t *refusal = json_object_get(state, "refusal");

	o->is_leaving = false;
	json_decref(o->refusal);
	o->refusal = refusal ? json_pack("{s:O, s:O, s:I}", "refusal", refusal, "errno",
					 json_object_get(state, "errno"), "ms",
					 (json_int_t)clock_now_ms())
			     : NULL;
	if (parcel_number(state, "serial") != o->serial)
		return;
	workers_unassign(o);
	offer_mark_open(o, parcel_flag(state, "left_open"));
	if (parcel_flag(state, "failed"))
		o->open_at = service_now(o->service) + FAILED_NS;
	else if (parcel_flag(state, "has_device"))
		offer_request_opening(o, NULL);
}

static void note_stay(struct offer *o)
{
	o->is_leaving = false;
	o->next_worker = 0;
	o->stayed_ms = (uint64_t)clock_now_ms();
}

static void take_news(struct service *s, struct parcel *p)
{
	const char *news = get_text(p->state, "news"), *volume = get_text(p->state, "volume");
	struct service_worker *w = find_sender(s, p->state);
	struct offer *o = offer_find(s, volume);

	if (w)
		w->heard_ns = service_now(s);
	if (parcel_number(p->state, "format") != ON_DEMAND_FORMAT) {
		log_warn("closing the connections that another release has parked");
	} else if (!strcmp(news, "returned") && (o = offer_get(s, volume))) {
		if (!visitors_take_back(s, p))
			reception_take_back(o, p);
		return;
	} else if (w && !strcmp(news, "load")) {
		workers_note_load(s, w, p->state);
	} else if (w && o && o->worker == w && !strcmp(news, "closed")) {
		note_closed(o, p->state);
	} else if (w && o && o->worker == w && !strcmp(news, "stays")) {
		note_stay(o);
	} else if (w && o && o->worker == w && !strcmp(news, "paths")) {
		offer_set_paths(o, p->state);
	}
	parcel_free(p);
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
			if (json_object_get(p->state, "connections") &&
			    !json_object_update_new(p->state,
						    json_pack("{s:i, s:s, s:s}", "format",
							      ON_DEMAND_FORMAT, "news", "returned",
							      "volume", o->name)))
				(void)parcel_send(s->mailbox[1], p);
			parcel_free(p);
		}
}
