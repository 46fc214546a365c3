/* SPDX-License-Identifier: BSD-2-Clause */
/* The export daemon: startup, loop iteration and shutdown of one volume and its front ends. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "control/admin/json.h"
#include "base/error.h"
#include "serve/export/private.h"
#include "serve/frontend/nbd/server.h"
#include "serve/frontend/vhost/server.h"
#include "sys/io/log.h"
#include "sys/io/patience.h"
#include "sys/io/service.h"

#define STOP_MS 5000u /* timeout for requests in flight at shutdown */

static const struct frontend_ops *const frontend_table[EXPORT_FRONTENDS] = {
	&nbd_frontend, &vhost_frontend, &ublk_frontend};

#define FOR_FRONTENDS(f, x)                                                                        \
	for (struct frontend *f = (x)->frontends; f < (x)->frontends + (x)->nfrontends; f++)

static int create_frontends(struct export *x)
{
	const struct volume_config *volume = &x->args->volume;
	int err = 0;

	x->frontend_args = (struct frontend_args){
		.conf = volume->maintenance ? NULL : volume->conf,
		.volume = volume->volume,
		.name = x->args->export_name ? x->args->export_name : volume->volume,
		.loop = &x->daemon.loop,
		.blk = &x->vol.blk,
	};
	for (unsigned i = 0; !err && i < EXPORT_FRONTENDS; i++) {
		struct frontend f = {frontend_table[i], calloc(1, frontend_table[i]->state_bytes)};

		if (!f.state)
			return log_failed(-ENOMEM, volume->volume, NULL);
		x->frontends[x->nfrontends++] = f;
		err = f.ops->create(f.state, &x->frontend_args);
	}
	return err;
}

static int listen_for_clients(struct export *x)
{
	unsigned tries = 0;
	int err;

	do {
		err = 0;
		x->frontend_args.may_retry = tries < PATIENCE_TRIES;
		FOR_FRONTENDS (f, x)
			err = err ? err : f->ops->listen(f->state);
	} while (patience(err, &tries));
	return err;
}

static void accept_clients(struct export *x)
{
	char uri[EXPORT_URI_MAX];

	x->accepts = true;
	FOR_FRONTENDS (f, x) {
		f->ops->accept(f->state, uri, sizeof(uri));
	}
	log_ready(uri);
}

static void handle_acquired(void *ctx)
{
	struct export *x = ctx;

	if (!x->accepts)
		accept_clients(x);
	export_update_writers(x); /* before a device continues its line */
	FOR_FRONTENDS (f, x)
		if (f->ops->acquired)
			f->ops->acquired(f->state);
	export_resume_device(x);
}

static void log_line(void *ctx, bool warning, const struct log_subject *about, const char *text)
{
	log_about(about);
	if (warning)
		log_warn("%s", text);
	else
		log_info("%s", text);
	log_about(NULL);
}

void export_report_wait(struct waiting *w, bool well, const char *text)
{
	char status[VOLUME_WHY_MAX];

	if (!text && !w->is_reported)
		return;
	waiting_report(w, well, text);
	snprintf(status, sizeof(status), "STATUS=%s", text ?: "");
	service_tell(status);
}

static void report_wait(void *ctx, bool well, const char *text)
{
	export_report_wait(&((struct export *)ctx)->waiting, well, text);
}

static unsigned count_clients(struct export *x)
{
	unsigned n = 0;

	FOR_FRONTENDS (f, x)
		n += f->ops->count_clients(f->state);
	return n;
}

static void add_status(void *ctx, json_t *reply)
{
	struct export *x = ctx;
	char backend[DEVICE_BACKEND_MAX];

	export_format_backend(x, backend, sizeof(backend));
	json_object_set_new(reply, "backend", json_string(backend));
	export_add_device_status(x, reply);
	FOR_FRONTENDS (f, x)
		f->ops->add_status(f->state, reply);
	json_object_set_new(reply, "clients", json_integer(count_clients(x)));
}

static bool is_stalled(void *ctx)
{
	struct export *x = ctx;
	bool stalled = x->awaits_reconnect || x->stale_backend[0];

	FOR_FRONTENDS (f, x)
		stalled |= f->ops->is_stalled && f->ops->is_stalled(f->state);
	return stalled;
}

static void add_stats(void *ctx, json_t *reply)
{
	struct latencies whole = {0}, replicas = {0};
	json_t *latency = admin_json_latency();

	FOR_FRONTENDS (f, (struct export *)ctx) {
		const struct blk_stats *stats = f->ops->get_stats(f->state);

		f->ops->add_stats(f->state, reply);
		if (stats) {
			latencies_add(&whole, &stats->whole);
			latencies_add(&replicas, &stats->replicas);
		}
	}
	admin_json_add_latencies(latency, "whole", &whole);
	admin_json_add_latencies(latency, "replicas", &replicas);
	json_object_set_new(reply, "latency", latency);
}

static json_t *control_frontend(void *ctx, const json_t *req)
{
	const char *action = json_string_value(json_object_get(req, "action"));
	struct export *x = ctx;
	json_t *reply = NULL;

	/* The connection of the kernel's NBD client looks like any other. */
	if (action && !strcmp(action, "connected")) {
		export_connect_device(x);
		return json_object();
	}
	FOR_FRONTENDS (f, x)
		if (!reply && action && f->ops->control)
			reply = f->ops->control(f->state, action, req);
	return reply ?: json_pack("{s:s}", "error", "this export does not support this action");
}

static void follow_device(struct export *x)
{
	if (!x->err && x->vol.co && !x->args->volume.maintenance)
		export_follow_device(x);
}

static bool continue_stop(void *ctx)
{
	struct export *x = ctx;

	follow_device(x); /* a resync can begin an epoch, which the next export must know */
	return !x->daemon.hurry;
}

static const struct volume_ops volume_callbacks = {
	.log = log_line,
	.continue_stop = continue_stop,
	.owned = export_own_epoch,
	.add_status = add_status,
	.add_stats = add_stats,
	.is_stalled = is_stalled,
	.control = control_frontend,
	.acquired = handle_acquired,
	.is_pinned = export_is_mapped,
	.has_device = export_has_device,
	.waiting = report_wait,
};

static bool has_work(struct export *x)
{
	bool work = volume_has_work(&x->vol);

	FOR_FRONTENDS (f, x)
		work |= f->ops->has_work(f->state);
	return work;
}

static int export_turn(struct daemon *d, bool may_sleep)
{
	struct export *x = container_of(d, struct export, daemon);
	/* Receive: messages of nodes and requests of clients go to the coordinator. */
	int err = loop_receive(&d->loop, may_sleep && !has_work(x));

	volume_receive(&x->vol);
	/* Step: replies of nodes complete requests, which frees buffers for others. */
	volume_step(&x->vol);
	FOR_FRONTENDS (f, x)
		f->ops->run(f->state);
	volume_step(&x->vol);
	x->err = d->stopping || x->vol.snapshot ? x->err : volume_run_standby(&x->vol);
	if (x->err && !d->stopping) {
		if (x->vol.why[0])
			log_warn("%s", x->vol.why);
		daemon_stop(d);
	}
	follow_device(x);
	/* Send what all of these have for the nodes. */
	if (volume_is_open(&x->vol))
		daemon_wake_at(d, volume_send(&x->vol));
	return err;
}

/* The volume starts last: an export that cannot start must not have fenced another one. */
static int start_all(struct export *x)
{
	struct volume_config cfg = x->args->volume;
	int err = daemon_start(&x->daemon, cfg.conf->spin_us);

	if (err)
		return err;
	err = export_plan_line(x);
	if (err)
		return log_failed(err, cfg.conf->run_dir, ADMIN_PATH_LONG);
	err = create_frontends(x);
	if (err)
		return err;
	cfg.channels_max = cfg.conf->export.connections_max + VHOST_CLIENTS_MAX + 1; /* and ublk */
	if (*cfg.conf->export.tcp)
		cfg.channels_max += NBD_UNIX_RESERVE;
	err = volume_open(&x->vol, &x->daemon.loop, &cfg, &volume_callbacks, x);
	if (err) {
		log_warn("%s", x->vol.why);
		return err;
	}
	err = cfg.maintenance ? 0 : listen_for_clients(x);
	if (!err && x->args->before_opening)
		err = x->args->before_opening(x->args->ctx);
	if (err)
		return err;
	if (!cfg.maintenance) {
		export_adopt_device(x);
		export_adopt_writers(x);
	}
	volume_start(&x->vol);
	if (cfg.stands_by)
		accept_clients(x);
	if (cfg.snapshot)
		handle_acquired(x);
	return 0;
}

static bool drain_frontends(struct daemon *d)
{
	struct export *x = container_of(d, struct export, daemon);
	bool drained = true;

	FOR_FRONTENDS (f, x)
		drained &= f->ops->drain(f->state);
	return drained;
}

/* Clients reconnect to the next export. Commands wait for maintenance and demotions. */
static bool is_stop_awaited(struct export *x)
{
	return x->err || x->args->volume.maintenance || (x->accepts && count_clients(x));
}

static int stop_all(struct export *x)
{
	unsigned timeout_ms = is_stop_awaited(x) ? VOLUME_STOP_AWAITED_MS : VOLUME_STOP_MS;
	int err = 0;

	blk_set_limits(&x->vol.blk, &(struct rate_limits){0}); /* they would outlast STOP_MS */
	if (x->accepts && volume_is_open(&x->vol) && !volume_is_fenced(&x->vol))
		err = daemon_finish(&x->daemon, drain_frontends, STOP_MS);
	if (err)
		log_warn("stopped with requests unfinished");
	volume_stop(&x->vol, timeout_ms);
	FOR_FRONTENDS (f, x) {
		while (f->ops->disconnect && !f->ops->disconnect(f->state))
			(void)loop_receive(&x->daemon.loop, true);
		f->ops->destroy(f->state);
	}
	volume_close(&x->vol);
	FOR_FRONTENDS (f, x)
		free(f->state);
	return err;
}

int export_run(const struct export_args *args)
{
	struct export *x = calloc(1, sizeof(*x));
	int err, stop_err;

	log_open(LOG_EXPORT, args->volume.volume, args->quiet);
	if (!x)
		return log_failed(-ENOMEM, args->volume.volume, NULL);
	x->daemon.turn = export_turn;
	x->args = args;
	x->waiting = (struct waiting){args->volume.conf->run_dir, args->volume.volume};
	err = start_all(x);
	if (!err)
		err = daemon_run(&x->daemon);
	if (!err)
		err = x->err;
	if (!err && volume_is_fenced(&x->vol))
		err = -XBD_EFENCED;
	stop_err = stop_all(x);
	report_wait(x, true, NULL);
	export_prune_writers(x);
	if (x->line.id)
		export_leave_device(x, err == -XBD_EFENCED || err == -EIDRM);
	daemon_free(&x->daemon);
	export_wait_for_unmaps();
	free(x);
	err = err ? err : stop_err;
	if (!err)
		log_info("stopped");
	return err;
}
