/* SPDX-License-Identifier: BSD-2-Clause */
/* Drives the demand of a volume: observes the facts, looks up its name, and tells the supervisor.
 */
#include <unistd.h>

#include "base/error.h"
#include "base/guard.h"
#include "control/query/look_up.h"
#include "control/query/service.h"
#include "serve/export/on_demand_private.h"

#define MOVE_MS	     200u
#define STALLED_NS   (500 * NS_MS)
#define ACTIVE_PARTS 50u /* in a tick */
#define AGAIN_NS     (50 * NS_MS)

static struct link *link_of(const struct worker_volume *v)
{
	return v->worker->demand.ctx;
}

void on_demand_post(struct link *l, enum news_kind kind, struct news news, struct parcel *p)
{
	char refusal[CLUSTER_WHY_MAX];
	int err;

	snprintf(refusal, sizeof(refusal), "%s", news.refusal ?: "");
	news.refusal = text_sanitize(refusal);
	news.format = MESSAGE_FORMAT;
	news.word = news_words[kind];
	news.worker = (uint64_t)getpid();
	err = message_send(l->mailbox, news_write(&news), p);
	if (err && err != -EPIPE)
		log_warn("cannot report \"%s\" to the supervisor: %s", news.word,
			 xbd_strerror(err));
	parcel_free(p);
}

/* why: NULL = they are not refused. */
static void return_parcels(struct worker_volume *v, struct list *parcels, const char *why)
{
	LIST_FOR_EACH_SAFE (struct parcel, p, parcels, link)
		on_demand_post(link_of(v), NEWS_RETURNED,
			       (struct news){.volume = v->name, .refusal = why}, p);
}

static void end_naming(struct volume_demand *d)
{
	if (d->naming)
		loop_call_free(&d->naming->call);
	d->naming = NULL;
}

/* Only a volume that could not be opened refuses the clients for which it was looked up. */
void on_demand_end(void *link, struct worker_volume *v, int err)
{
	const char *why = err && !v->is_stopping && !v->demand.was_open ? v->why : NULL;
	const char *for_new = v->look_up->opener == OPEN_PARKED ? NULL : why;
	struct volume_demand *d = &v->demand;
	const struct worker_pins *pins = v->worker->cfg.pins;
	struct mapped_device device;

	return_parcels(v, &d->intake.ready, why);
	return_parcels(v, &d->intake.naming, for_new);
	return_parcels(v, &d->intake.unnamed, NULL);
	on_demand_post(link, NEWS_CLOSED,
		       (struct news){.volume = v->name,
				     .serial = d->serial,
				     .has_failed = err != 0,
				     .has_lost_close = d->has_lost_close,
				     .is_left_open =
					     err == -ETIMEDOUT || d->is_parked || d->has_lost_close,
				     .has_device = v->worker->daemon.stopping &&
						   device_list(v->label, &device, 1),
				     .refusal = for_new,
				     .error = (uint64_t)-(v->look_up->err ?: err)},
		       NULL);
	if (pins)
		pins->ended(pins->ctx, v->name, err, v->why);
	end_naming(d);
	loop_task_cancel(&d->task);
	json_decref(d->grants.clients);
	json_decref(d->paths);
}

static enum demand_phase find_phase(const struct worker_volume *v)
{
	const struct export *x = v->export;

	if (!v->is_stopping && (!x || !x->accepts))
		return DEMAND_OPENING;
	if (v->is_stopping || x->phase != EXPORT_SERVING || x->is_stopping || x->vol.leave_at)
		return DEMAND_CLOSING;
	if (x->parking)
		return DEMAND_PARKING;
	if (!x->vol.stands_by)
		return DEMAND_SERVING;
	if (volume_is_blind(&x->vol))
		return DEMAND_BLIND;
	return volume_only_watches(&x->vol) ? DEMAND_WATCHING : DEMAND_TAKING;
}

static struct demand_facts observe(struct worker_volume *v)
{
	struct demand_facts f = {.phase = find_phase(v),
				 .is_snapshot = strchr(v->name, '@'),
				 .is_own = v->worker->cfg.pins,
				 .has_waiters = intake_has_clients(&v->demand.intake),
				 .has_remote_nbd = v->demand.has_remote_nbd};
	uint64_t now = daemon_now(&v->worker->daemon);
	const struct volume *vol;
	struct mapped_device d;

	if (!demand_is_open(f.phase)) {
		f.has_device = f.phase == DEMAND_OPENING && device_list(v->label, &d, 1);
		return f;
	}
	vol = &v->export->vol;
	f.has_clients = export_has_connections(v->export);
	f.has_device = export_look_up_device(v->export, &d);
	f.has_paths = !list_is_empty(&vol->blk.paths);
	f.is_preferred =
		vol->cfg->standby_named && !vol->cfg->standby_rank && !v->demand.grants.is_shared;
	f.has_vacated = vol->stands_by && now < vol->handover.away_until;
	f.is_summoned = now < vol->summoned_until;
	f.has_command = now < vol->moved_until;
	f.is_outgrown = vol->is_outgrown;
	f.is_catching_up = !f.has_clients && volume_is_catching_up(vol);
	return f;
}

static void adopt_ready(struct worker_volume *v)
{
	if (!list_is_empty(&v->demand.intake.ready))
		export_adopt_parcels(v->export);
}

static void refuse_named(struct worker_volume *v)
{
	const struct look_up *l = v->demand.naming;
	char why[CLUSTER_WHY_MAX + 3 * XBD_NAME_MAX];

	if (l->err)
		snprintf(why, sizeof(why), "%s", l->cl.why);
	else if (l->plan.is_renamed)
		snprintf(why, sizeof(why),
			 "%s on this host is still in use by clients of the volume that is now "
			 "called "
			 "%s: stop them, or use another host",
			 v->name, l->plan.v.name);
	else
		snprintf(why, sizeof(why),
			 "%s on this host is still in use by clients of its deleted namesake: stop "
			 "them, or use another host",
			 v->name);
	log_warn("refused a new client: %s", why);
	export_report_refusal(v->export, why, REFUSED_NS);
	return_parcels(v, &v->demand.intake.naming, why);
}

/* A look-up that has failed, and a volume that opens, report their own causes. */
static void report_delay(struct worker_volume *v, enum demand_phase phase)
{
	if (demand_is_open(phase))
		export_report_refusal(v->export,
				      "new clients wait until the metadata or the nodes confirm "
				      "which volume has this name",
				      NS_S / 2);
	else if (v->phase == PHASE_LOOKING_UP && !*v->why)
		worker_volume_report_wait(
			v, false,
			"clients wait for a reply from the metadata, the nodes or the key command");
}

void on_demand_handle(struct worker_volume *v, enum demand_event event)
{
	struct log_source *before = log_select(&v->log);
	const struct demand_facts facts = observe(v);
	uint64_t now = daemon_now(&v->worker->daemon);

	switch (demand_step(&v->demand.state, event, &facts, now)) {
	case DEMAND_NOTHING:
		break;
	case DEMAND_CLOSE:
		worker_volume_stop(v);
		break;
	case DEMAND_PARK:
		export_begin_parking(v->export, MOVE_MS, PARKING_TRIES);
		break;
	case DEMAND_STAY:
		on_demand_post(link_of(v), NEWS_STAYS, (struct news){.volume = v->name}, NULL);
		break;
	case DEMAND_REPORT_DELAY:
		report_delay(v, facts.phase);
		break;
	case DEMAND_RECLAIM:
		log_info("this host is its first standby: requesting the volume");
		v->export->vol.summoned_until = now + VOLUME_SUMMON_MS * NS_MS;
		loop_task_wake(&v->task);
		break;
	case DEMAND_ADMIT:
		if (facts.is_own) /* it needs the look-up only for the size */
			(void)intake_begin_naming(&v->demand.intake);
		intake_admit_named(&v->demand.intake);
		adopt_ready(v);
		break;
	case DEMAND_REFUSE:
		refuse_named(v);
		break;
	case DEMAND_LOOK_AGAIN:
		v->demand.naming_at = now + AGAIN_NS;
		volume_read_records(&v->export->vol);
		loop_task_wake(&v->task);
		break;
	}
	if (v->export && v->export->vol.co)
		volume_set_steady(&v->export->vol, v->demand.state.is_steady);
	log_select(before);
}

static enum demand_event compare_names(const struct look_up *l, const struct volume_config *open)
{
	if (l->is_worth_waiting)
		return DEMAND_NAME_UNKNOWN;
	if (l->err == -ERR_METADATA_OUTDATED || l->plan.is_renamed)
		return DEMAND_NAME_MOVED;
	if (l->err)
		return DEMAND_NAME_MISSING;
	if (!l->is_named)
		return DEMAND_NAME_UNKNOWN;
	if (!uuid_equal(volume_plan_identity(&l->plan), &open->uuid))
		return DEMAND_NAME_REUSED;
	return !l->plan.snapshot && GUARD(NEW_CLIENT_AWAITS_SIZE, l->plan.v.size > open->size)
		       ? DEMAND_NAME_GROWN
		       : DEMAND_NAME_SAME;
}

/* Without memory or descriptors, it tries again. */
static void begin_naming(struct worker_volume *v)
{
	const struct volume_config *cfg = v->export->vol.cfg;
	struct volume_demand *d = &v->demand;
	struct look_up *l = d->naming = look_up_new(&v->worker->hub, &d->task, v->name);

	if (l) {
		l->opener = OPEN_ON_DEMAND;
		l->only_identifies = true;
		l->opening.with_older = false;
		l->opening.volume = cfg->snapshot ? cfg->snapshot->v.uuid : cfg->uuid;
		if (!loop_call_start(&v->worker->hub.calls, &l->call))
			return;
	}
	end_naming(d);
	loop_task_wake_at(&d->task, daemon_now(&v->worker->daemon) + AGAIN_NS);
}

static void admit_connections(struct loop_task *t)
{
	struct worker_volume *v = container_of(t, struct worker_volume, demand.task);
	struct volume_demand *d = &v->demand;
	struct log_source *before;

	if (!demand_is_open(find_phase(v)))
		return;
	if (d->state.is_moving)
		on_demand_handle(v, DEMAND_RESUMED);
	before = log_select(&v->log);
	intake_admit_paths(&d->intake, &v->export->vol.cfg->uuid);
	adopt_ready(v);
	log_select(before);
	if (d->naming && loop_call_take(&d->naming->call)) {
		on_demand_handle(v, compare_names(d->naming, v->export->vol.cfg));
		end_naming(d);
	}
	if (d->naming || v->is_stopping)
		return;
	if (daemon_now(&v->worker->daemon) < d->naming_at)
		loop_task_wake_at(t, d->naming_at);
	else if (intake_begin_naming(&d->intake))
		begin_naming(v);
}

/* The supervisor confirms a revocation once this has reported the number of its grants. */
static void apply_grants(struct worker_volume *v)
{
	struct volume_demand *d = &v->demand;
	uint64_t confirmed = d->grants.number;
	bool is_drained = true;
	json_t *paths;

	if (!d->grants.clients)
		return;
	paths = json_array();
	d->has_remote_nbd = false;
	if (v->export)
		FOR_FRONTENDS (f, v->export) {
			const size_t before = json_array_size(paths);

			is_drained &= !f->ops->apply_grants ||
				      f->ops->apply_grants(f->state, &d->grants, paths);
			d->has_remote_nbd |=
				f->ops != &nvme_frontend && json_array_size(paths) > before;
		}
	/* A path that dies later, as without a quorum, is no revoked one. */
	if (!is_drained && d->confirmed != confirmed)
		confirmed = 0;
	if (!confirmed || confirmed != d->confirmed || !json_equal(paths, d->paths)) {
		on_demand_post(
			link_of(v), NEWS_PATHS,
			(struct news){.volume = v->name, .paths = paths, .confirmed = confirmed},
			NULL);
		loop_task_wake(&v->task);
	}
	json_decref(d->paths);
	d->paths = paths;
	d->confirmed = confirmed;
}

/* An order may have crossed the end of a pin, whose options must hold for all its clients. */
static struct worker_volume *add_volume(struct link *l, const char *name, bool takes_over,
					char why[WORKER_WHY_MAX])
{
	struct worker *w = l->worker;
	const struct pin on_demand = {.takes_over = takes_over && !strchr(name, '@')};
	const struct pin *pin =
		w->cfg.pins ? w->cfg.pins->find(w->cfg.pins->ctx, name) : &on_demand;
	struct worker_volume *v = NULL;

	if (w->daemon.stopping || !pin)
		snprintf(why, WORKER_WHY_MAX, "the export of %s has stopped", name);
	else if (w->nvolumes == WORKER_VOLUMES_MAX)
		snprintf(why, WORKER_WHY_MAX, "worker %s has %u volumes, which is the limit",
			 w->name, WORKER_VOLUMES_MAX);
	else if (!(v = worker_volume_add(w, name, pin)))
		snprintf(why, WORKER_WHY_MAX, "out of memory");
	if (!v && pin && w->cfg.pins && !w->daemon.stopping)
		w->cfg.pins->ended(w->cfg.pins->ctx, name, -ENOMEM, why);
	if (!v)
		return NULL;
	loop_task_init(&v->demand.task, &w->tasks, admit_connections);
	if (w->cfg.pins)
		on_demand_handle(v, pin->stands_by ? DEMAND_PIN : DEMAND_PIN_STEADY);
	return v;
}

/* Parked clients, and those of a worker that stops, are for the next one. */
static void reject_order(struct link *l, const struct order *order, struct parcel *p,
			 const char *why)
{
	const struct cargo c = cargo_of(p);
	struct news news = {.volume = order->volume,
			    .refusal = l->is_shut || c.parked ? NULL : why};

	if (c.connections)
		on_demand_post(l, NEWS_RETURNED, news, p);
	else
		parcel_free(p);
	news.serial = order->serial;
	news.is_left_open = true;
	news.has_failed = !l->is_shut;
	news.error = EINVAL;
	on_demand_post(l, NEWS_CLOSED, news, NULL);
}

static enum demand_event name_order(const struct cargo *c)
{
	if (c->takes_over)
		return DEMAND_TAKE_OVER;
	if (*c->pin)
		return !strcmp(c->pin, SERVICE_PIN_WAIT)      ? DEMAND_PIN_STEADY
		       : !strcmp(c->pin, SERVICE_PIN_STANDBY) ? DEMAND_PIN
							      : DEMAND_UNPIN;
	if (c->recovers)
		return DEMAND_RECOVER;
	return c->connections ? DEMAND_CONNECT : DEMAND_OPEN;
}

void on_demand_open(struct link *l, const struct order *order, struct parcel *p)
{
	struct worker_volume *v = worker_find(l->worker, order->volume);
	const struct cargo cargo = cargo_of(p);
	char why[WORKER_WHY_MAX];

	v = v ?: add_volume(l, order->volume, cargo.takes_over, why);
	if (!v) {
		reject_order(l, order, p, why);
		return;
	}
	on_demand_handle(v, name_order(&cargo));
	v->demand.serial = order->serial;
	json_decref(v->demand.grants.clients);
	(void)grants_read(&v->demand.grants, order->grants);
	json_incref(v->demand.grants.clients);
	apply_grants(v);
	intake_add(&v->demand.intake, p);
	loop_task_wake(&v->demand.task);
}

bool on_demand_tick(struct worker_volume *v)
{
	uint64_t before = v->demand.parts;

	on_demand_handle(v, DEMAND_TICK);
	apply_grants(v);
	v->demand.parts = 0;
	if (!demand_is_open(find_phase(v)))
		return false;
	export_report_refusal(v->export, NULL, 0);
	FOR_FRONTENDS (f, v->export) {
		const struct blk_stats *stats = f->ops->get_stats(f->state);

		v->demand.parts += stats ? stats->parts : 0;
	}
	return v->demand.parts >= before + ACTIVE_PARTS;
}

bool on_demand_has_waiters(struct worker_volume *v)
{
	return intake_has_clients(&v->demand.intake) ||
	       (demand_is_open(find_phase(v)) && blk_waiters(&v->export->vol.blk).any);
}

bool on_demand_has_device(const struct worker_volume *v)
{
	struct mapped_device d;

	return export_look_up_device(v->export, &d);
}

/* A stop closes the connections that cannot be parked, and those whose requests do not end. */
bool on_demand_survives_restart(const struct worker_volume *v)
{
	return !v->demand.has_remote_nbd &&
	       !(demand_is_open(find_phase(v)) &&
		 blk_oldest_ns(&v->export->vol.blk, daemon_now(&v->worker->daemon)) > STALLED_NS);
}
