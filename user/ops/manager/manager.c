/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/manager/manager.h"

#include <time.h>

#include "base/guard.h"
#include "base/minmax.h"
#include "control/query/revision.h"
#include "control/query/read_hold.h"
#include "engine/core/rules.h"
#include "sys/io/clock.h"
#include "ops/manager/jobs.h"
#include "ops/manager/mirror_watch.h"
#include "ops/volume/intents.h"

#define POLL_MS	    100
#define STANDBY_MS  1000
#define PLAN_MS	    5000 /* for the plan lock */
#define BID_MS	    3000 /* for a standby to notice that a node is gone, beyond its interval */
#define PASS_MIN_MS 1000u
#define PASS_MAX_MS 10000u
#define PASS_SHARE  10	/* of a large cluster: passes take at most a tenth of the time */
#define LARGE	    100 /* volumes; with fewer, a long pass has only waited for nodes */

/* Conditions that last are logged when they begin or change. */
enum topic { TOPIC_ROLE, TOPIC_ERROR, TOPIC_HOLD, TOPIC_STUCK, TOPICS };

struct manager {
	struct cluster *cl;
	struct workers workers;
	struct mirror_watch mirrors;
	bool active, is_large;
	int64_t every_ms; /* between passes */
	int64_t tracked_ms,
		schedules_ms; /* the last look at the nodes; the next at the schedules */
	int64_t readers_ms;   /* by then, readers that lost their holds with the last lead have them
				 again */
	uint64_t returns;     /* of nodes */
	struct claim bid;     /* that it holds as a standby; zero UUID = none */
	int64_t bid_ms, outbid_ms; /* when to renew it; since when a standby reaches more nodes */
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
	unsigned goals = PLACE_UNASKED | (conf->balance ? PLACE_RELIEVE | PLACE_APART : 0);

	*b = (struct balance){0};
	return view_load(w, cl, conf->replace_after_s) ?: balance_plan(b, cl, w, goals);
}

const char *manager_find(const struct cluster_view *w)
{
	return claims_find(w->claims, &(struct claim){CLAIM_MANAGER});
}

int manager_set_paused(struct cluster *cl, bool paused)
{
	struct commit c = {.cl = cl, .raises = true, .if_outdated = OUTDATED_ADVANCE_STORES};
	struct meta_intent i = meta_intent_make(INTENT_PAUSE, NULL, NULL);
	struct meta_intent old;
	int err = cluster_get_intent(cl, INTENT_PAUSE, NULL, &old);

	if (err)
		return err;
	cl->has_changed |= !old.version == paused;
	i.since = (uint64_t)time(NULL);
	if (paused)
		commit_set_intent(&c, &i);
	else
		commit_clear_intent(&c, INTENT_PAUSE, NULL);
	return commit_apply(&c);
}

/*
 * A command that runs may have a rate limit, so it gets all steps that can wait. In a directory the
 * locks of a hung process never expire, so the other steps do without them.
 */
static struct job *find_due_job(struct manager *m, const struct cluster_view *w,
				const struct balance_step *s)
{
	bool repairs = s->why == PLACE_REASON_REPAIR, is_urgent = repairs;
	struct job *j =
		workers_find(&m->workers, repairs ? JOB_REPAIR : JOB_MOVE, &s->volume->uuid);

	for (size_t i = 0; i < w->nodes.n; i++)
		is_urgent |= w->stores[i].state == PLACE_OUT &&
			     node_count_shards(w->nodes.node[i].name, s->volume, 1);
	if (!j || (!is_urgent && claims_have_command(w->claims)))
		return NULL;
	if (claims_find(w->claims, &(struct claim){CLAIM_STEP, j->volume}) &&
	    (meta_is_remote(m->cl->meta) || !jobs_watch_holder(&m->workers, w, s->volume)))
		return NULL;
	job_set_input(j, m->returns);
	return workers_can_start(&m->workers, j) ? j : NULL;
}

/*
 * Planned again under the lock, which an idle manager then never has to take. It only keeps two
 * plans from counting on the same space, so a hung holder is not awaited. Retries come last.
 */
static int start_steps(struct manager *m)
{
	AUTO(cluster_view) w = {0};
	AUTO(balance) b = {0};
	int err;

	(void)claim_take(m->cl, &(struct claim){CLAIM_PLAN}, PLAN_MS);
	err = manager_plan(m->cl, &w, &b);
	for (uint32_t i = 0; !err && i < 2 * b.nsteps; i++) {
		const struct balance_step *s = &b.steps[i % b.nsteps];
		struct job *j = find_due_job(m, &w, s);
		struct claim lock = balance_claim(s);

		if (j && (!j->backoff_ms || i >= b.nsteps) &&
		    (!claim_take(m->cl, &lock, 0) || claims_find(w.claims, &lock)))
			jobs_start_step(&m->workers, j, s);
	}
	claim_release(m->cl, &(struct claim){CLAIM_PLAN});
	return err;
}

/* A standby bids for the lead with a lock that is named after the number of nodes that it reaches.
 */
static struct claim name_bid(size_t reached)
{
	return (struct claim){CLAIM_MANAGER, {{(uint8_t)(reached >> 8), (uint8_t)reached}}};
}

static size_t count_reached(const struct nodes *nodes)
{
	size_t n = 0;

	for (size_t i = 0; i < nodes->n; i++)
		n += nodes->live[i].here;
	return n;
}

static const char *find_higher_bid(const json_t *claims, const struct nodes *nodes)
{
	const char *holder = NULL;

	for (size_t n = count_reached(nodes) + 1; !holder && n <= nodes->n; n++)
		holder = claims_find(claims, (struct claim[]){name_bid(n)});
	return XBD_RULE(O4_PROGRESS) ? holder : NULL;
}

static void set_bid(struct manager *m, const json_t *claims, size_t reached)
{
	struct claim bid = name_bid(reached);

	m->bid_ms = clock_now_ms() + m->every_ms;
	if (!uuid_zero(&m->bid.uuid) && !uuid_equal(&bid.uuid, &m->bid.uuid))
		claim_release(m->cl, &m->bid);
	m->bid = bid;
	if (reached && !claims_find(claims, &bid))
		(void)claim_take(m->cl, &bid, 0);
}

static int act(struct manager *m, const struct cluster_view *w, const struct balance *b)
{
	bool paused = meta_intents_find(&w->intents, INTENT_PAUSE, NULL);
	int64_t now_ms = clock_now_ms();
	int back = manager_track_nodes(m->cl, w, (uint64_t)(now_ms - m->tracked_ms));

	m->tracked_ms = now_ms;
	if (back < 0)
		return back;
	m->returns += (unsigned)back;
	say_once(m, TOPIC_HOLD,
		 paused	     ? FINDING_LINE(MANAGER_PAUSED, 0)
		 : w->outage ? FINDING_LINE(CLUSTER_OUTAGE, 0)
			     : "");
	if (now_ms >= m->readers_ms && !mirror_watch_is_asking(&m->mirrors))
		jobs_start_mirrors(&m->workers, w, (uint64_t)m->every_ms);
	if (paused) {
		workers_stop(&m->workers, false);
		return 0;
	}
	if (balance_check(b, m->cl))
		say_once(m, TOPIC_STUCK, m->cl->why);
	else
		say_once(m, TOPIC_STUCK,
			 b->homeless + b->stuck ? FINDING_LINE(REPLICAS_NO_TARGET,
							       .n = NUMBER(b->homeless + b->stuck))
						: "");
	if (!claims_have_command(w->claims))
		step_forget_stalls(m->cl, w, b);
	for (size_t i = 0; i < w->nvolumes; i++)
		jobs_watch_holder(&m->workers, w, &w->volumes[i]);
	pending_settle(m->cl, NULL);
	jobs_start_space(&m->workers, w);
	jobs_start_cleanup(&m->workers, w, m->returns);
	jobs_start_weak_clones(&m->workers, w, m->returns);
	jobs_start_comparisons(&m->workers, w, b, m->returns);
	for (uint32_t i = 0; i < b->nsteps; i++)
		if (find_due_job(m, w, &b->steps[i]))
			return start_steps(m);
	return 0;
}

static void step_down(struct manager *m)
{
	mirror_watch_stop(&m->mirrors, m->cl);
	workers_stop(&m->workers, true);
	cluster_close(m->cl);
	m->active = false;
}

/* Taking a lock is a write, so it is tried only when it seems free. */
static int try_to_lead(struct manager *m)
{
	struct claim lead = {CLAIM_MANAGER};
	char text[CLUSTER_WHY_MAX];
	AUTO(nodes) nodes = {0};
	json_auto_t *claims = NULL;
	int err = cluster_open(m->cl, false) ?: claims_load_managers(m->cl, &claims);
	const char *holder = claims_find(claims, &lead);
	bool is_remote = !err && meta_is_remote(m->cl->meta); /* else a bid would never expire */

	if (is_remote && (!holder || clock_now_ms() >= m->bid_ms) && !nodes_query(m->cl, &nodes)) {
		holder = holder ?: find_higher_bid(claims, &nodes);
		set_bid(m, claims, holder ? count_reached(&nodes) : 0);
	}
	m->active = !err && !holder && !(err = claim_take(m->cl, &lead, 0));
	m->tracked_ms = clock_now_ms();
	m->outbid_ms = 0;
	m->readers_ms = is_remote && XBD_RULE(O8_RETURN) ? m->tracked_ms + READ_HOLD_RETURN_MS : 0;
	snprintf(text, sizeof(text), "%s%s", holder ? "standing by for " : "active", holder ?: "");
	if (!err)
		say_once(m, TOPIC_ROLE, text);
	if (!m->active &&
	    (err || !is_remote || meta_has_moved(m->cl->meta) || meta_renew_locks(m->cl->meta)))
		cluster_close(m->cl);
	return err == -ERR_LOCKED ? 0 : err;
}

/* While a standby reaches more nodes, the fault may be this host's, so it judges none of them. */
static bool is_outbid(struct manager *m, const struct cluster_view *w)
{
	const char *rival = find_higher_bid(w->claims, &w->nodes);

	m->outbid_ms = !rival ? 0 : m->outbid_ms ?: clock_now_ms();
	if (rival && clock_now_ms() - m->outbid_ms > m->every_ms + BID_MS) {
		cluster_note(m->cl, "giving way to %s, which reaches more nodes", rival);
		step_down(m);
	}
	return rival;
}

static int run_pass(struct manager *m)
{
	AUTO(balance) b = {0};
	AUTO(cluster_view) w = {0};
	int err = m->active ? 0 : try_to_lead(m);

	if (err || !m->active)
		return err;
	err = GUARD(MANAGER_LOCKS, cluster_result(m->cl, meta_renew_locks(m->cl->meta)));
	if (err == -ENOLCK || (!err && meta_has_moved(m->cl->meta)))
		step_down(m);
	if (err || !m->active)
		return err;
	err = manager_plan(m->cl, &w, &b);
	err = err ?: GUARD(MANAGER_CURRENT, revision_check(m->cl, &w.nodes));
	m->is_large = w.nvolumes >= LARGE;
	m->schedules_ms = err == -ERR_METADATA_OUTDATED ? INT64_MAX : 0;
	if (err == -ERR_METADATA_OUTDATED)
		workers_stop(&m->workers, true);
	if (!err && !is_outbid(m, &w)) {
		nodes_adopt(m->cl, &w.nodes);
		err = act(m, &w, &b);
	} else {
		m->tracked_ms = clock_now_ms(); /* no node was seen down meanwhile */
	}
	return err;
}

/* The end of a step, or the loss of the lead, is a reason for a pass at once. */
static void await_pass(struct manager *m, int64_t ms)
{
	struct deadline d = {ms > POLL_MS ? (unsigned)ms : POLL_MS, POLL_MS};

	do {
		if (m->active && GUARD(MANAGER_LOCKS, meta_renew_locks(m->cl->meta) == -ENOLCK))
			return;
		mirror_watch_run(&m->mirrors, m->cl, m->active);
		if (m->active && clock_now_ms() >= m->schedules_ms &&
		    clock_now_ms() >= m->readers_ms)
			m->schedules_ms = jobs_start_schedules(&m->workers);
	} while (!cluster_wait(m->cl, &d) && !workers_reap(&m->workers));
}

void manager_run(struct cluster *cl, void (*before_pass)(void *ctx), void *ctx)
{
	struct manager m = {.cl = cl, .workers.cl = cl};

	m.every_ms = (int64_t)clamp_u64(cl->conf->manager.replace_after_s * 250ull, PASS_MIN_MS,
					PASS_MAX_MS);
	mirror_watch_run(&m.mirrors, cl, false);
	while (!process_is_stopping()) {
		int64_t start_ms = clock_now_ms(), took_ms;

		before_pass(ctx);
		say_once(&m, TOPIC_ERROR, run_pass(&m) ? cl->why : "");
		took_ms = clock_now_ms() - start_ms;
		if (m.active && m.is_large && !m.outbid_ms && took_ms > 1000)
			await_pass(&m, took_ms * (PASS_SHARE - 1));
		else
			await_pass(&m, (m.active ? m.every_ms : STANDBY_MS) - took_ms);
	}
	step_down(&m);
}
