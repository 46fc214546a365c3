/* SPDX-License-Identifier: BSD-2-Clause */
/* The supervisor's process: its start, its loop iteration, and its stop. */
#include "serve/service/service.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "base/plural.h"
#include "control/query/service.h"
#include "serve/export/look_up.h"
#include "serve/service/private.h"
#include "sys/io/clock.h"
#include "sys/io/service.h"

#define TICK_NS (250 * NS_MS)
#define REAP_NS (2 * NS_MS) /* a process has closed its descriptors, and is about to end */
#define STOP_MS 80000u	    /* above a worker's own timeouts, and below systemd's */

struct host_service {
	struct service service;
	struct daemon daemon;
	struct loop_tasks tasks;
};

static void apply_catalog(struct service *s, json_t *offered)
{
	const char *name;
	json_t *is_offered;

	json_decref(s->offered);
	s->offered = json_copy(offered);
	FOR_OFFERS (o, s)
		o->is_listed = false;
	json_object_foreach(offered, name, is_offered)
	{
		struct offer *o = json_is_true(is_offered) ? offer_get(s, name) : NULL;

		if (o)
			o->is_listed = true;
	}
}

/* Returns whether a round has ended. */
static bool follow_catalog(struct service *s)
{
	struct catalog *c = s->catalog;
	bool has_ended = loop_call_take(&c->call);

	if (has_ended && c->offered && !json_equal(c->offered, s->offered))
		apply_catalog(s, c->offered);
	if (has_ended && c->published && !json_equal(c->published, s->portal.published))
		grants_apply(s, c->published);
	if (has_ended && !*c->why != !*s->catalog_why) {
		if (*c->why)
			log_warn("%s", c->why);
		else
			log_info("the metadata is followed again");
		memcpy(s->catalog_why, c->why, sizeof(c->why));
	}
	if (!loop_call_is_busy(&c->call)) {
		s->offered_ms = s->round_ms;
		s->round_ms = (uint64_t)clock_now_ms();
		json_object_update(c->machines, s->portal.machines);
		json_object_clear(s->portal.machines);
		(void)loop_call_start(&s->calls, &c->call);
	}
	return has_ended;
}

static bool has_closed_channel(const struct service_worker *w)
{
	struct pollfd p = {.fd = w->channel};

	return poll(&p, 1, 0) > 0;
}

static void reap_workers(struct service *s)
{
	FOR_SERVICE_WORKERS (w, s) {
		struct program ended = w->program;

		if (!has_closed_channel(w))
			continue;
		w->is_leaving = true;
		if (!program_wait(&ended, 0)) {
			loop_task_wake_at(&s->task, service_now(s) + REAP_NS);
			continue;
		}
		if (!s->daemon->stopping) /* its last news still name its process */
			mailbox_read(s);
		w->program = ended;
		workers_bury(s, w);
	}
}

static void run_offer(struct offer *o)
{
	uint64_t now = service_now(o->service);

	sockets_follow(o);
	sockets_accept(o);
	workers_dispatch(o);
	if (o->refused_until && now >= o->refused_until) {
		o->refused_until = 0;
		waiting_report(&o->waiting, false, NULL);
	}
	if (!o->is_listed && !offer_is_in_use(o) && !o->listens && !o->refused_until &&
	    now >= o->listen_at && now >= o->assignment.open_at &&
	    (!o->crashes.count || now - o->crashes.last_ns >= POLICY_MEMORY_NS))
		offer_free(o);
}

static void report_ready(struct service *s)
{
	char text[64];
	unsigned n = 0;

	FOR_OFFERS (o, s)
		n += o->listens;
	snprintf(text, sizeof(text), "with %u volume%s", n, PLURAL(n));
	s->is_ready = true;
	log_ready(text);
}

static void run_host(struct loop_task *t)
{
	struct service *s = container_of(t, struct service, task);
	bool has_catalog;

	loop_task_wake_at(t, service_now(s) + TICK_NS);
	reap_workers(s);
	if (s->daemon->stopping)
		return;
	mailbox_read(s);
	workers_supervise(s);
	workers_keep_one(s);
	has_catalog = follow_catalog(s);
	reception_run(s);
	LIST_FOR_EACH_SAFE (struct offer, o, &s->offers, link)
		run_offer(o);
	if (s->has_store && !s->are_sockets_stored)
		sockets_store(s);
	if (has_catalog && !s->is_ready)
		report_ready(s);
}

static int run_turn(struct daemon *d, bool may_sleep)
{
	struct loop_tasks *tasks = &container_of(d, struct host_service, daemon)->tasks;
	int err = loop_receive(&d->loop, may_sleep && !loop_tasks_are_ready(tasks));

	loop_tasks_run(tasks);
	return err;
}

static void choose_directory(char path[CONF_PATH_MAX], const char *run_dir)
{
	if (!*path || service_names_one_socket(path))
		snprintf(path, CONF_PATH_MAX, "%.*s/", CONF_PATH_MAX - 2, run_dir);
}

static int plan_access(struct service *s, const char *setting, const char *suffix)
{
	char why[CLIENT_ACCESS_WHY], path[CONF_PATH_MAX];
	int err;

	memcpy(path, setting, sizeof(path));
	look_up_name_socket(path, "*", suffix);
	err = client_access_plan_unix(&s->access, &s->conf.export, *path ? path : NULL, why,
				      sizeof(why));
	return err ? log_failed(err, "sockets", why) : 0;
}

/* Settings that name one socket or port, and those for TLS, are only for commands. */
static int adapt_settings(struct service *s)
{
	struct conf_export *c = &s->conf.export;

	if (!s->own) {
		c->tcp[0] = c->tls_certificates[0] = c->tls_psk[0] = 0;
		c->tls = CONF_TLS_OFF;
		choose_directory(c->vhost_user, s->conf.run_dir);
	}
	if (!s->own || (!*c->unix_socket && !*c->tcp))
		choose_directory(c->unix_socket, s->conf.run_dir);
	if (service_names_one_socket(c->unix_socket) && !strcmp(c->unix_socket, c->vhost_user))
		return log_failed(-EINVAL, c->unix_socket,
				  "it is also the vhost-user socket: use another path");
	return plan_access(s, *c->unix_socket ? c->unix_socket : c->vhost_user, "nbd")
		       ?: *c->vhost_user ? plan_access(s, c->vhost_user, "vhost")
					 : 0;
}

void service_init(struct service *s, const struct xbd_conf *conf, void (*run)(struct loop_task *t))
{
	s->conf = *conf;
	list_init(&s->offers);
	list_init(&s->greeters);
	loop_task_init(&s->task, s->tasks, run);
	portal_init(s);
	loop_calls_init(&s->calls, &s->daemon->loop);
	s->by_name = json_object();
}

int service_start(struct service *s)
{
	int err = adapt_settings(s) ?: mailbox_open(s);

	if (err)
		return err;
	if (!s->own) { /* parked clients need not wait for the sockets of all other volumes */
		workers_keep_one(s);
		mailbox_read(s);
		FOR_OFFERS (o, s)
			workers_dispatch(o);
	}
	sockets_restore(s);
	loop_task_wake(&s->task);
	return 0;
}

/* It reads no more news, so that the connections of the workers stay in the mailbox. */
void service_leave(struct service *s)
{
	daemon_stop(s->daemon);
	admin_close(s->admin);
	portal_close(s);
	reception_stop(s);
	mailbox_post_parcels(s);
	if (s->has_store && !s->are_sockets_stored)
		sockets_store(s);
	FOR_OFFERS (o, s)
		sockets_close(o, s->has_store);
}

void service_free(struct service *s)
{
	LIST_FOR_EACH_SAFE (struct offer, o, &s->offers, link)
		offer_free(o);
	if (s->mailbox_poll)
		loop_request_close(&s->daemon->loop, s->mailbox_poll);
	json_decref(s->by_name);
	json_decref(s->offered);
	loop_task_cancel(&s->task);
	portal_free(s);
	loop_calls_free(&s->calls);
}

static int start_host(struct service *s)
{
	int err = daemon_start(s->daemon, 0) ?: service_open_admin(s);

	if (err)
		return err;
	daemon_raise_file_limit();
	s->catalog = catalog_new(&s->conf, &s->task);
	return s->catalog && s->by_name ? service_start(s)
					: log_failed(-ENOMEM, "cannot start", NULL);
}

static bool have_workers_ended(struct daemon *d)
{
	FOR_SERVICE_WORKERS (w, &container_of(d, struct host_service, daemon)->service)
		return false;
	return true;
}

static int stop_host(struct service *s)
{
	int err;

	FOR_SERVICE_WORKERS (w, s)
		workers_dismiss(w);
	service_leave(s);
	if (s->catalog) {
		catalog_wake(s->catalog);
		loop_call_free(&s->catalog->call);
	}
	err = have_workers_ended(s->daemon) ? 0
					    : daemon_finish(s->daemon, have_workers_ended, STOP_MS);
	FOR_SERVICE_WORKERS (w, s) {
		program_kill(&w->program);
		workers_bury(s, w);
	}
	return err ? log_failed(err, "a worker has not stopped", NULL) : 0;
}

int service_run(const struct xbd_conf *conf)
{
	struct host_service *h = calloc(1, sizeof(*h));
	int err, stop_err;

	log_open(LOG_SERVICE, SERVICE_NAME, false);
	if (!h)
		return log_failed(-ENOMEM, "cannot start", NULL);
	h->service = (struct service){.daemon = &h->daemon, .tasks = &h->tasks};
	h->daemon.turn = run_turn;
	loop_tasks_init(&h->tasks, &h->daemon.loop);
	service_init(&h->service, conf, run_host);
	err = start_host(&h->service) ?: daemon_run(&h->daemon);
	stop_err = stop_host(&h->service);
	service_free(&h->service);
	daemon_free(&h->daemon);
	free(h);
	return err ?: stop_err;
}
