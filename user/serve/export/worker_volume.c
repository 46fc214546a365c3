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
#include "volume/notice.h"

#define RETRY_NS NS_S
/* Between the retries of all volumes, so that they leave CPU time. */
#define RETRY_GAP_NS (25 * NS_MS)

static void end_wait(struct worker_volume *v)
{
	waiting_report(&v->waiting, true, NULL);
	lock_holder_free(v->notice);
	v->notice = NULL;
	v->why[0] = 0;
}

/* Frees v. */
static void end_volume(struct worker_volume *v, int err)
{
	struct worker *w = v->worker;

	w->demand.ended(w->demand.ctx, v, err);
	if (err == -ETIMEDOUT && w->daemon.stopping)
		w->result = err;
	loop_task_cancel(&v->task);
	loop_call_free(&v->look_up->call);
	w->nvolumes--;
	list_remove(&v->link);
	log_select(NULL);
	free(v);
}

static void refuse(struct worker_volume *v, int err, const char *why)
{
	end_wait(v);
	snprintf(v->why, sizeof(v->why), "%s", why);
	if (v->pin.refuse)
		v->pin.refuse(v->pin.ctx, err, why);
	else
		log_warn("%s", why);
	end_volume(v, -ECANCELED);
}

/* --lost must get through where a standby for parked clients would wait for a majority. */
static enum volume_opener choose_opener(const struct worker_volume *v, bool has_parked)
{
	const struct pin *pin = &v->pin;

	if (v->worker->cfg.pins && pin->takes_over)
		return OPEN_FORCED;
	if (has_parked)
		return OPEN_PARKED;
	if (!v->worker->cfg.pins)
		return pin->takes_over ? OPEN_SUMMONED : OPEN_ON_DEMAND;
	return pin->stands_by || pin->waits ? OPEN_STANDBY : OPEN_IF_FREE;
}

static void begin_look_up(struct worker_volume *v, unsigned timeout_ms)
{
	v->look_up->opening.timeout_ms = timeout_ms;
	v->retry_at = 0;
	v->phase = PHASE_WAITING;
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
		log_note(v, notes[i]);
		free(notes[i]);
		notes[i] = NULL;
	}
}

void worker_volume_report_wait(struct worker_volume *v, bool is_normal, const char *why)
{
	const struct look_up *l = v->look_up;
	struct hub *hub = &v->worker->hub;

	snprintf(v->why, sizeof(v->why), "%s", why);
	/* first, so that status agrees with a log line as soon as that appears */
	waiting_report(&v->waiting, is_normal, why);
	if (!is_normal && !v->notice && hub_notices(hub))
		v->notice = notice_new(hub_notices(hub), hub->conf, v->name);
	if (v->notice)
		notice_set_waiting(&v->notice, hub->conf, v->name, is_normal ? NULL : why,
				   l->opener == OPEN_PARKED && !strchr(v->name, '@')
					   ? &l->opening.volume
					   : NULL);
	worker_note_change(v);
	if (v->pin.waits)
		log_info("%s", why);
	else
		log_warn("%s: waiting", why);
}

static void begin_wait(struct worker_volume *v)
{
	struct look_up *l = v->look_up;
	struct worker *w = v->worker;

	/* A pin waits for a promotion or a creation, but new clients do not. */
	if (l->err == -EMEDIUMTYPE || (l->err == -XBD_ENOTFOUND && v->pin.waits))
		intake_drop_named(&v->demand.intake);
	v->is_replaced =
		l->is_in_service && v->pin.stands_by && !v->pin.read_only && !*l->conf.export.tcp;
	if (strcmp(v->why, l->cl.why))
		worker_volume_report_wait(v, l->err == -EMEDIUMTYPE || l->err == -XBD_EINUSE,
					  l->cl.why);
	v->retry_at = w->retry_at =
		max_u64(daemon_now(&w->daemon) + RETRY_NS, w->retry_at + RETRY_GAP_NS);
	v->phase = PHASE_WAITING;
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

	l->opener = choose_opener(v, intake_find_parked(&v->demand.intake, &volume));
	l->opening.volume = GUARD(PARKED_FOLLOWS_RENAME, true) ? volume : (struct xbd_uuid){0};
	if (l->opener != before) /* the notice changes */
		v->why[0] = 0;
	(void)intake_begin_naming(&v->demand.intake);
}

static void continue_wait(struct worker_volume *v)
{
	int err;

	if (daemon_now(&v->worker->daemon) < v->retry_at) {
		loop_task_wake_at(&v->task, v->retry_at);
		return;
	}
	v->phase = PHASE_LOOKING_UP;
	follow_intake(v);
	err = loop_call_start(&v->worker->hub.calls, &v->look_up->call);
	if (err)
		refuse(v, err, err == -ENOMEM ? "out of memory" : "too many open files");
}

static void open_export(struct worker_volume *v)
{
	v->phase = PHASE_OPEN;
	v->export = export_new(v->worker, &v->args, &v->log);
	if (!v->export)
		end_volume(v,
			   SET_WHY(v->why, log_failed(-ENOMEM, v->label, NULL), "out of memory"));
}

static void plan_export(struct worker_volume *v)
{
	const struct look_up *l = v->look_up;
	struct volume_config *cfg = &v->args.volume;

	v->args = (struct export_args){
		.volume = volume_plan_config(&l->plan, &l->conf),
		.export_name = v->pin.export_name ?: v->name,
		.parcels = &v->demand.intake.ready,
		.grants = &v->demand.grants,
		.admits = &v->demand.task,
	};
	cfg->opener = l->opener;
	cfg->hub = &v->worker->hub;
	cfg->task = &v->task;
	cfg->free_epoch = l->free_epoch;
	cfg->read_only |= v->pin.read_only;
	cfg->is_steady = v->demand.state.is_steady;
	if (l->is_named)
		intake_admit_named(&v->demand.intake);
	if (v->pin.before_opening) /* it changes the record, which a standby must read again */
		cfg->digest = 0;
}

/* A rename that this host has missed leaves the volume open under its former name. */
static struct worker_volume *find_former_name(struct worker_volume *v)
{
	const struct look_up *l = v->look_up;

	if (l->err || l->opener != OPEN_ON_DEMAND || l->plan.snapshot)
		return NULL;
	FOR_WORKER_VOLUMES (other, v->worker)
		if (other->export && uuid_equal(&other->args.volume.uuid, &l->plan.v.uuid))
			return other;
	return NULL;
}

static void finish_look_up(struct worker_volume *v)
{
	struct worker_volume *former = find_former_name(v);
	struct look_up *l = v->look_up;

	report_notes(v);
	if (l->opener != OPEN_PARKED &&
	    choose_opener(v, has_parked_clients(v)) == OPEN_PARKED) { /* they have come meanwhile */
		begin_look_up(v, l->opening.timeout_ms);
		return;
	}
	if (l->is_worth_waiting) {
		begin_wait(v);
		return;
	}
	end_wait(v);
	if (former && GUARD(FORMER_NAME_EXPLAINED, export_has_connections(former->export)))
		l->err = cluster_fail(&l->cl, -XBD_EINUSE,
				      "%s is in use on this host by clients of its former name "
				      "%s: stop them, or use another host",
				      v->name, former->name);
	else if (former && GUARD(FORMER_NAME_CLOSES, !former->is_stopping)) /* it may be pinned */
		worker_volume_stop(former);
	if (l->err == -EBUSY && l->opening.is_admitted)
		cluster_fail(&l->cl, l->err,
			     "another host serves volume %s: add --standby to follow it, or "
			     "--take-over to fence it",
			     v->name);
	if (l->err) {
		refuse(v, l->err, l->cl.why);
	} else if (v->pin.prepare && v->pin.prepare(v->pin.ctx, &l->plan)) {
		end_volume(v, -ECANCELED);
	} else {
		plan_export(v);
		open_export(v);
	}
}

static void finish_export(struct worker_volume *v)
{
	unsigned timeout_ms = v->look_up->opening.timeout_ms;
	bool may_restart = !v->is_stopping;
	int err = v->export->err;

	v->demand.was_open = v->export->accepts;
	v->demand.is_parked = v->export->vol.is_parked;
	v->demand.has_lost_close = volume_close_is_lost(&v->export->vol);
	if (err)
		snprintf(v->why, sizeof(v->why), "%s", v->export->why);
	free(v->export);
	v->export = NULL;
	/* No request has run, and the nodes answer by now. */
	if (err == -XBD_ESTALE && timeout_ms == LOOK_UP_QUICK_MS && may_restart) {
		v->why[0] = 0;
		begin_look_up(v, LOOK_UP_PATIENT_MS);
	} else if (err && may_restart && !v->demand.was_open && has_parked_clients(v)) {
		v->look_up->err = cluster_fail(&v->look_up->cl, -EAGAIN, "%s", v->why);
		v->why[0] = 0;
		begin_wait(v);
	} else {
		end_volume(v, err == -XBD_ESTALE && v->is_stopping ? 0 : err);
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
	struct worker *w = v->worker;

	log_select(&v->log);
	if (v->phase == PHASE_OPEN) {
		w->busy_until_ns =
			spin_note_turn(&v->spin, daemon_now(&w->daemon)) ?: w->busy_until_ns;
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
	v->is_stopping = true;
	if (v->export && worker_parks(v->worker) && export_has_connections(v->export))
		export_begin_parking(v->export, EXPORT_STOP_MS, PARKING_INSISTS);
	else if (v->export)
		export_stop(v->export);
	loop_task_wake(&v->task);
}

struct worker_volume *worker_volume_add(struct worker *w, const char *name, const struct pin *pin)
{
	struct worker_volume *v = calloc(1, sizeof(*v) + strlen(name) + 1);

	if (!v || !(v->look_up = look_up_new(&w->hub, &v->task, name))) {
		free(v);
		return NULL;
	}
	v->worker = w;
	v->pin = *pin;
	memcpy(v->name, name, strlen(name) + 1);
	view_plan_label(name, v->label);
	v->log.name = v->label;
	v->waiting = (struct waiting){w->cfg.conf->run_dir, v->label};
	intake_init(&v->demand.intake);
	loop_task_init(&v->task, &w->tasks, run_volume);
	list_append(&w->volumes, &v->link);
	w->nvolumes++;
	look_up_adapt_settings(v->look_up, v->label, w->cfg.pins ? pin : NULL);
	begin_look_up(v, LOOK_UP_QUICK_MS);
	v->look_up->opener = choose_opener(v, false);
	return v;
}
