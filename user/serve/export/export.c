/* SPDX-License-Identifier: BSD-2-Clause */
/* One volume and its front ends: they open, serve and close in the runs of a task. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/guard.h"
#include "base/minmax.h"
#include "control/meta/clients.h"
#include "serve/export/private.h"
#include "serve/export/worker_private.h"
#include "serve/frontend/nbd/server.h"
#include "serve/frontend/vhost/server.h"
#include "sys/io/log.h"
#include "sys/io/patience.h"

/* For lagging replicas. The service serves on while one catches up: closing answers nobody. */
#define ON_DEMAND_MS 300u
#define PARKED_MS    100u /* ... while clients wait for the next worker */
#define UNFINISHED   "stopped with requests unfinished"

static const struct frontend_ops *const frontend_table[EXPORT_FRONTENDS] = {
	&nbd_frontend, &vhost_frontend, &ublk_frontend, &nvme_frontend};

/* -EINPROGRESS: call it again. */
static int create_frontends(struct export *x)
{
	const struct volume_config *volume = &x->args->volume;
	int err = 0;

	x->frontend_args = (struct frontend_args){
		.conf = volume->conf,
		.volume = volume->volume,
		.name = x->args->export_name,
		.loop = &x->worker->daemon.loop,
		.task = volume->task,
		.calls = &x->worker->hub.calls,
		.blk = &x->vol.blk,
	};
	for (unsigned i = 0; !err && i < EXPORT_FRONTENDS; i++) {
		struct frontend *f = &x->frontends[i];

		f->ops = frontend_table[i];
		f->state = f->state ?: calloc(1, f->ops->state_bytes);
		if (!f->state)
			return log_failed(-ENOMEM, volume->volume, NULL);
		x->nfrontends = max_u64(x->nfrontends, i + 1);
		err = f->ops->create(f->state, &x->frontend_args);
	}
	return err;
}

static int listen_for_clients(struct export *x)
{
	const struct worker_pins *pins = x->worker->cfg.pins;
	char why[UNIX_WHY] = "";
	int err = pins ? pins->listen(pins->ctx, worker_volume_of(x->args)->name, why) : 0;

	if (err)
		return frontend_listen_failed(&x->frontend_args, err, "cannot listen for clients",
					      why);
	FOR_FRONTENDS (f, x)
		if (!err && f->ops->listen)
			err = f->ops->listen(f->state);
	return err;
}

static void accept_clients(struct export *x)
{
	x->accepts = true;
	FOR_FRONTENDS (f, x)
		if (f->ops->accept)
			f->ops->accept(f->state, x->uri, sizeof(x->uri));
	loop_task_wake(x->args->admits);
	export_adopt_parcels(x);
	worker_note_change(worker_volume_of(x->args));
}

static void handle_acquired(void *ctx, const struct handover_verdict *verdict)
{
	struct export *x = ctx;

	if (!x->accepts)
		accept_clients(x);
	export_update_writers(x); /* before a device continues its line */
	FOR_FRONTENDS (f, x)
		if (f->ops->acquired)
			f->ops->acquired(f->state);
	export_resume_device(x, verdict);
	worker_note_change(worker_volume_of(x->args));
}

static void log_line(void *ctx, bool warning, const struct log_subject *about, const char *text)
{
	struct log_source *before = log_select(((struct export *)ctx)->log);

	log_about(about);
	if (warning)
		log_warn("%s", text);
	else
		log_info("%s", text);
	log_about(NULL);
	log_select(before);
}

static const struct volume_ops volume_callbacks = {
	.log = log_line,
	.owned = export_own_epoch,
	.add_status = export_add_status,
	.add_stats = export_add_stats,
	.is_status_ready = export_is_status_ready,
	.is_stalled = export_is_stalled,
	.sync = export_sync_device,
	.control = export_control_frontend,
	.acquired = handle_acquired,
	.overwritten = export_fence_device,
	.is_pinned = export_is_mapped,
	.has_device = export_has_device,
	.has_shared_device = export_has_shared_device,
	.waiting = export_note_wait,
};

static bool has_work(struct export *x)
{
	bool work = volume_has_work(&x->vol);

	FOR_FRONTENDS (f, x)
		work |= f->ops->has_work(f->state);
	return work;
}

static uint64_t now_of(const struct export *x)
{
	return daemon_now(&x->worker->daemon);
}

static void enter_phase(struct export *x, enum export_phase phase)
{
	x->phase = phase;
	loop_task_wake(x->args->volume.task);
}

/* The first error counts. `why`: NULL = it was just logged. */
static void note_error(struct export *x, int err, const char *why)
{
	if (!err || x->err)
		return;
	x->err = err;
	snprintf(x->why, sizeof(x->why), "%.500s", why ?: x->log->last_warning);
}

/* Returns when it is due again. */
static uint64_t follow_device(struct export *x)
{
	return x->err || !x->vol.co ? UINT64_MAX : export_follow_device(x);
}

/* False = not yet. */
static bool disconnect_clients(struct export *x)
{
	bool is_done = true;

	x->frontend_args.process_continues =
		x->worker->cfg.is_for_many && !x->worker->daemon.stopping;
	FOR_FRONTENDS (f, x)
		is_done &= !f->ops->disconnect || f->ops->disconnect(f->state);
	return is_done;
}

/* At once: a callback of the loop would pass a request to the volume that has stopped. */
static void begin_close(struct export *x)
{
	(void)disconnect_clients(x);
	enter_phase(x, EXPORT_CLOSING);
}

static void begin_sync(struct export *x)
{
	volume_begin_stop(&x->vol, x->stop_ms);
	if (volume_is_open(&x->vol))
		enter_phase(x, EXPORT_SYNCING);
	else
		begin_close(x);
}

static unsigned choose_stop_ms(struct export *x)
{
	if (x->parking == PARKING_DONE && (x->vol.is_parked || !x->worker->cfg.pins))
		return PARKED_MS;
	if (GUARD(SERVICE_CLOSES_AT_ONCE, !x->worker->cfg.pins))
		return ON_DEMAND_MS;
	/* Clients reconnect to the next export. Commands wait for demotions. */
	if (x->err || x->worker->is_exit_awaited || export_has_clients(x))
		return VOLUME_STOP_AWAITED_MS;
	return VOLUME_STOP_MS;
}

/* Replies of nodes complete requests, which frees buffers for others. */
static void move_requests(struct export *x)
{
	volume_step(&x->vol);
	FOR_FRONTENDS (f, x)
		f->ops->run(f->state);
	volume_step(&x->vol);
}

/* Clients reconnect to the next export, and a mapped device waits for it. */
static bool leaves_clients(struct export *x)
{
	struct mapped_device d;

	if (!x->vol.co || x->phase != EXPORT_SERVING)
		return false;
	if (!x->err && !x->parking) /* one may have left just before the signal */
		move_requests(x);
	return blk_count_clients(&x->vol.blk, 1) || export_look_up_device(x, &d);
}

static void begin_stop(struct export *x)
{
	if (leaves_clients(x))
		volume_leave_open(&x->vol);
	x->stop_ms = choose_stop_ms(x);
	x->was_fenced = volume_is_fenced(&x->vol);
	blk_set_limits(&x->vol.blk, &(struct rate_limits){0}); /* they would outlast the stop */
	if (x->accepts && volume_is_open(&x->vol) && !x->was_fenced) {
		x->due_ns = now_of(x) +
			    (x->parking == PARKING_DONE ? PARKED_MS : EXPORT_STOP_MS) * NS_MS;
		enter_phase(x, EXPORT_DRAINING);
	} else {
		begin_sync(x);
	}
}

static void fail_start(struct export *x, int err)
{
	note_error(x, err, NULL);
	volume_stop_listening(&x->vol);
	begin_stop(x);
}

static int open_parts(struct export *x)
{
	struct volume_config cfg = x->args->volume;
	int err = export_plan_line(x);

	if (err)
		return log_failed(err, cfg.conf->run_dir, ADMIN_PATH_LONG);
	err = create_frontends(x);
	if (err)
		return err;
	cfg.channels_max = cfg.conf->export.connections_max + VHOST_CLIENTS_MAX + 1; /* and ublk */
	if (*cfg.conf->export.tcp)
		cfg.channels_max += NBD_UNIX_RESERVE;
	if (!x->worker->cfg.pins)
		cfg.channels_max += META_GRANT_CLIENTS_MAX;
	err = volume_open(&x->vol, &x->worker->daemon.loop, &cfg, &volume_callbacks, x);
	if (err)
		log_warn("%s", x->vol.why);
	x->vol.blk.history.line = &x->line.id;
	return err;
}

/* -EAGAIN: a socket is in use, perhaps by a process that was just killed. */
static int open_sockets(struct export *x)
{
	bool may_retry = x->tries++ < PATIENCE_TRIES;
	int err = volume_listen(&x->vol);

	x->frontend_args.may_retry = may_retry;
	if (err == -XBD_EINUSE || err == -EADDRINUSE)
		err = may_retry ? -EAGAIN : err;
	if (err && err != -EAGAIN)
		log_warn("%s", x->vol.why);
	if (err)
		return err;
	err = listen_for_clients(x);
	if (err) /* no command may reach a volume that has not started */
		volume_stop_listening(&x->vol);
	return err == -EADDRINUSE && may_retry ? -EAGAIN : err;
}

static void lock_memory(struct worker *w)
{
	if (!w->has_locked_memory || !w->cfg.is_for_many)
		daemon_lock_memory(&w->daemon, w->cfg.is_for_many);
	w->has_locked_memory = true;
}

/* The volume starts last: an export that cannot start must not have fenced another one. */
static void try_to_start(struct export *x)
{
	const struct volume_config *cfg = &x->args->volume;
	const struct pin *pin = &worker_volume_of(x->args)->pin;
	int err = now_of(x) < x->due_ns ? -EAGAIN : open_sockets(x);

	if (err == -EAGAIN && x->tries <= PATIENCE_TRIES) {
		if (now_of(x) >= x->due_ns)
			x->due_ns = now_of(x) + PATIENCE_MS * NS_MS;
		loop_task_wake_at(cfg->task, x->due_ns);
		return;
	}
	if (!err && pin->before_opening)
		err = pin->before_opening(pin->ctx);
	if (err) {
		fail_start(x, err);
		return;
	}
	export_adopt_device(x, export_has_parked_device(x));
	export_adopt_writers(x);
	if (x->vol.stands_by) /* first, so that the opening knows the records of parked writers */
		accept_clients(x);
	volume_start(&x->vol);
	if (cfg->snapshot)
		handle_acquired(x, &(struct handover_verdict){0});
	lock_memory(x->worker);
	enter_phase(x, EXPORT_SERVING);
}

static void start_export(struct export *x)
{
	int err = x->phase == EXPORT_NEW ? open_parts(x) : 0;

	if (err == -EINPROGRESS)
		return;
	x->phase = EXPORT_LISTENING;
	if (err)
		fail_start(x, err);
	else
		try_to_start(x);
}

static void send_and_wait(struct export *x, uint64_t until)
{
	uint64_t deadline = min_u64(follow_device(x), until);

	deadline = min_u64(deadline, volume_send(&x->vol));
	if (has_work(x))
		loop_task_wake(x->vol.task);
	else
		loop_task_wake_at(x->vol.task, deadline);
}

static void continue_parking(struct export *x)
{
	bool is_quiet = export_pause(x, true);

	if (!is_quiet && now_of(x) < x->park_until_ns && !x->worker->daemon.hurry) {
		send_and_wait(x, x->park_until_ns);
	} else if (!is_quiet && x->parking == PARKING_TRIES) {
		x->parking = PARKING_NONE;
		loop_task_wake(x->args->admits);
		(void)export_pause(x, false);
		send_and_wait(x, 0);
	} else {
		export_park(x, is_quiet);
		x->parking = PARKING_DONE;
		x->is_stopping = true;
		begin_stop(x);
	}
}

static void serve_clients(struct export *x)
{
	int err;

	move_requests(x);
	if (GUARD(EPOCHS_BEFORE_HANDOVER, true)) /* one may follow in this iteration */
		export_follow_epochs(x);
	err = x->vol.snapshot ? 0 : volume_run_standby(&x->vol);
	if (!err && x->parking) {
		continue_parking(x);
		return;
	}
	if (!err) {
		send_and_wait(x, UINT64_MAX);
		return;
	}
	if (x->vol.why[0])
		log_warn("%s", x->vol.why);
	note_error(x, err, x->vol.why[0] ? x->vol.why : xbd_strerror(err));
	begin_stop(x);
}

static void drain_clients(struct export *x)
{
	bool drained = true;

	move_requests(x);
	FOR_FRONTENDS (f, x)
		drained &= f->ops->drain(f->state);
	if (!drained && !x->worker->daemon.hurry && now_of(x) < x->due_ns) {
		send_and_wait(x, x->due_ns);
		return;
	}
	x->is_unfinished = !drained;
	if (!drained)
		log_warn(UNFINISHED);
	begin_sync(x);
}

static void sync_replicas(struct export *x)
{
	volume_step(&x->vol);
	(void)follow_device(x); /* a resync can begin an epoch, which the next export must know */
	volume_continue_stop(&x->vol, !x->is_unfinished && !x->worker->daemon.hurry);
	if (volume_is_open(&x->vol))
		loop_task_wake_at(x->vol.task, volume_send_stopping(&x->vol));
	else
		begin_close(x);
}

/* False = not yet. */
static bool close_export(struct export *x)
{
	if (!disconnect_clients(x))
		return false;
	FOR_FRONTENDS (f, x)
		f->ops->destroy(f->state);
	volume_close(&x->vol);
	FOR_FRONTENDS (f, x)
		free(f->state);
	note_error(x, x->was_fenced ? -XBD_EFENCED : 0, xbd_strerror(-XBD_EFENCED));
	waiting_report(&x->waiting, true, NULL);
	export_prune_writers(x);
	if (x->line.id)
		export_leave_device(x, x->err == -XBD_EFENCED || x->err == -EIDRM);
	note_error(x, x->is_unfinished ? -ETIMEDOUT : 0, UNFINISHED);
	if (!x->err)
		log_info("stopped");
	return true;
}

bool export_step(struct export *x)
{
	if (x->is_stopping && x->phase <= EXPORT_SERVING)
		begin_stop(x);
	switch (x->phase) {
	case EXPORT_NEW:
	case EXPORT_LISTENING:
		start_export(x);
		break;
	case EXPORT_SERVING:
		serve_clients(x);
		break;
	case EXPORT_DRAINING:
		drain_clients(x);
		break;
	case EXPORT_SYNCING:
		sync_replicas(x);
		break;
	case EXPORT_CLOSING:
		return close_export(x);
	}
	return false;
}

struct export *export_new(struct worker *w, const struct export_args *args, struct log_source *log)
{
	struct export *x = calloc(1, sizeof(*x));

	XBD_ASSERT(args->volume.task && args->volume.hub == &w->hub);
	if (!x)
		return NULL;
	x->worker = w;
	x->args = args;
	x->log = log;
	x->waiting = (struct waiting){args->volume.conf->run_dir, args->volume.volume};
	enter_phase(x, EXPORT_NEW);
	return x;
}

void export_stop(struct export *x)
{
	x->is_stopping = true;
	loop_task_wake(x->args->volume.task);
}
