/* SPDX-License-Identifier: BSD-2-Clause */
/* The service of a command: its start and end, its control socket, and its word to systemd. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "serve/export/on_demand.h"
#include "serve/export/worker_private.h"
#include "serve/service/private.h"
#include "sys/config/paths.h"
#include "sys/io/service.h"

#define TICK_NS	 (250 * NS_MS) /* while something waits */
#define READY_NS (10 * NS_S)   /* a volume that starts for longer must not fail the unit */

/* The worker does not have the pins that start or have failed. */
static json_t *handle_status(void *service, const json_t *req)
{
	const struct service *s = service;
	const char *only = get_text(req, "volume");
	json_t *reply = worker_describe(s->own->worker, only);

	FOR_OFFERS (o, s) {
		struct offer_pin *p = o->pin;

		if (p && (!*only || !strcmp(only, o->name)) &&
		    !worker_find(s->own->worker, o->name))
			json_array_append_new(
				json_object_get(reply, "volumes"),
				json_pack("{s:s, s:s, s:s*}", "volume", o->name, "state",
					  p->has_failed ? "failed" : "starting", "reason",
					  p->has_failed ? text_sanitize(p->why) : NULL));
	}
	return reply;
}

static json_t *describe_result(int err, const char *why)
{
	return err ? json_pack("{s:s, s:i}", "refused", why, "errno", -err) : json_object();
}

static json_t *handle_add(void *service, const json_t *req)
{
	const char *name = get_text(req, "volume");
	const struct pin pin = {.waits = parcel_flag(req, "wait"),
				.stands_by = parcel_flag(req, "standby"),
				.takes_over = parcel_flag(req, "take_over"),
				.read_only = parcel_flag(req, "read_only")};
	struct service *s = service;
	char why[WORKER_WHY_MAX] = "the worker is stopping";
	int err = s->daemon->stopping ? -ESHUTDOWN : service_check_pin(name, &pin, why);

	err = err ?: own_pin_add(s, name, &pin, why);
	if (!err)
		offer_find(s, name)->pin->is_optional = true;
	return describe_result(err, why);
}

static json_t *handle_remove(void *service, const json_t *req)
{
	char why[WORKER_WHY_MAX];

	return describe_result(own_pin_remove(service, get_text(req, "volume"), why), why);
}

struct census {
	unsigned all, starting, waiting, failed;
	const char *why; /* of the last one */
};

static void tell_manager(struct service *s, const struct census *n)
{
	char status[CLUSTER_WHY_MAX + 16];
	uint64_t ready_at = s->daemon->start_ns + READY_NS;
	bool is_ready = !n->starting && !n->waiting && n->all;

	if (s->own->cfg->is_for_many) {
		snprintf(status, sizeof(status), "STATUS=volumes: %u, waiting: %u, failed: %u",
			 n->all, n->starting + n->waiting, n->failed);
		is_ready = !n->starting || service_now(s) >= ready_at;
	} else {
		snprintf(status, sizeof(status), "STATUS=%s", n->why);
	}
	service_tell(status);
	if (is_ready && !s->is_ready)
		service_tell("READY=1");
	s->is_ready |= is_ready;
}

/* True: it needs another run soon. */
static bool run_offer(struct offer *o)
{
	sockets_accept(o);
	if (o->is_listed) {
		workers_dispatch(o);
		return !list_is_empty(&o->parcels) || o->socket[SOCKET_NBD].is_readable ||
		       o->socket[SOCKET_VHOST].is_readable;
	}
	sockets_close(o, false);
	LIST_FOR_EACH_SAFE (struct parcel, p, &o->parcels, link)
		parcel_free(p);
	if (!o->pin && !offer_worker(o))
		offer_free(o);
	return false;
}

static struct census count_pins(const struct service *s)
{
	struct census n = {.why = ""};

	FOR_OFFERS (o, s) {
		const struct offer_pin *p = o->pin;
		bool is_pending = p && !p->has_failed && !p->is_ready && !p->is_replaced;

		n.all += p != NULL;
		n.failed += p && p->has_failed;
		n.waiting += is_pending && *p->why;
		n.starting += is_pending && !*p->why;
		n.why = p ? p->why : n.why;
	}
	return n;
}

static void run_own(struct loop_task *t)
{
	struct service *s = container_of(t, struct service, task);
	bool waits = service_now(s) < s->own->linger_until;
	struct census n;

	if (s->daemon->stopping)
		return;
	mailbox_read(s);
	LIST_FOR_EACH_SAFE (struct offer, o, &s->offers, link)
		waits |= run_offer(o);
	if (s->has_store && !s->are_sockets_stored)
		sockets_store(s);
	n = count_pins(s);
	tell_manager(s, &n);
	if (waits || (n.starting && !s->is_ready))
		loop_task_wake_at(t, service_now(s) + TICK_NS);
	if (n.all == n.failed && !s->own->cfg->name && service_now(s) >= s->own->linger_until) {
		daemon_stop(s->daemon);
		loop_task_wake(t); /* the worker notices that in its next turn */
	}
}

static int serve_pins(struct own_service *own)
{
	static const struct admin_handler handlers[] = {{"status", handle_status},
							{"add", handle_add},
							{"remove", handle_remove},
							{NULL, NULL}};
	struct service *s = &own->service;
	char path[CONF_PATH_MAX + 2], why[WORKER_WHY_MAX];
	int ends[2], err = 0;

	snprintf(path, sizeof(path), "%s/", s->conf.run_dir);
	(void)path_make_dir_of(path);
	if (own->cfg->is_for_many)
		err = worker_listen(own->worker, own->cfg->name, handlers, s);
	err = err ?: service_start(s);
	if (err)
		return err;
	if ((err = parcel_open_channel(ends)))
		return log_failed(err, "cannot start", NULL);
	own->pins.may_park = s->has_store;
	s->worker[0] = (struct service_worker){.program.pid = getpid(), .channel = ends[0]};
	for (unsigned i = 0; i < own->cfg->nvolumes; i++)
		if ((err = own_pin_add(s, own->cfg->volumes[i], &own->cfg->pin, why)))
			own->result = log_failed(err, own->cfg->volumes[i], why);
	err = on_demand_serve(own->worker, ends[1], s->mailbox[1]);
	s->has_store = worker_parks(own->worker);
	FOR_OFFERS (o, s) {
		own_pin_free(o);
		offer_handle(
			o, (struct assignment_event){.kind = ASSIGNMENT_WORKER_ENDED, .worker = 1});
	}
	close(ends[0]);
	close(ends[1]);
	return err;
}

int service_run_own(const struct service_own_config *cfg)
{
	struct own_service *own = calloc(1, sizeof(*own));
	struct service *s = &own->service;
	int err;

	if (!own)
		return log_failed(-ENOMEM, "cannot start", NULL);
	own->cfg = cfg;
	own->pins = (struct worker_pins){s, own_pin_find, own_pin_listen, own_pin_note_state,
					 own_pin_note_end};
	s->conf = *cfg->conf;
	err = worker_new(&own->worker, &(struct worker_config){&s->conf, cfg->is_for_many,
							       &own->pins, cfg->quiet});
	if (!err) {
		s->daemon = &own->worker->daemon;
		s->tasks = &own->worker->tasks;
		s->own = own;
		service_init(s, cfg->conf, run_own);
		err = serve_pins(own);
		service_leave(s);
		service_free(s);
	}
	worker_free(own->worker);
	err = own->result ?: err;
	free(own);
	return err;
}
