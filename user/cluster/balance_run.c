/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/balance_run.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "cluster/leftovers.h"
#include "cluster/pending.h"

#define FOLLOW_MS    1000
#define UNDO_WAIT_MS 15000 /* for whoever moves the volume to notice that the drain has ended */
#define RESTARTS_MAX 20	   /* in a row, without a step that ends */

struct run {
	struct cluster *cl;
	const struct balance_request *req;
	struct cluster_view view;
	struct balance plan;
	struct stepper stepper;
	json_t *skipped, *repaired; /* sets of volume names */
	uint32_t announced;	    /* steps of the last reported plan that are still to come */
	unsigned restarts;
	bool following;
};

static bool is_stopped(const struct run *r)
{
	return *r->req->stop;
}

static void skip_volume(struct run *r, const char *volume)
{
	json_object_set_new(r->skipped, volume, json_true());
	r->req->ops->skipped(r->req->ctx);
}

static int set_drained(struct cluster *cl, const char *node, bool drained)
{
	struct meta_node n;
	int err = -XBD_ESTALE;

	for (int tries = 0; err == -XBD_ESTALE && tries < CLUSTER_PUT_TRIES; tries++) {
		err = meta_node_get(cl->meta, node, &n);
		if (!err && n.witness)
			return cluster_fail(cl, -EINVAL, "node %s is a witness: it holds no data",
					    node);
		if (err || n.drained == drained)
			break;
		n.drained = drained;
		err = meta_node_put(cl->meta, &n);
	}
	return err ? cluster_fail_meta(cl, err) : 0;
}

static bool is_wanted(const struct run *r, const struct balance_step *s)
{
	if (r->req->volume && strcmp(r->req->volume, s->volume->name))
		return false;
	/* what one repair leaves, another one will, too */
	return s->why != PLACE_REASON_REPAIR || !json_object_get(r->repaired, s->volume->name);
}

static void keep_wanted_steps(struct run *r)
{
	struct balance *b = &r->plan;
	uint32_t kept = 0;

	for (uint32_t i = 0; i < b->nsteps; i++)
		if (is_wanted(r, &b->steps[i]))
			b->steps[kept++] = b->steps[i];
		else
			free(b->steps[i].only);
	b->nsteps = kept;
	b->stuck = r->req->volume ? 0 : b->stuck + b->homeless;
}

static int make_plan(struct run *r)
{
	const struct balance_request *req = r->req;
	unsigned goals = req->volume ? 0 : PLACE_APART;
	const struct meta_node *n;
	int err;

	balance_free(&r->plan);
	cluster_view_free(&r->view);
	err = view_load(&r->view, r->cl, 0);
	if (err)
		return err;
	n = req->node ? nodes_find(&r->view.nodes, req->node) : NULL;
	if (req->node && !n)
		return cluster_fail(r->cl, -ENOENT, "no node \"%s\"; see \"xbd node list\"",
				    req->node);
	if (n && !n->drained && !req->dry_run)
		return cluster_fail(r->cl, -ECANCELED,
				    "the drain was cancelled by another command");
	if (n) /* a dry run has not recorded it */
		r->view.stores[n - r->view.nodes.node].closed = true;
	if (!req->node && !req->volume)
		goals |= PLACE_RELIEVE | PLACE_LEVEL;
	err = balance_plan(&r->plan, r->cl, &r->view, goals);
	keep_wanted_steps(r);
	return err || req->volume ? err : balance_check(&r->plan, r->cl);
}

/* *step: the first one that could be claimed; else *busy: one that another process has. */
static int claim_step(struct run *r, const struct balance_step **step,
		      const struct balance_step **busy)
{
	for (const struct balance_step *s = r->plan.steps; s < r->plan.steps + r->plan.nsteps;
	     s++) {
		struct claim claim = balance_claim(s), other = claim;
		int err;

		if (json_object_get(r->skipped, s->volume->name))
			continue;
		err = claims_find(r->view.claims, &other) ? -EBUSY : claim_take(r->cl, &claim, 0);
		if (err != -EBUSY) {
			*step = err ? NULL : s;
			return err;
		}
		*busy = *busy && (*busy)->why == PLACE_REASON_BEGUN ? *busy : s;
	}
	return 0;
}

static void take_step(struct run *r, const struct balance_step *s)
{
	struct claim claim = balance_claim(s);
	int err = step_run(&r->stepper, s);

	claim_release(r->cl, &claim);
	r->following = false;
	if (err == -EINTR)
		return;
	r->req->ops->step_ended(r->req->ctx, s, err);
	r->restarts = err == -ERESTART ? r->restarts + 1 : 0;
	if (err == -ERESTART && r->restarts < RESTARTS_MAX)
		return;
	if (s->why == PLACE_REASON_REPAIR)
		json_object_set_new(r->repaired, s->volume->name, json_true());
	if (err)
		skip_volume(r, s->volume->name);
	r->announced -= !!r->announced;
}

static void follow_step(struct run *r, const struct balance_step *s)
{
	struct claim claim = balance_claim(s);
	const char *holder = claims_find(r->view.claims, &claim);

	if (holder && !r->following)
		cluster_note(r->cl, "volume %s: waiting for %s", s->volume->name, holder);
	r->following = holder;
	step_follow(&r->stepper, s, r->req->limit);
	cluster_sleep_ms(r->cl, FOLLOW_MS);
}

/* 1 = there is more to do; 0, or an error. */
static int run_round(struct run *r)
{
	const struct balance_step *step = NULL, *busy = NULL;
	struct claim planning;
	int err = claim_plan(r->cl, &planning);

	if (err)
		return err;
	err = make_plan(r);
	if (!err)
		err = claim_step(r, &step, &busy);
	claim_release(r->cl, &planning);
	if (err)
		return err;
	if (!r->announced || (!step && !busy)) {
		r->req->ops->planned(r->req->ctx, &r->plan);
		r->announced = r->plan.nsteps;
	}
	if (step)
		take_step(r, step);
	else if (busy)
		follow_step(r, busy);
	return is_stopped(r) ? -EINTR : step || busy;
}

/* The caller may remove the node, or its disk, when a drain succeeds. */
static int check_drained(struct run *r)
{
	unsigned long long n = node_count_shards(r->req->node, r->view.volumes, r->view.nvolumes);

	if (!n)
		return 0;
	return cluster_fail(
		r->cl, -ENOSPC,
		"node %s still holds %llu replica%s that no other node can take: a target "
		"must be running, hold no replica of the shard, and stay below %u %% full. Add a "
		"node and run this command again, or cancel the drain with --undo",
		r->req->node, n, n == 1 ? "" : "s", PLACE_LIMIT_ASKED);
}

static int check_count(struct run *r)
{
	for (const struct meta_volume *v = r->view.volumes; v < r->view.volumes + r->view.nvolumes;
	     v++)
		for (uint32_t i = 0; i < v->nshards && !strcmp(v->name, r->req->volume); i++) {
			uint32_t members = 0;

			META_MEMBERS (&v->shards[i], k)
				members++;
			if (members != v->replicas)
				return cluster_fail(r->cl, -ENOSPC,
						    "shard %u of volume %s has %u of %u replicas: "
						    "no other node is running, out of maintenance, "
						    "in another failure domain, and has room. Add "
						    "one and retry, or set a lower number",
						    v->shards[i].id, v->name, members, v->replicas);
		}
	return 0;
}

static int run_rounds(struct run *r)
{
	const struct balance_request *req = r->req;
	int err;

	while ((err = run_round(r)) > 0)
		;
	if (err || r->plan.nsteps)
		return err;
	if (req->volume)
		return check_count(r);
	err = leftovers_free(r->cl, &r->view.nodes, req->node);
	return err || !req->node ? err : check_drained(r);
}

static bool is_moving_from(const struct meta_volume *v, const char *node)
{
	for (uint32_t i = 0; i < v->nshards; i++)
		for (uint32_t k = 0; k < XBD_REPLICAS_MAX; k++)
			if ((v->shards[i].leaving >> k & 1) &&
			    (!node || !strcmp(v->shards[i].member[k].node, node)))
				return true;
	return false;
}

static int undo_volume(struct run *r, const struct meta_volume *v)
{
	struct balance_step s = {.volume = v,
				 .from = r->req->node ? nodes_find(&r->view.nodes, r->req->node)
						      : NULL,
				 .why = PLACE_REASON_CANCEL,
				 .only = malloc(v->nshards)};
	struct claim claim = balance_claim(&s);
	int err = s.only ? claim_take(r->cl, &claim, UNDO_WAIT_MS)
			 : cluster_fail(r->cl, -ENOMEM, "out of memory");

	if (s.only && !err) {
		memset(s.only, true, v->nshards);
		err = step_run(&r->stepper, &s);
		claim_release(r->cl, &claim);
	}
	free(s.only);
	return err;
}

static int undo_moves(struct run *r)
{
	const struct balance_request *req = r->req;
	int err = view_load(&r->view, r->cl, 0);

	for (size_t i = 0; !err && i < r->view.nvolumes; i++) {
		const struct meta_volume *v = &r->view.volumes[i];

		if (!is_moving_from(v, req->node))
			continue;
		if (!undo_volume(r, v))
			req->ops->undone(req->ctx, v->name, r->stepper.cancelled);
		else if (!is_stopped(r))
			skip_volume(r, v->name);
		err = is_stopped(r) ? -EINTR : 0;
	}
	return err;
}

static int run_request(struct run *r)
{
	const struct balance_request *req = r->req;
	int err;

	if (req->dry_run && !req->undo) {
		err = make_plan(r);
		if (!err)
			req->ops->planned(req->ctx, &r->plan);
		return err;
	}
	if (req->dry_run)
		return cluster_fail(r->cl, -EINVAL, "give --dry-run or --undo, not both");
	err = claim_as_command(r->cl);
	if (!err && req->node)
		err = set_drained(r->cl, req->node, !req->undo);
	if (err)
		return err;
	pending_settle(r->cl, NULL);
	return req->undo ? undo_moves(r) : run_rounds(r);
}

int balance_run(struct cluster *cl, const struct balance_request *req)
{
	struct run r = {.cl = cl, .req = req, .skipped = json_object(), .repaired = json_object()};
	int err;

	r.stepper = (struct stepper){cl, &r.view.nodes, req->stop, &req->ops->step, req->ctx};
	err = run_request(&r);
	if (!err)
		err = (int)json_object_size(r.skipped);
	balance_free(&r.plan);
	cluster_view_free(&r.view);
	json_decref(r.skipped);
	json_decref(r.repaired);
	return err;
}
