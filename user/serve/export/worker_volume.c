/* SPDX-License-Identifier: BSD-2-Clause */
/* The life of one volume in a worker: it is looked up, waits, is exported, and may start over. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/crc32c.h"
#include "base/guard.h"
#include "base/minmax.h"
#include "base/time.h"
#include "control/query/look_up.h"
#include "serve/export/private.h"
#include "serve/export/worker_private.h"
#include "sys/io/service.h"
#include "volume/notice.h"

#define RETRY_NS NS_S
/* Between the retries of all volumes, so that they leave CPU time. */
#define RETRY_GAP_NS (25 * NS_MS)
#define LINGER_NS    (2 * NS_S)

static bool is_alone(const struct worker_volume *v)
{
	return !v->worker->cfg.is_for_many;
}

static void set_phase(struct worker_volume *v, enum worker_phase phase)
{
	v->phase = phase;
	if (is_alone(v))
		loop_signals_block(phase != PHASE_LOOKING_UP && phase != PHASE_WAITING);
}

static void end_wait(struct worker_volume *v)
{
	volume_end_watch(v->watcher);
	v->watcher = NULL;
	export_report_wait(v->worker, &v->waiting, true, NULL);
	lock_holder_free(v->notice);
	v->notice = NULL;
	v->why[0] = 0;
}

static void drop_look_up(struct worker_volume *v)
{
	if (v->look_up)
		loop_call_free(&v->look_up->call);
	v->look_up = NULL;
}

void worker_volume_free(struct worker_volume *v)
{
	XBD_ASSERT(v->phase == PHASE_FAILED);
	waiting_report(&v->waiting, false, NULL);
	v->worker->nvolumes--;
	loop_task_wake(&v->worker->report);
	list_remove(&v->link);
	free(v);
}

/* The process goes on, so no service manager shows the failure. */
static void report_failure(struct worker_volume *v)
{
	char text[CLUSTER_WHY_MAX + 3 * XBD_NAME_MAX + 96];

	snprintf(text, sizeof(text),
		 "it has failed in worker %s, and waits for \"xbd worker add\" or \"remove\": %s",
		 v->worker->name, v->why);
	waiting_report(&v->waiting, false, text);
}

/* A failure stays in the list, with its cause. Otherwise v is freed. */
static void end_volume(struct worker_volume *v, int err)
{
	struct worker *w = v->worker;
	bool has_failed = err && err != -EIDRM && err != -EMEDIUMTYPE;

	if (v->request.on_demand) { /* the next client opens it again */
		w->demand.ended(w->demand.ctx, v, err);
		w->result = err == -ETIMEDOUT && w->daemon.stopping ? err : w->result;
		has_failed = false;
	}
	if (is_alone(v) || (has_failed && !v->is_optional))
		w->result = err;
	if (has_failed && v->is_removed)
		w->linger_until = daemon_now(&w->daemon) + LINGER_NS;
	w->nactive--;
	loop_task_wake(&w->report);
	loop_task_cancel(&v->task);
	drop_look_up(v);
	v->phase = PHASE_FAILED;
	if (!has_failed)
		worker_volume_free(v);
	else if (!is_alone(v) && !v->is_stopping)
		report_failure(v);
}

static void refuse(struct worker_volume *v, int err, const char *why)
{
	end_wait(v);
	snprintf(v->why, sizeof(v->why), "%s", why);
	if (is_alone(v))
		v->request.hooks->refuse(v->request.ctx, err, why);
	else
		log_warn("%s", why);
	end_volume(v, -ECANCELED);
}

/* An export that a host starts by itself waits: the volume may have moved while it was down. */
static enum volume_opener choose_opener(const struct worker_request *r)
{
	if (r->on_demand)
		return r->takes_over ? OPEN_SUMMONED : OPEN_ON_DEMAND;
	if (r->stands_by)
		return OPEN_STANDBY;
	if (r->waits)
		return OPEN_WAITING;
	return r->takes_over || r->declares_lost ? OPEN_FORCED : OPEN_IF_FREE;
}

static void begin_look_up(struct worker_volume *v, unsigned timeout_ms)
{
	struct volume_opening *o = &v->look_up->opening;

	o->opener = opener_rules(v->look_up->opener).check;
	o->timeout_ms = timeout_ms;
	o->is_refused = o->is_admitted = false;
	v->retry_at = 0;
	set_phase(v, PHASE_WAITING);
	loop_task_wake(&v->task);
}

/* A note that each attempt repeats is logged once. */
static void log_note(struct worker_volume *v, const char *text)
{
	uint32_t sum = crc32c(0, text, strlen(text));

	for (unsigned i = 0; i < LOOK_UP_NOTES_MAX && v->notes[i] != sum; i++) {
		if (v->notes[i])
			continue;
		v->notes[i] = sum;
		log_warn("%s", text);
		return;
	}
}

static void report_notes(struct worker_volume *v)
{
	char **notes = v->look_up->notes;

	for (unsigned i = 0; i < LOOK_UP_NOTES_MAX && notes[i]; i++) {
		if (is_alone(v) && !v->request.waits)
			v->request.hooks->note(v->request.ctx, notes[i]);
		else
			log_note(v, notes[i]);
		free(notes[i]);
		notes[i] = NULL;
	}
}

void worker_volume_report_wait(struct worker_volume *v, bool is_normal, const char *why)
{
	const struct look_up *l = v->look_up;
	struct hub *hub = &v->worker->hub;
	char text[CLUSTER_WHY_MAX + 16];

	snprintf(v->why, sizeof(v->why), "%s", why);
	/* first, so that status agrees with a log line as soon as that appears */
	export_report_wait(v->worker, &v->waiting, is_normal, why);
	if (!is_normal && !v->notice && hub_notices(hub))
		v->notice = notice_new(hub_notices(hub), hub->conf, v->name);
	if (v->notice)
		notice_set_waiting(&v->notice, hub->conf, v->name, is_normal ? NULL : why,
				   l->opener == OPEN_PARKED && !strchr(v->name, '@')
					   ? &l->opening.volume
					   : NULL);
	snprintf(text, sizeof(text), "%s: waiting", why);
	if (v->request.waits)
		log_info("%s", why);
	else if (is_alone(v))
		v->request.hooks->note(v->request.ctx, text);
	else
		log_warn("%s", text);
}

static struct volume_config make_config(struct worker_volume *v)
{
	struct volume_config cfg = volume_plan_config(&v->look_up->plan, &v->look_up->conf);

	cfg.opener = v->look_up->opener;
	cfg.hub = &v->worker->hub;
	cfg.task = &v->task;
	return cfg;
}

static bool is_plain_standby(const struct worker_volume *v)
{
	const struct conf_export *c = &v->look_up->conf.export;

	return v->request.stands_by && !v->request.read_only && !*c->tcp && !*c->unix_socket;
}

static void begin_wait(struct worker_volume *v)
{
	struct look_up *l = v->look_up;
	bool is_owned = l->plan.shards && (l->err == -EBUSY || l->err == -XBD_EINUSE);
	struct volume_config cfg = make_config(v);
	struct worker *w = v->worker;

	if (is_owned)
		cluster_fail(&l->cl, l->err, "another %s uses volume %s: waiting until it stops",
			     l->err == -EBUSY ? "host" : "process", cfg.volume);
	if (strcmp(v->why, l->cl.why))
		worker_volume_report_wait(v, is_owned || l->err == -EMEDIUMTYPE, l->cl.why);
	if (l->is_in_service && is_alone(v) && is_plain_standby(v))
		service_tell("READY=1"); /* the service does its job meanwhile */
	if (is_owned && l->err == -EBUSY)
		v->watcher = volume_begin_watch(&w->daemon.loop, &cfg);
	if (!v->watcher)
		v->retry_at = w->retry_at =
			max_u64(daemon_now(&w->daemon) + RETRY_NS, w->retry_at + RETRY_GAP_NS);
	set_phase(v, PHASE_WAITING);
	loop_task_wake(&v->task);
}

static bool has_parked_clients(struct worker_volume *v)
{
	return intake_find_parked(&v->demand.intake, &(struct xbd_uuid){0});
}

static void follow_intake(struct worker_volume *v)
{
	struct look_up *l = v->look_up;
	enum volume_opener before = l->opener;
	struct xbd_uuid volume;

	l->opener = intake_find_parked(&v->demand.intake, &volume) ? OPEN_PARKED
								   : choose_opener(&v->request);
	l->opening.volume = GUARD(PARKED_FOLLOWS_RENAME, true) ? volume : (struct xbd_uuid){0};
	if (l->opener != before) /* the notice changes */
		v->why[0] = 0;
	(void)intake_begin_naming(&v->demand.intake);
}

static void continue_wait(struct worker_volume *v)
{
	int err;

	if (v->watcher && volume_continue_watch(v->watcher))
		return;
	if (!v->watcher && daemon_now(&v->worker->daemon) < v->retry_at) {
		loop_task_wake_at(&v->task, v->retry_at);
		return;
	}
	volume_end_watch(v->watcher);
	v->watcher = NULL;
	set_phase(v, PHASE_LOOKING_UP);
	if (v->request.on_demand)
		follow_intake(v);
	err = loop_call_start(&v->worker->hub.calls, &v->look_up->call);
	if (err)
		refuse(v, err, err == -ENOMEM ? "out of memory" : "too many open files");
}

static void open_export(struct worker_volume *v)
{
	set_phase(v, PHASE_OPEN);
	v->export = export_new(v->worker, &v->args, &v->log);
	if (!v->export)
		end_volume(v,
			   SET_WHY(v->why, log_failed(-ENOMEM, v->label, NULL), "out of memory"));
}

static void plan_export(struct worker_volume *v)
{
	const struct worker_request *r = &v->request;
	const struct look_up *l = v->look_up;
	bool yields = l->opening.opener == OPENER_WAITING && !r->declares_lost;
	struct volume_config *cfg = &v->args.volume;

	v->args = (struct export_args){
		.volume = make_config(v),
		.export_name = r->export_name ?: r->name,
		.awaits_promotion = r->waits && !is_alone(v),
		.parcels = r->on_demand ? &v->demand.intake.ready : NULL,
		.grants = &v->demand.grants,
		.admits = r->on_demand ? &v->demand.task : NULL,
		.ctx = r->ctx,
		.before_opening = r->hooks ? r->hooks->before_opening : NULL,
	};
	cfg->free_epoch = r->on_demand || GUARD(WAITING_YIELDS, yields) ? l->opening.epoch : 0;
	cfg->read_only |= r->read_only;
	if (l->is_named)
		intake_admit_named(&v->demand.intake);
	if (r->declares_lost) /* holds once: a standby looks the volume up again */
		cfg->digest = 0;
}

/* A rename that this host has missed leaves the volume open under its former name. */
static void check_former_name(struct worker_volume *v)
{
	struct look_up *l = v->look_up;

	FOR_WORKER_VOLUMES (other, v->worker)
		if (other->export && export_has_connections(other->export) && !l->plan.snapshot &&
		    GUARD(FORMER_NAME_EXPLAINED,
			  uuid_equal(&other->export->vol.cfg->uuid, &l->plan.v.uuid)))
			l->err = cluster_fail(
				&l->cl, -XBD_EINUSE,
				"%s is in use on this host by clients of its former name "
				"%s: stop them, or use another host",
				v->name, other->name);
}

static void finish_look_up(struct worker_volume *v)
{
	const struct worker_request *r = &v->request;
	struct look_up *l = v->look_up;

	report_notes(v);
	if (l->opener != OPEN_PARKED && has_parked_clients(v)) { /* they have come meanwhile */
		begin_look_up(v, l->opening.timeout_ms);
		return;
	}
	if (l->is_worth_waiting) {
		begin_wait(v);
		return;
	}
	end_wait(v);
	if (!l->err && l->opener == OPEN_ON_DEMAND)
		check_former_name(v);
	if (l->err == -EBUSY && l->opening.is_admitted)
		cluster_fail(&l->cl, l->err,
			     "another host serves volume %s: add --standby to follow it, or "
			     "--take-over to fence it",
			     r->name);
	if (l->err) {
		refuse(v, l->err, l->cl.why);
	} else if (r->hooks && r->hooks->prepare(r->ctx, &l->plan)) {
		end_volume(v, -ECANCELED);
	} else {
		plan_export(v);
		open_export(v);
	}
}

static void finish_export(struct worker_volume *v)
{
	unsigned timeout_ms = v->look_up ? v->look_up->opening.timeout_ms : 0;
	bool may_restart = v->look_up && !v->is_stopping;
	int err = v->export->err;

	v->is_optional &= !v->export->accepts;
	v->demand.was_open = v->export->accepts;
	v->demand.is_parked = v->export->vol.is_parked;
	v->demand.has_lost_close = volume_close_is_lost(&v->export->vol);
	if (err)
		snprintf(v->why, sizeof(v->why), "%s", v->export->why);
	free(v->export);
	v->export = NULL;
	/* No request has run, and the nodes answer by now. */
	if (err == -XBD_ESTALE && timeout_ms == LOOK_UP_QUICK_MS) {
		timeout_ms = LOOK_UP_PATIENT_MS;
		err = -ERESTART;
	}
	/* It waits for a promotion. A single export exits, and its unit restarts it for that. */
	if (err == -EMEDIUMTYPE && may_restart && v->args.awaits_promotion) {
		v->look_up->opener = choose_opener(&v->request);
		err = -ERESTART;
	}
	/* Waiting exports on several hosts find the volume free at the same time. */
	if (err == -ERESTART && may_restart) {
		v->why[0] = 0;
		begin_look_up(v, timeout_ms);
	} else if (err && may_restart && !v->demand.was_open && has_parked_clients(v)) {
		v->look_up->err = cluster_fail(&v->look_up->cl, -EAGAIN, "%s", v->why);
		v->why[0] = 0;
		begin_wait(v);
	} else {
		end_volume(v, err == -ERESTART && v->is_stopping ? 0 : err);
	}
}

static void give_up(struct worker_volume *v)
{
	end_wait(v);
	log_info("stopped");
	end_volume(v, 0);
}

static void run_volume(struct loop_task *t)
{
	struct worker_volume *v = container_of(t, struct worker_volume, task);

	log_select(&v->log);
	if (v->phase == PHASE_OPEN) {
		if (export_step(v->export))
			finish_export(v);
	} else if (v->is_stopping) {
		give_up(v);
	} else if (v->phase == PHASE_WAITING) {
		continue_wait(v);
	} else if (loop_call_take(&v->look_up->call)) {
		finish_look_up(v);
	}
	log_select(NULL);
}

void worker_volume_stop(struct worker_volume *v)
{
	XBD_ASSERT(v->phase != PHASE_FAILED);
	v->is_stopping = true;
	if (v->export && v->request.on_demand && export_has_connections(v->export))
		export_begin_parking(v->export, EXPORT_STOP_MS, PARKING_INSISTS);
	else if (v->export)
		export_stop(v->export);
	loop_task_wake(&v->task);
}

enum worker_state worker_volume_state(const struct worker_volume *v)
{
	const struct export *x = v->export;

	if (v->phase == PHASE_FAILED)
		return WORKER_FAILED;
	if (v->is_stopping || v->demand.state.is_overdue ||
	    (x && x->accepts && x->phase != EXPORT_SERVING))
		return WORKER_STOPPING;
	if (!x || !x->accepts)
		return v->why[0] ? WORKER_WAITING : WORKER_STARTING;
	if (volume_is_fenced(&x->vol))
		return WORKER_FENCED;
	return x->vol.stands_by ? WORKER_STANDBY : WORKER_READY;
}

static bool make_look_up(struct worker_volume *v)
{
	struct look_up *l = look_up_new(&v->worker->hub, &v->task, v->name);

	v->look_up = l;
	if (!l)
		return false;
	look_up_adapt_settings(l, v->label, v->request.on_demand);
	l->waits = v->request.waits;
	l->opener = choose_opener(&v->request);
	l->declares_lost = v->request.declares_lost;
	/* The unit of a deleted volume must not block the boot: it fails and retries. */
	l->needs_record = is_alone(v) && getenv("NOTIFY_SOCKET");
	return true;
}

bool worker_volume_add(struct worker *w, const struct worker_request *r,
		       const struct export_args *given)
{
	struct worker_volume *v = calloc(1, sizeof(*v) + strlen(r->name) + 1);

	if (!v)
		return false;
	v->worker = w;
	v->request = *r;
	v->request.name = memcpy(v->name, r->name, strlen(r->name) + 1);
	view_plan_label(r->name, v->label);
	v->log.name = v->label;
	v->waiting = (struct waiting){w->cfg.conf->run_dir, v->label};
	intake_init(&v->demand.intake);
	loop_task_init(&v->task, &w->tasks, run_volume);
	if (!given && !make_look_up(v)) {
		free(v);
		return false;
	}
	list_append(&w->volumes, &v->link);
	w->nvolumes++;
	w->nactive++;
	loop_task_wake(&w->report);
	if (!given) {
		begin_look_up(v, LOOK_UP_QUICK_MS);
		return true;
	}
	v->args = *given;
	v->args.volume.hub = &w->hub;
	v->args.volume.task = &v->task;
	open_export(v);
	return true;
}
