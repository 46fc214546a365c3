/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/manager.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/minmax.h"
#include "cluster/manager_clones.h"
#include "cluster/manager_nodes.h"
#include "cluster/manager_schedules.h"
#include "cluster/manager_workers.h"
#include "cluster/pending.h"
#include "health/finding.h"
#include "io/clock.h"
#include "meta/lock.h"

#define POLL_MS	       100
#define STANDBY_MS     1000
#define PASS_MIN_MS    1000u
#define PASS_MAX_MS    10000u
#define PASS_SHARE     10 /* of a large cluster: passes take at most a tenth of the time */
#define SWEEP_MS       300000
#define SWEEP_AGAIN_MS 5000

/* Conditions that last are logged when they begin or change. */
enum topic { TOPIC_ROLE, TOPIC_ERROR, TOPIC_HOLD, TOPIC_STUCK, TOPICS };

struct manager {
	struct cluster *cl;
	struct workers workers;
	struct schedulers schedulers;
	bool active;
	int64_t swept_ms;
	struct clone_worker clones;
	unsigned sweep_after_ms;
	char said[TOPICS][CLUSTER_WHY_MAX];
};

static void say_once(struct manager *m, enum topic topic, const char *text)
{
	if (*text && strncmp(m->said[topic], text, CLUSTER_WHY_MAX - 1))
		cluster_note(m->cl, "%s", text);
	snprintf(m->said[topic], sizeof(m->said[topic]), "%.*s", CLUSTER_WHY_MAX - 1, text);
}

int manager_plan(struct cluster *cl, struct cluster_view *w, struct balance *b)
{
	const struct conf_manager *conf = &cl->conf->manager;
	int err = view_load(w, cl, conf->replace_after_s);

	*b = (struct balance){0};
	return err ? err
		   : balance_plan(b, cl, w,
				  PLACE_UNASKED |
					  (conf->balance ? PLACE_RELIEVE | PLACE_APART : 0));
}

const char *manager_find(const struct cluster_view *w)
{
	return claims_find(w->claims, &(struct claim){CLAIM_MANAGER});
}

int manager_set_paused(struct cluster *cl, bool paused)
{
	struct meta_intent i = {.kind = INTENT_PAUSE, .number = (uint64_t)time(NULL)};
	int err =
		paused ? meta_intent_set(cl->meta, &i) : meta_intent_clear(cl->meta, i.kind, NULL);

	return err ? cluster_fail_meta(cl, err) : 0;
}

/* A command that runs may have a rate limit, so it gets all steps that can wait. */
static bool is_due(const struct manager *m, const struct cluster_view *w,
		   const struct balance_step *s)
{
	bool urgent = s->why == PLACE_REASON_REPLACE || s->why == PLACE_REASON_REPAIR ||
		      (s->from && w->stores[s->from - w->nodes.node].state == PLACE_OUT);

	return (urgent || !claims_have_command(w->claims)) &&
	       !meta_intents_find(&w->intents, INTENT_PAUSE, NULL) &&
	       workers_can_start(&m->workers, w, s);
}

/* Planned again under the claim, which an idle manager then never has to take. */
static int start_steps(struct manager *m)
{
	struct claim claim;
	struct balance b;
	struct cluster_view w;
	int err = claim_plan(m->cl, &claim);

	if (err)
		return err;
	err = manager_plan(m->cl, &w, &b);
	for (uint32_t i = 0; !err && i < b.nsteps; i++)
		if (is_due(m, &w, &b.steps[i]))
			err = workers_start(&m->workers, &w, &b.steps[i]);
	claim_release(m->cl, &claim);
	balance_free(&b);
	cluster_view_free(&w);
	return err;
}

/* Stores that have just started refuse to drop anything, so what is left is tried again soon. */
static void sweep(struct manager *m, const struct cluster_view *w, bool now)
{
	int left;

	for (size_t i = 0; i < w->nodes.n; i++)
		now |= w->nodes.live[i].here &&
		       (int64_t)w->nodes.live[i].info.alive_ms < clock_now_ms() - m->swept_ms;
	if (!now && clock_now_ms() - m->swept_ms < m->sweep_after_ms)
		return;
	left = manager_sweep_nodes(m->cl, w);
	m->swept_ms = clock_now_ms();
	m->sweep_after_ms = !left ? SWEEP_MS
			    : now ? SWEEP_AGAIN_MS
				  : (unsigned)backoff_next(
					    m->sweep_after_ms == SWEEP_MS ? 0 : m->sweep_after_ms,
					    SWEEP_AGAIN_MS, SWEEP_MS - 1);
}

static int act(struct manager *m, const struct cluster_view *w, const struct balance *b)
{
	bool paused = meta_intents_find(&w->intents, INTENT_PAUSE, NULL);
	int back = manager_track_nodes(m->cl, w);

	if (back < 0)
		return back;
	say_once(m, TOPIC_HOLD,
		 paused	     ? FINDING_LINE(MANAGER_PAUSED, 0)
		 : w->outage ? FINDING_LINE(CLUSTER_OUTAGE, 0)
			     : "");
	if (paused) {
		workers_stop(&m->workers);
		clone_worker_stop(&m->clones);
		return 0;
	}
	if (balance_check(b, m->cl))
		say_once(m, TOPIC_STUCK, m->cl->why);
	else
		say_once(m, TOPIC_STUCK,
			 b->homeless + b->stuck ? FINDING_LINE(REPLICAS_NO_TARGET,
							       .n = NUMBER(b->homeless + b->stuck))
						: "");
	for (uint32_t i = 0; i < b->nsteps; i++)
		if (is_due(m, w, &b->steps[i])) {
			m->sweep_after_ms = back ? 0 : m->sweep_after_ms;
			return start_steps(m);
		}
	pending_settle(m->cl, NULL);
	sweep(m, w, back);
	clone_worker_run(&m->clones, &m->workers.stepper, w);
	return 0;
}

static void step_down(struct manager *m)
{
	workers_stop(&m->workers);
	schedulers_stop(&m->schedulers);
	cluster_close(m->cl);
	clone_worker_stop(&m->clones);
	m->active = false;
}

/* Taking a lock is a write, so it is tried only when it seems free. */
static int try_to_lead(struct manager *m)
{
	struct claim claim = {CLAIM_MANAGER};
	char text[CLUSTER_WHY_MAX];
	const char *holder;
	json_t *claims = NULL;
	int err = cluster_open(m->cl, false);

	if (!err)
		err = claims_load(m->cl, &claims);
	holder = err ? NULL : claims_find(claims, &claim);
	if (!err && !holder)
		err = claim_take(m->cl, &claim, 0);
	m->active = !err && !holder;
	snprintf(text, sizeof(text), "%s%s", holder ? "standing by for " : "active",
		 holder ? holder : "");
	if (!err)
		say_once(m, TOPIC_ROLE, text);
	json_decref(claims);
	if (!m->active && (err || !meta_is_remote(m->cl->meta) || meta_has_moved(m->cl->meta)))
		cluster_close(m->cl);
	return err == -EBUSY ? 0 : err;
}

static int run_pass(struct manager *m)
{
	struct balance b;
	struct cluster_view w;
	int err = m->active ? 0 : try_to_lead(m);

	if (err || !m->active)
		return err;
	err = meta_renew_locks(m->cl->meta);
	if (err)
		cluster_fail_meta(m->cl, err);
	if (err == -ENOLCK || (!err && meta_has_moved(m->cl->meta))) {
		step_down(m);
		return err;
	}
	if (err)
		return err;
	schedulers_start(&m->schedulers, &m->workers.stepper);
	err = manager_plan(m->cl, &w, &b);
	if (!err) {
		nodes_adopt(m->cl, &w.nodes);
		err = act(m, &w, &b);
	}
	balance_free(&b);
	cluster_view_free(&w);
	return err;
}

void manager_run(struct cluster *cl, const struct step_ops *ops, void *ctx,
		 const volatile sig_atomic_t *stop)
{
	struct manager m = {.cl = cl,
			    .workers.stepper = {cl, NULL, stop, ops, ctx, .unasked = true}};
	uint64_t every_ms = max_u64(
		PASS_MIN_MS, min_u64(cl->conf->manager.replace_after_s * 250ull, PASS_MAX_MS));

	while (!*stop) {
		int64_t begun = clock_now_ms(), next;

		say_once(&m, TOPIC_ERROR, run_pass(&m) ? cl->why : "");
		next = clock_now_ms() - begun;
		next = begun +
		       (m.active ? (int64_t)max_u64(every_ms,
						    next > 1000 ? (uint64_t)next * PASS_SHARE : 0)
				 : STANDBY_MS);
		do {
			cluster_sleep_ms(cl, POLL_MS);
			if (schedulers_reap(&m.schedulers))
				schedulers_start(&m.schedulers, &m.workers.stepper);
		} while (!*stop && !workers_reap(&m.workers) && clock_now_ms() < next &&
			 !(m.active && meta_renew_locks(cl->meta) == -ENOLCK));
	}
	step_down(&m);
}
