/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/mirror/batch.h"

#include <limits.h>
#include <signal.h>

#include "base/guard.h"
#include "base/plural.h"
#include "ops/mirror/peer.h"
#include "ops/mirror/remote.h"
#include "sys/io/clock.h"

#define WORKERS	      64u /* they mostly wait, as for a node that is down */
#define ROUND_WORKERS 8u
#define DOWN_MS	      20000 /* until a node that was down at the start is awaited again */
#define POLL_MS	      20

/* Only a demotion has the first two, which change no role. */
enum phase { PHASE_CHECK, PHASE_CATCH_UP, PHASE_ACT };

struct task {
	enum phase phase;
	struct batch_request request; /* without its pointers */
	char via[sizeof(((struct xbd_book_mirror *)0)->via)];
	int64_t since_ms;
	struct silent_node down[CLUSTER_SILENT_MAX];
	unsigned ndown;
	struct batch_result *result; /* shared with the parent */
};

static int store_result(struct cluster *cl, struct batch_result *r, int err)
{
	snprintf(r->why, sizeof(r->why), "%s", err ? cl->why : "");
	return r->err = err;
}

int batch_run_one(struct cluster *cl, const struct batch_request *q, struct batch_result *r)
{
	struct group_names names = {.n = 1};
	struct xbd_book_mirror m = {0};
	int res = 0;

	switch (q->verb) {
	case BATCH_PROMOTE:
		res = mirror_promote(cl, r->volume, q->force, &m);
		break;
	case BATCH_DEMOTE:
		res = mirror_demote(cl, r->volume, q->force, &m);
		break;
	case BATCH_RESYNC:
		res = mirror_resync(cl, r->volume, q->force, r->kept, &m);
		break;
	case BATCH_CHANGE:
		memcpy(names.at[0], r->volume, sizeof(r->volume));
		res = side_read(cl, r->volume, &m) ?: mirror_add(cl, &names, &q->settings, &m);
		break;
	}
	if (m.magic)
		r->record = m;
	r->is_forced = res > 0;
	return store_result(cl, r, res < 0 ? res : 0);
}

/* A cluster may send to several sites, and only the one that has the mirror does not refuse. */
static int probe_site(struct peer *p, const char *via, struct batch_result *r)
{
	struct xbd_book_mirror m = p->side->state;
	int err;

	snprintf(m.via, sizeof(m.via), "%s", via);
	err = peer_call(p, VERB_PROBE, &m);
	r->is_skipped = p->link.pid && (err == -EREMOTEIO || err == -XBD_ENOTFOUND ||
					err == -EACCES || err == -XBD_EEXISTS);
	return err;
}

/* Two sites may send to each other, and then only some mirrors have failed over. */
static int probe_secondary(struct peer *p, struct batch_result *r)
{
	const struct xbd_book_mirror *m = &p->side->state;

	r->is_skipped = m->role == XBD_ROLE_PRIMARY && !peer_call(p, VERB_PROBE, m) &&
			p->role == XBD_ROLE_SECONDARY && p->generation <= m->generation;
	if (!r->is_skipped)
		return 0;
	return cluster_fail(p->side->cl, -EINVAL, "primary, and the other site is its secondary");
}

/* If not, r has the result. */
static bool applies(struct cluster *cl, const struct batch_request *q, struct batch_result *r)
{
	struct side s = {.cl = cl};
	struct peer p = {.side = &s};
	int err = 0;

	if (q->settings.via)
		err = side_load(&s, r->volume, 0) ?: probe_site(&p, q->settings.via, r);
	else if (q->verb == BATCH_RESYNC && r->record.role == XBD_ROLE_PRIMARY)
		err = side_load(&s, r->volume, 0) ?: probe_secondary(&p, r);
	if (err)
		store_result(cl, r, err);
	if (r->is_skipped)
		r->err = 0;
	peer_close(&p);
	return !side_end(&s, NULL, err);
}

/* Loading BPF programs would take most of the CPU time of a promotion. */
static struct xbd_conf with_plain_sockets(struct xbd_conf conf)
{
	conf.export.transport = NET_UDP;
	conf.export.fold = NET_ACKAGG_OFF;
	conf.export.fan_out = false;
	return conf;
}

static int run_task(struct cluster *cl, const void *arg)
{
	const struct task *t = arg;
	const struct xbd_conf *given = cl->conf, plain = with_plain_sockets(*given);
	struct batch_request q = t->request;
	struct batch_result *r = t->result;

	process_catch_stop();
	cl->conf = q.verb == BATCH_PROMOTE ? &plain : given;
	cl->since_ms = t->since_ms;
	memcpy(cl->silent, t->down, sizeof(t->down));
	cl->nsilent = t->ndown;
	q.settings.via = *t->via ? t->via : NULL;
	if (t->phase != PHASE_ACT)
		store_result(cl, r,
			     mirror_prepare_demotion(cl, r->volume, t->phase == PHASE_CATCH_UP,
						     q.force));
	else if (applies(cl, &q, r))
		batch_run_one(cl, &q, r);
	cluster_close(cl);
	cl->conf = given;
	return 0;
}

static void start_task(struct cluster *cl, struct child *worker, const struct task *t)
{
	int err;

	store_result(cl, t->result,
		     cluster_fail(cl, -EIO, "its process has ended without a result"));
	err = child_start(cl, worker, run_task, t, sizeof(*t));
	if (err)
		store_result(cl, t->result, err);
}

/* One query with the longest timeout spares each mirror a wait in each of its queries. */
static void find_down_nodes(struct cluster *cl, struct task *t)
{
	AUTO(nodes) nodes = {0};
	struct wire_call *calls =
		nodes_load(cl, &nodes) ? NULL : calloc(nodes.n + 1, sizeof(*calls));

	if (!calls)
		return;
	for (size_t i = 0; i < nodes.n; i++)
		calls[i] = node_info_call(&nodes.node[i], 0);
	ask_run(cl, calls, nodes.n, WIRE_TIMEOUT_MS);
	free(calls);
	for (t->ndown = 0; t->ndown < cl->nsilent; t->ndown++) {
		t->down[t->ndown] = cl->silent[t->ndown];
		t->down[t->ndown].at_ms += DOWN_MS;
	}
}

static void run_phase(struct cluster *cl, struct batch *b, struct task t, enum phase phase)
{
	const bool has_rounds = t.request.verb == BATCH_DEMOTE && phase != PHASE_CHECK;
	struct child workers[WORKERS] = {0},
		     *end = workers + (has_rounds ? ROUND_WORKERS : WORKERS);
	struct deadline d = {.timeout_ms = UINT_MAX, .pause_ms = POLL_MS};

	find_down_nodes(cl, &t);
	t.phase = phase;
	t.result = b->at;
	t.since_ms = clock_now_ms();
	for (bool is_busy = true; is_busy && cluster_wait(cl, &d) != -EINTR;) {
		is_busy = false;
		for (struct child *w = workers; w < end; w++) {
			for (; !child_is_running(w) && t.result < b->at + b->n; t.result++)
				start_task(cl, w, &t);
			is_busy |= w->pid != 0;
		}
	}
	for (struct child *w = workers; w < end; w++)
		if (w->pid)
			process_signal(w->pid, SIGTERM);
	for (struct child *w = workers; w < end; w++)
		child_stop(cl, w);
	for (; t.result < b->at + b->n; t.result++)
		store_result(cl, t.result, cluster_fail(cl, -EINTR, "interrupted"));
}

/* The error is that of the first mirror that has failed. */
static int sum_up(struct cluster *cl, const struct batch *b, size_t unread)
{
	const char *outcome = b->is_refused ? "nothing was demoted, because " : "";
	const struct batch_result *first = NULL;
	size_t failed = 0;

	FOR_EACH (r, *b)
		if (r->err && !failed++)
			first = r;
	if (first)
		return cluster_fail(cl, first->err, "%s%zu of %zu mirror%s failed; %s: %s", outcome,
				    failed, b->n, PLURAL(b->n), first->volume, first->why);
	if (!unread)
		return 0;
	return cluster_fail(cl, -ENOTCONN,
			    "%s%zu volume%s cannot be read, and may have a mirror: see \"xbd "
			    "status\", and repeat the command",
			    outcome, unread, PLURAL(unread));
}

/* Half a site is of no use to its guests. */
static int prepare_demotions(struct cluster *cl, struct batch *b, const struct task *t,
			     size_t unread)
{
	int err;

	b->is_refused = true;
	run_phase(cl, b, *t, PHASE_CHECK);
	if (!sum_up(cl, b, unread))
		run_phase(cl, b, *t, PHASE_CATCH_UP);
	err = sum_up(cl, b, unread);
	b->is_refused = err;
	return err;
}

static int select_mirrors(struct cluster *cl, const char *site, const struct mirror_views *mirrors,
			  struct batch *b)
{
	struct meta_sites all = {0};
	size_t unassigned = 0;
	int err = site ? remotes_load(cl, &all) : 0;

	if (err || shmem_create(&b->memory, (mirrors->n + 1) * sizeof(*b->at)))
		return err ?: cluster_fail_memory(cl);
	b->at = b->memory.data;
	FOR_EACH (v, *mirrors) {
		unassigned += site && !remote_name(&all, v->record.via);
		if (site && GUARD(BATCH_OF_SITE, !remote_has_mirror(&all, site, v)))
			continue;
		memcpy(b->at[b->n].volume, v->name, sizeof(v->name));
		b->at[b->n++].record = v->record;
	}
	if (unassigned)
		cluster_note(cl, "leaving out %zu mirror%s without a site, which --all includes",
			     unassigned, PLURAL(unassigned));
	if (b->n || mirrors->unread)
		return 0;
	if (!site)
		return cluster_fail(cl, -XBD_ENOTFOUND, "this cluster has no mirrors");
	return cluster_fail(cl, -XBD_ENOTFOUND, "site %s %s: see \"xbd site list\"", site,
			    meta_sites_find(&all, site) < all.n ? "has no mirrors"
								: "does not exist");
}

int batch_run(struct cluster *cl, const struct batch_request *q, struct batch *out)
{
	AUTO(mirror_views) mirrors = {0};
	struct task t = {.request = *q};
	int err = remote_list_mirrors(cl, &mirrors) ?: select_mirrors(cl, q->site, &mirrors, out);

	snprintf(t.via, sizeof(t.via), "%s", q->settings.via ?: "");
	if (!err && q->verb == BATCH_DEMOTE)
		err = GUARD(DEMOTE_ALL_OR_NONE, prepare_demotions(cl, out, &t, mirrors.unread));
	if (err)
		return err;
	run_phase(cl, out, t, PHASE_ACT);
	return sum_up(cl, out, mirrors.unread);
}

void batch_free(struct batch *b)
{
	shmem_close(&b->memory);
}
