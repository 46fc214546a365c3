/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/step.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/error.h"
#include "cluster/ask.h"
#include "cluster/daemons.h"
#include "cluster/replicas.h"
#include "cluster/take_over.h"
#include "cluster/text.h"
#include "io/clock.h"

#define POLL_MS	      200
#define OWNER_POLL_MS 1000  /* at most */
#define CLOCKS_MS     20    /* rounding and drift between two clocks */
#define CHECK_MS      1000  /* between checks that the step still makes sense */
#define DAMAGE_MS     3000  /* without a repaired block: the rest cannot be repaired */
#define HISTORY_MS    60000 /* without a repaired block of a snapshot */
#define STARTED_MS    5000
#define START_MS      30000 /* until a volume opened for maintenance serves */

unsigned step_poll_ms(int64_t since_ms)
{
	return (unsigned)min_u64(1 + (uint64_t)(clock_now_ms() - since_ms) / 16, POLL_MS);
}

static bool is_stopped(const struct stepper *r)
{
	return *r->stop;
}

/* The status of the volume's export on this host, a new reference; NULL if there is none. */
static int query_export(struct stepper *r, const struct meta_volume *v,
			struct daemon_status **status)
{
	struct move m = {.cl = r->cl, .v = *v};
	int err = move_export_find(&m, status);

	r->kind = m.kind;
	return err;
}

static int fork_maintenance(struct stepper *r, const struct copies *copies)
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
		if (getppid() == parent && !cluster_open_in_child(r->cl))
			r->ops->maintain(r->ctx, copies);
		fflush(NULL);
		_exit(0);
	}
	r->maintenance = pid;
	return 0;
}

static bool maintenance_runs(struct stepper *r)
{
	if (r->maintenance && waitpid(r->maintenance, NULL, WNOHANG) == r->maintenance)
		r->maintenance = 0;
	return r->maintenance;
}

/* A node that has just started promises only when all leases from before may have expired. */
static bool awaits_started_node(const struct stepper *r, const struct daemon_status *status)
{
	if (!r->nodes->live || status->uptime_ms > STARTED_MS)
		return false;
	FOR_EACH (shard, status->shards)
		FOR_EACH (replica, shard->replicas) {
			const struct meta_node *n = nodes_find(r->nodes, replica->node);
			const struct node_live *live =
				n ? &r->nodes->live[n - r->nodes->node] : NULL;

			if (replica->state == CO_REPLICA_DOWN && live && node_works(live) &&
			    live->info.alive_ms < STARTED_MS)
				return true;
		}
	return false;
}

/*
 * Waits, while the volume is open for maintenance, until all reachable replicas are in sync and
 * have all snapshots. The only replica that has a snapshot may be down, so that part can stall.
 */
static int await_resync(struct stepper *r, const struct meta_volume *v)
{
	int64_t since_ms = clock_now_ms(), repaired = 0;
	bool is_behind = true;

	while (is_behind && !is_stopped(r) && maintenance_runs(r)) {
		struct move_progress p = {0};
		struct daemon_status *status;

		if (query_export(r, v, &status))
			return 0;
		is_behind = !status || move_export_behind(status, &p.regions, &p.bytes) ||
			    status->book.busy || awaits_started_node(r, status);
		if (status && is_behind)
			r->ops->progress(r->ctx, r->step, &p);
		if (!v->has_book || !status || p.regions || status->book.repaired != repaired)
			since_ms = clock_now_ms();
		repaired = status ? status->book.repaired : repaired;
		status_free(status);
		if (is_behind && clock_now_ms() - since_ms > HISTORY_MS)
			return cluster_fail(r->cl, -EAGAIN,
					    "the snapshots of volume %s cannot be resynced now: "
					    "see \"xbd snapshot list %s\"",
					    v->name, v->name);
		if (is_behind)
			cluster_sleep_ms(r->cl, POLL_MS);
	}
	return 0;
}

void step_leave(struct stepper *r)
{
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
static int await_free(struct stepper *r, const struct meta_volume *v, bool keeps_owner,
		      struct copies *copies)
{
	int64_t since_ms = 0;
	bool noted = false;

	for (;;) {
		uint32_t ms = since_ms ? (uint32_t)(clock_now_ms() - since_ms) : 0;
		int err = copies_ask(copies, r->cl, r->nodes, v);

		since_ms = since_ms ?: clock_now_ms();
		if (!err)
			err = copies_check_free(copies, r->cl);
		if (keeps_owner && (!err || err == -EAGAIN))
			err = take_over_check_silent(r->cl, r->nodes, copies) ?: err;
		if (err == -EBUSY &&
		    (copies_quiet_ms(copies) + CLOCKS_MS < ms || ms >= COPIES_REST_MS))
			return err; /* the owner has been active since the first query */
		if ((err != -EAGAIN && err != -EBUSY) || is_stopped(r))
			return err;
		copies_free(copies);
		if (err == -EAGAIN && !noted)
			cluster_note(r->cl, "%s", r->cl->why);
		noted |= err == -EAGAIN;
		cluster_sleep_ms(r->cl, (unsigned)clamp_u64(ms / 2, 2, OWNER_POLL_MS));
	}
}

static int start_maintenance(struct stepper *r, const struct meta_volume *v, bool keeps_owner)
{
	struct copies copies;
	bool serves = false;
	int err = await_free(r, v, keeps_owner, &copies);

	if (!err)
		err = fork_maintenance(r, &copies);
	copies_free(&copies);
	for (int64_t since_ms = clock_now_ms(); !err && !serves && !is_stopped(r);) {
		int64_t ms = clock_now_ms() - since_ms;
		struct daemon_status *status;

		cluster_sleep_ms(r->cl, step_poll_ms(since_ms));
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

int step_reach(struct stepper *r, const struct meta_volume *v, bool keeps_owner)
{
	struct daemon_status *status;
	int err = query_export(r, v, &status);

	if (!err && !status)
		err = start_maintenance(r, v, keeps_owner);
	status_free(status);
	r->remote = err == -EBUSY && move_is_remote(r->cl, r->nodes, v);
	return r->remote ? 0 : err;
}

static bool is_target_lost(struct stepper *r, const struct meta_node *to)
{
	struct wire_call call = node_info_call(to, 0);
	const struct xbd_info *info = &call.info;

	ask_quickly(r->cl, &call, 1);
	if (call.err || info->flags & XBD_INFO_HUNG)
		return r->unasked;
	return info->flags & (XBD_INFO_FAILED | XBD_INFO_NOSPACE) ||
	       (info->blocks - info->blocks_free) * 100 > info->blocks * PLACE_LIMIT_BEGUN;
}

/* Was it drained, or no longer, or removed since the plan was made? */
static bool has_changed(struct stepper *r, const struct meta_node *n)
{
	struct meta_node now;
	int err = n ? meta_node_get(r->cl->meta, n->name, &now) : 0;

	return n && (err ? err == -XBD_ENOTFOUND : now.drained != n->drained);
}

/* Stops waiting when the maintenance process has yielded the volume to another host. */
static bool watch_step(void *ctx, const struct move_progress *p)
{
	struct stepper *r = ctx;
	const struct balance_step *s = r->step;

	if (p)
		r->ops->progress(r->ctx, s, p);
	if (clock_now_ms() - r->checked_ms >= CHECK_MS) {
		r->obsolete = has_changed(r, s->from) || has_changed(r, s->to) ||
			      (s->to && is_target_lost(r, s->to));
		r->checked_ms = clock_now_ms();
	}
	return !is_stopped(r) && !r->obsolete && (p || r->remote || maintenance_runs(r));
}

/* A command may have set a limit for this move. A paused one needs a limit to go on. */
static void keep_limit(struct stepper *r, const struct meta_volume *v)
{
	struct move m = {.cl = r->cl, .v = *v, .remote = r->remote};
	struct daemon_status *status;

	if (!move_export_find(&m, &status) && status &&
	    !daemon_true(status->moves.json, "paused")) {
		r->cl->limited_volume = v->uuid;
		r->cl->limited_pid = status->pid;
	}
	status_free(status);
}

static int move_replicas(struct stepper *r, const struct balance_step *s)
{
	struct daemon_status *status = NULL;
	bool exported;
	struct move m;
	int err;

	if (r->unasked && s->why == PLACE_REASON_BEGUN)
		keep_limit(r, s->volume);
	err = move_begin(&m, r->cl, r->nodes, s->volume->name, s->from->name, s->to->name,
			 &(struct move_shards){s->only, s->volume->nshards}, &exported);
	if (!err && m.count)
		err = move_finish(&m, watch_step, r);
	if (err == -ECANCELED && is_stopped(r) && !move_export_find(&m, &status) && status)
		(void)move_export_pause(&m); /* the export outlives this command */
	status_free(status);
	move_free(&m);
	return err;
}

static bool is_damaged(struct stepper *r, const struct meta_volume *v)
{
	struct copies c;
	bool damaged = false;

	if (!copies_ask(&c, r->cl, r->nodes, v))
		for (uint32_t i = 0; i < v->nshards; i++)
			for (uint32_t k = 0; k < XBD_REPLICAS_MAX; k++)
				damaged |= c.of[i][k].damaged;
	copies_free(&c);
	return damaged;
}

/* Stores report damaged blocks to the owner one by one, with their leases. */
static int await_repair(struct stepper *r, const struct meta_volume *v)
{
	int64_t repaired = 0, since_ms;
	int err = await_resync(r, v);

	if (err)
		return err;
	for (since_ms = clock_now_ms();
	     !is_stopped(r) && maintenance_runs(r) && is_damaged(r, v);) {
		struct daemon_status *status;

		if (!query_export(r, v, &status) && status && status->moves.repaired > repaired) {
			repaired = status->moves.repaired;
			since_ms = clock_now_ms();
		}
		status_free(status);
		if (clock_now_ms() - since_ms > DAMAGE_MS)
			return cluster_fail(
				r->cl, -EIO,
				"volume %s has damaged blocks of which no reachable replica has a "
				"good copy: see \"Corrupt blocks and scrubbing\" in xbd(7)",
				v->name);
		cluster_sleep_ms(r->cl, POLL_MS);
	}
	return 0;
}

static int carry_out(struct stepper *r, const struct balance_step *s)
{
	const struct replicas_change change = {
		r->cl,	    r->nodes, s->volume->name, s->only, s->volume->nshards, r->remote,
		watch_step, r};

	switch (s->why) {
	case PLACE_REASON_REPAIR:
		return await_repair(r, s->volume);
	case PLACE_REASON_ADD:
		return replicas_add(&change, s->to);
	case PLACE_REASON_DROP:
		return replicas_drop(&change, s->from);
	case PLACE_REASON_CANCEL:
		return move_cancel(r->cl, s->volume->name, s->from ? s->from->name : NULL,
				   &(struct move_shards){s->only, s->volume->nshards}, r->remote,
				   &r->cancelled);
	default:
		return move_replicas(r, s);
	}
}

int step_run(struct stepper *r, const struct balance_step *s)
{
	char why[CLUSTER_WHY_MAX];
	int err;

	r->step = s;
	r->obsolete = false;
	r->checked_ms = clock_now_ms();
	err = step_reach(r, s->volume, false);
	if (!err && !is_stopped(r))
		err = carry_out(r, s);
	memcpy(why, r->cl->why, sizeof(why)); /* the caller wants the first failure */
	if (!err && s->why != PLACE_REASON_CANCEL)
		(void)await_resync(r, s->volume);
	step_leave(r);
	memcpy(r->cl->why, why, sizeof(why));
	if (is_stopped(r))
		return -EINTR;
	return err == -ECANCELED ? -ERESTART : err;
}

void step_follow(struct stepper *r, const struct balance_step *s, bool limit)
{
	struct move m = {
		.cl = r->cl, .nodes = r->nodes, .v = *s->volume, .from = s->from, .to = s->to};
	struct daemon_status *status;
	struct move_progress p;

	if (s->why != PLACE_REASON_BEGUN || move_export_locate(&m, &status) || !status)
		return;
	if (limit)
		(void)move_export_limit(&m);
	move_export_progress(&m, status, &p);
	r->ops->progress(r->ctx, s, &p);
	status_free(status);
}
