/* SPDX-License-Identifier: BSD-2-Clause */
/* The worker's process: its loop iteration, and its start and end. */
#include <errno.h>
#include <malloc.h>
#include <string.h>
#include <sys/sysinfo.h>

#include "base/guard.h"
#include "base/minmax.h"
#include "base/time.h"
#include "serve/export/private.h"
#include "serve/export/worker_private.h"

#define PROBE_NS     (250 * NS_MS)
#define TURN_NS	     (500 * NS_US) /* others may run on this CPU for so long while it polls */
#define BATCH_ROUNDS 4u
#define MMAP_BYTES   (128 << 10)

/* Not a published one: revocations rely on the supervisor, which has stopped. */
static bool may_serve_on(const struct worker_volume *v)
{
	return worker_parks(v->worker) && !v->is_stopping && v->export &&
	       export_has_connections(v->export) && !v->export->parking &&
	       !v->demand.grants.clients;
}

static void stop_volumes(struct worker *w, bool spares)
{
	FOR_WORKER_VOLUMES (v, w)
		if ((!v->is_stopping || w->daemon.hurry) && !(spares && may_serve_on(v)))
			worker_volume_stop(v);
	w->stop_stage = spares ? w->stop_stage : STOP_AT_ONCE;
}

/* The second one makes the exports hurry. */
static void pass_signal_on(struct worker *w)
{
	w->signals = w->daemon.stopping + w->daemon.hurry;
	FOR_WORKER_VOLUMES (v, w)
		w->is_exit_awaited |= v->export && export_has_clients(v->export);
	w->stop_stage = STOP_PROBING;
	w->probe_until_ns = daemon_now(&w->daemon) + PROBE_NS;
	stop_volumes(w, GUARD(BLOCKED_PARKS_FIRST, !w->daemon.hurry));
	w->demand.stopping(w->demand.ctx);
}

static void end_probe(struct worker *w)
{
	w->stop_stage = STOP_AFTER_BLOCKED;
	FOR_WORKER_VOLUMES (v, w) {
		if (may_serve_on(v) && export_pause(v->export, true)) {
			(void)export_pause(v->export, false);
			loop_task_wake(&v->task);
		} else if (may_serve_on(v)) {
			worker_volume_stop(v);
		}
	}
}

/* No client is served from its parking until this process has ended, so all park together. */
static void continue_stop(struct worker *w)
{
	bool waits = false;

	if (w->stop_stage == STOP_PROBING && daemon_now(&w->daemon) >= w->probe_until_ns)
		end_probe(w);
	FOR_WORKER_VOLUMES (v, w) {
		if (w->stop_stage == STOP_PROBING && may_serve_on(v))
			waits |= !export_pause(v->export, true);
		waits |= v->export && v->export->parking == PARKING_INSISTS;
	}
	stop_volumes(w, waits);
}

/* Messages of nodes and requests of clients wake their volumes. */
static int serve_events(struct worker *w, bool may_sleep)
{
	struct loop *l = &w->daemon.loop;
	int err;

	l->spin.max_ns = loop_now(l) < w->busy_until_ns ? w->spin_ns : w->cfg.conf->spin_us * 1000;
	err = loop_receive(l, may_sleep);
	hub_receive(&w->hub);
	if (w->daemon.stopping && w->signals != 1u + w->daemon.hurry)
		pass_signal_on(w);
	loop_tasks_run(&w->tasks);
	if (w->stop_stage != STOP_AT_ONCE)
		continue_stop(w);
	return err;
}

/* Replies to clients leave first. Requests that have come by then join a short batch. */
static bool can_batch_grow(struct worker *w)
{
	struct loop *l = &w->daemon.loop;

	return loop_now(l) < w->hub.blocks.shared_until && hub_has_work(&w->hub) &&
	       !loop_submit(l) && loop_has_events(l) && hub_defer_flush(&w->hub);
}

static int run_turn(struct daemon *d, bool may_sleep)
{
	struct worker *w = container_of(d, struct worker, daemon);
	int err = serve_events(w, may_sleep && !loop_tasks_are_ready(&w->tasks) &&
					  !hub_has_work(&w->hub));
	uint64_t due_ns;

	for (unsigned i = 0; !err && i < BATCH_ROUNDS && can_batch_grow(w); i++)
		err = serve_events(w, false);
	due_ns = hub_flush(&w->hub);
	daemon_wake_at(d,
		       w->stop_stage == STOP_PROBING ? min_u64(due_ns, w->probe_until_ns) : due_ns);
	return err;
}

static void raise_limits(void)
{
	daemon_raise_file_limit();
	/* By default glibc raises this after a free(), and then touches large, sparse tables. */
	(void)mallopt(M_MMAP_THRESHOLD, MMAP_BYTES);
}

static void log_for_hub(bool warning, const char *text)
{
	struct log_source *before = log_select(NULL);

	if (warning)
		log_warn("%s", text);
	else
		log_info("%s", text);
	log_select(before);
}

int worker_new(struct worker **out, const struct worker_config *cfg)
{
	struct worker *w = calloc(1, sizeof(*w));
	int err;

	*out = w;
	if (!w)
		return log_failed(-ENOMEM, "cannot start", NULL);
	w->cfg = *cfg;
	w->daemon.turn = run_turn;
	list_init(&w->volumes);
	loop_tasks_init(&w->tasks, &w->daemon.loop);
	hub_init(&w->hub, &w->daemon.loop, cfg->conf, cfg->is_for_many);
	err = daemon_start(&w->daemon, cfg->conf->spin_us);
	/* With one CPU, whatever it waits for would wait for it. */
	w->spin_ns = max_u64(cfg->conf->spin_us, get_nprocs() > 1 ? cfg->conf->export.spin_us : 0) *
		     1000;
	w->daemon.loop.spin.turn_ns = TURN_NS;
	if (err || !cfg->is_for_many)
		return err;
	w->hub.log = log_for_hub;
	raise_limits();
	return 0;
}

struct worker_volume *worker_find(const struct worker *w, const char *name)
{
	FOR_WORKER_VOLUMES (v, w)
		if (!strcmp(v->name, name))
			return v;
	return NULL;
}

int worker_check_name(const char *name, char why[WORKER_WHY_MAX])
{
	char volume[XBD_NAME_MAX + 1], snapshot[XBD_NAME_MAX + 1];
	struct cluster cl = {0};
	int err;

	if (!strchr(name, '@'))
		return text_name(name, "volume name", why, WORKER_WHY_MAX);
	err = view_plan_parse(&cl, name, volume, snapshot);
	return err < 0 ? text_why(why, WORKER_WHY_MAX, err, "%s", cl.why) : 0;
}

int worker_run(struct worker *w)
{
	int err = 0;

	while (!err && (w->nvolumes || !w->daemon.stopping))
		err = run_turn(&w->daemon, true);
	return err ? log_failed(err, "event loop", NULL) : w->result;
}

void worker_free(struct worker *w)
{
	if (!w || w->nvolumes) /* without their loop, volumes cannot close */
		return;
	admin_close(w->admin);
	hub_free(&w->hub);
	daemon_free(&w->daemon);
	export_wait_for_unmaps();
	free(w);
}
