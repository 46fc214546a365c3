/* SPDX-License-Identifier: BSD-2-Clause */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster/balance.h"
#include "io/clock.h"

#define POLL_MS	      200
#define OWNER_POLL_MS 1000
#define START_MS      30000 /* until a volume opened for maintenance serves */

struct run {
	struct cluster *cl;
	const struct balance_request *req;
	struct nodes nodes;
	const struct balance_step *step; /* in progress, or NULL */
	bool remote;			 /* the current volume is owned by another host */
	pid_t maintenance;		 /* 0 = none runs */
	char maintained[XBD_NAME_MAX + 1];
	char (*skipped)[XBD_NAME_MAX + 1];
	int nskipped;
};

static bool is_stopped(const struct run *r)
{
	return *r->req->stop;
}

static bool is_skipped(const struct run *r, const char *volume)
{
	for (int i = 0; i < r->nskipped; i++)
		if (!strcmp(r->skipped[i], volume))
			return true;
	return false;
}

static int skip_volume(struct run *r, const char *volume)
{
	char(*more)[XBD_NAME_MAX + 1] =
		reallocarray(r->skipped, (size_t)r->nskipped + 1, sizeof(*more));

	if (!more)
		return cluster_fail(r->cl, -ENOMEM, "out of memory");
	r->skipped = more;
	snprintf(more[r->nskipped++], sizeof(*more), "%s", volume);
	r->req->ops->skipped(r->req->ctx);
	return 0;
}

/* The status of the volume's export on this host, a new reference; NULL if there is none. */
static int query_export(struct run *r, const struct meta_volume *v, struct daemon_status **status)
{
	struct move m = {.cl = r->cl, .v = *v};

	return move_export_find(&m, status);
}

static int fork_maintenance(struct run *r, const struct copies *copies)
{
	pid_t parent = getpid(), pid;

	fflush(NULL);
	pid = fork();
	if (pid < 0)
		return cluster_fail(r->cl, -errno, "cannot open volume %s: fork failed: %s",
				    copies->v->name, strerror(errno));
	if (!pid) {
		/* Ctrl-C is for the parent, which then stops this process; so does its death. */
		setpgid(0, 0);
		prctl(PR_SET_PDEATHSIG, SIGTERM);
		if (getppid() == parent)
			r->req->ops->maintain(r->req->ctx, copies);
		fflush(NULL);
		_exit(0);
	}
	r->maintenance = pid;
	memcpy(r->maintained, copies->v->name, sizeof(r->maintained));
	return 0;
}

static bool maintenance_runs(struct run *r)
{
	if (r->maintenance && waitpid(r->maintenance, NULL, WNOHANG) == r->maintenance)
		r->maintenance = 0;
	return r->maintenance;
}

/* Waits, while the volume is open for maintenance, until all reachable replicas are in sync. */
static void await_resync(struct run *r, const struct meta_volume *v)
{
	uint32_t behind = 1;

	while (behind && !is_stopped(r) && maintenance_runs(r)) {
		struct move_progress p = {0};
		struct daemon_status *status;

		if (query_export(r, v, &status))
			return;
		behind = status ? move_export_behind(status, &p.regions, &p.bytes) : 1;
		if (status && behind && r->step)
			r->req->ops->progress(r->req->ctx, r->step, &p);
		status_free(status);
		if (behind)
			clock_sleep_ms(POLL_MS);
	}
}

static void stop_maintenance(struct run *r)
{
	struct meta_volume v;

	if (maintenance_runs(r) && !meta_volume_get(r->cl->meta, r->maintained, &v)) {
		await_resync(r, &v);
		meta_volume_free(&v);
	}
	if (!maintenance_runs(r))
		return;
	kill(r->maintenance, SIGTERM);
	while (waitpid(r->maintenance, NULL, 0) < 0 && errno == EINTR)
		;
	r->maintenance = 0;
}

/*
 * A host that did not close the volume may return, so wait for it. One that has just died still
 * counts as the owner until its next lease request is overdue.
 */
static int await_free(struct run *r, const struct meta_volume *v, struct copies *copies)
{
	bool noted = false;

	for (uint32_t ms = 0;; ms += OWNER_POLL_MS) {
		int err = copies_ask(copies, r->cl, &r->nodes, v);

		if (!err)
			err = copies_check_free(copies, r->cl);
		if (err == -EBUSY && (copies_quiet_ms(copies) < ms || ms >= COPIES_REST_MS))
			return err; /* the owner has been active since the first query */
		if ((err != -EAGAIN && err != -EBUSY) || is_stopped(r))
			return err;
		copies_free(copies);
		if (err == -EAGAIN && !noted)
			cluster_note(r->cl, "%s", r->cl->why);
		noted |= err == -EAGAIN;
		clock_sleep_ms(OWNER_POLL_MS);
	}
}

static int start_maintenance(struct run *r, const struct meta_volume *v)
{
	struct copies copies;
	bool serves = false;
	int err = await_free(r, v, &copies);

	if (!err)
		err = fork_maintenance(r, &copies);
	copies_free(&copies);
	for (unsigned ms = 0; !err && !serves && !is_stopped(r); ms += POLL_MS) {
		struct daemon_status *status;

		clock_sleep_ms(POLL_MS);
		err = query_export(r, v, &status);
		serves = status && status->serving;
		if (!err && !serves && ms >= START_MS)
			err = cluster_fail(r->cl, -EAGAIN,
					   "volume %s cannot be opened: too many of its replicas "
					   "are unavailable",
					   v->name);
		if (!err && !status && !maintenance_runs(r))
			err = cluster_fail(
				r->cl, -EIO,
				"volume %s could not be opened, or another host opened it first",
				v->name);
		status_free(status);
	}
	return err;
}

/* Opens the volume for maintenance unless it has an owner. -EBUSY: another host owns it. */
static int open_volume(struct run *r, const struct meta_volume *v)
{
	struct daemon_status *status;
	int err;

	if (strcmp(r->maintained, v->name))
		stop_maintenance(r);
	err = query_export(r, v, &status);
	if (!err && !status)
		err = start_maintenance(r, v);
	status_free(status);
	return err;
}

/* The same, but accepts an owner on another host that can be reached through etcd. */
static int reach_volume(struct run *r, const struct meta_volume *v)
{
	int err = open_volume(r, v);

	r->remote = err == -EBUSY && move_is_remote(r->cl, &r->nodes, v);
	return r->remote ? 0 : err;
}

/* Stops waiting when the maintenance process has yielded the volume to another host. */
static bool watch_move(void *ctx, const struct move_progress *p)
{
	struct run *r = ctx;

	if (p)
		r->req->ops->progress(r->req->ctx, r->step, p);
	return !is_stopped(r) && (p || r->remote || maintenance_runs(r));
}

static int move_replicas(struct run *r, const struct balance_step *s)
{
	struct daemon_status *status = NULL;
	bool exported;
	struct move m;
	int err = move_begin(&m, r->cl, &r->nodes, s->volume->name, s->from->name, s->to->name,
			     s->only, &exported);

	if (!err && m.count)
		err = move_finish(&m, watch_move, r);
	if (err == -ECANCELED && !is_stopped(r))
		cluster_fail(r->cl, err,
			     "volume %s was opened by another host, which continues the move: run "
			     "this command there to finish it",
			     m.v.name);
	else if (err == -ECANCELED && !move_export_find(&m, &status) && status)
		(void)move_export_pause(&m); /* the export outlives this command */
	status_free(status);
	move_free(&m);
	return err;
}

static int run_step(struct run *r, const struct balance_step *s)
{
	int err;

	r->step = s;
	err = s->from ? reach_volume(r, s->volume) : open_volume(r, s->volume);
	if (!err && s->from)
		err = move_replicas(r, s);
	else if (!err)
		await_resync(r, s->volume);
	r->step = NULL;
	if (is_stopped(r))
		return -EINTR;
	r->req->ops->step_ended(r->req->ctx, s, err);
	return err;
}

/* Returns the number of completed steps, or an error. */
static int run_steps(struct run *r, const struct balance *b)
{
	int done = 0;

	for (uint32_t i = 0; i < b->nsteps && !is_stopped(r); i++) {
		const struct balance_step *s = &b->steps[i];

		if (is_skipped(r, s->volume->name))
			continue;
		if (!run_step(r, s))
			done++;
		else if (!is_stopped(r) && skip_volume(r, s->volume->name))
			return -ENOMEM;
	}
	return is_stopped(r) ? -EINTR : done;
}

/* b: a plan without steps. The caller may remove the node, or its disk, when a drain succeeds. */
static int check_drained(struct run *r, const struct balance *b)
{
	unsigned long long n = node_count_shards(r->req->node, b->volumes, b->nvolumes);

	if (!n)
		return 0;
	return cluster_fail(r->cl, -ENOSPC,
			    "node %s still holds %llu replica%s that no other node can take: add a "
			    "node and run this command again, or cancel the drain with --undo",
			    r->req->node, n, n == 1 ? "" : "s");
}

/* A shard moves one replica at a time, so plans follow each other until nothing is left to do. */
static int run_plans(struct run *r)
{
	const struct balance_request *req = r->req;
	unsigned wanted = BALANCE_REPAIR | (req->node ? 0 : BALANCE_LEVEL);
	int n;

	for (size_t i = 0; i < r->nodes.n && req->node; i++) /* a dry run has not recorded it */
		r->nodes.node[i].drained |= !strcmp(r->nodes.node[i].name, req->node);
	do {
		struct balance b;

		n = balance_plan(&b, r->cl, &r->nodes, wanted);
		if (!n)
			req->ops->planned(req->ctx, &b);
		if (!n && !req->dry_run)
			n = run_steps(r, &b);
		if (!n && !req->dry_run && req->node && !b.nsteps)
			n = check_drained(r, &b);
		balance_free(&b);
		wanted &= ~BALANCE_REPAIR; /* opening a volume has repaired it */
	} while (n > 0);
	return n;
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

static int undo_moves(struct run *r)
{
	const struct balance_request *req = r->req;
	struct meta_volume *v;
	uint32_t cancelled;
	size_t n;
	int err = meta_volume_list(r->cl->meta, &v, &n);

	if (err)
		return cluster_fail_meta(r->cl, err);
	for (size_t i = 0; i < n && !err; i++) {
		if (!is_moving_from(&v[i], req->node))
			continue;
		if (is_stopped(r))
			err = -EINTR;
		else if (reach_volume(r, &v[i]) ||
			 move_cancel(r->cl, v[i].name, req->node, r->remote, &cancelled))
			err = skip_volume(r, v[i].name);
		else
			req->ops->undone(req->ctx, v[i].name, cancelled);
	}
	meta_volume_list_free(v, n);
	return err;
}

int balance_run(struct cluster *cl, const struct balance_request *req)
{
	struct run r = {.cl = cl, .req = req};
	char why[CLUSTER_WHY_MAX];
	int err = req->node && !req->dry_run ? balance_set_drained(cl, req->node, !req->undo) : 0;

	if (!err)
		err = nodes_load(cl, &r.nodes);
	if (!err)
		err = nodes_ask(cl, &r.nodes);
	if (!err)
		err = req->undo ? undo_moves(&r) : run_plans(&r);
	memcpy(why, cl->why, sizeof(why)); /* the caller wants the first failure */
	stop_maintenance(&r);
	memcpy(cl->why, why, sizeof(why));
	nodes_free(&r.nodes);
	free(r.skipped);
	return err ? err : r.nskipped;
}
