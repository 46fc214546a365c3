/* SPDX-License-Identifier: BSD-2-Clause */
#include "base/guard.h"
#include "engine/core/rules.h"
#include "sys/io/clock.h"
#include "ops/move/private.h"

#define RESIZE_MS 5000		     /* for an export to follow the metadata */
#define HOLDER_MS (STALL_MS + 10000) /* a holder that runs gives way first */
#define FOLLOW_MS 1000
#define WATCH_MS  5000 /* the same for a manager, which shows no progress */

/* That can take long, so the step is checked before and after. */
static int reach_owner(struct move *m)
{
	enum place_reason why = m->step.why;
	struct deadline d = {RESIZE_MS};
	int err;

	m->op.owner.keeps_owner =
		m->cl->is_manager && (why == PLACE_REASON_APART || why == PLACE_REASON_FULL ||
				      why == PLACE_REASON_CLASS);
	do
		err = move_check_wanted(m) ?: owner_reach(&m->op.owner, &m->op.v) ?: move_query(m);
	while (err == -XBD_ESTALE && !cluster_wait(m->cl, &d));
	if (!err && !m->status)
		return cluster_fail(
			m->cl, m->op.owner.remote ? -ERR_STALLED : -ERESTART,
			"the owner of volume %s does not respond%s", m->op.v.name,
			m->op.owner.remote ? " through etcd: run this command on that host" : "");
	return move_check_wanted(m) ?: err;
}

static int carry_out(struct move *m)
{
	enum place_reason why = m->step.why;
	int err;

	m->changes = calloc(m->step.volume->nshards, sizeof(*m->changes));
	if (!m->changes)
		return cluster_fail_memory(m->cl);
	if (why == PLACE_REASON_CANCEL)
		return replicas_cancel(m);
	if (why == PLACE_REASON_REPAIR)
		return repair_await_resync(m) ?: repair_await_damage(m);
	if (why == PLACE_REASON_WITNESS)
		return witness_join_or_leave(m);
	err = replicas_cancel_unrecorded(m);
	if (err)
		return err;
	err = why == PLACE_REASON_ADD || why == PLACE_REASON_DROP ? replicas_add_or_drop(m)
								  : move_replicas(m);
	m->nchanges = 0;
	if (!err)
		(void)repair_await_resync(m); /* else a repair is planned */
	return err;
}

int step_run(struct stepper *r, const struct balance_step *s)
{
	struct move m = {r, r->cl, *s};
	int err = op_begin(&m.op, r->cl, s->volume->name, OP_NODES);

	r->blames_target = false;
	r->holder = (struct deadline){0};
	err = err == -XBD_ENOTFOUND ? -ERESTART : err ?: reach_owner(&m) ?: carry_out(&m);
	if (err == -ECANCELED) /* the manager was paused */
		err = -EINTR;
	if (GUARD(STEP_LOCKS_AGAIN, err == -ENOLCK)) /* the step is in the record, and is resumed */
		err = -ERESTART;
	if (process_is_stopping())
		err = cluster_fail(r->cl, -EINTR, "interrupted");
	else if (!err && (step_fills_target(s) || s->why == PLACE_REASON_REPAIR ||
			  s->why == PLACE_REASON_WITNESS))
		stall_clear(r->cl, s);
	else if (err && err != -ERESTART && err != -EINTR && err != -ERR_METADATA_OUTDATED)
		stall_record(r, s);
	return move_end(&m, err);
}

/* Differs after any progress. */
static uint64_t look_at_holder(struct stepper *r, const struct balance_step *s, bool limit)
{
	struct move m = {r, r->cl, *s};
	int err = op_begin(&m.op, r->cl, s->volume->name, 0)
			  ?: owner_find(&m.op.owner, &m.op.v, &m.status);
	uint64_t work = m.op.v.version;

	if (m.status) {
		work += stall_measure(m.status) + (uint64_t)m.status->pid;
		if (limit && s->why == PLACE_REASON_BEGUN)
			(void)move_send(&m, "move");
		if (r->progress && s->why == PLACE_REASON_BEGUN)
			r->progress(
				r->ctx, s,
				&(struct move_progress){.bytes = (uint64_t)m.status->moves.bytes});
	}
	move_end(&m, err);
	return work;
}

int step_follow(struct stepper *r, const struct balance_step *s, const char *holder, bool limit)
{
	unsigned pause_ms = r->cl->is_manager ? WATCH_MS : FOLLOW_MS;
	uint64_t work = look_at_holder(r, s, limit);
	int64_t now_ms = clock_now_ms();
	int err;

	if (work != r->work || !r->holder.timeout_ms || !XBD_RULE(O4_PROGRESS))
		r->holder = (struct deadline){HOLDER_MS, pause_ms, now_ms - 4ll * pause_ms, now_ms};
	r->work = work;
	err = cluster_wait(r->cl, &r->holder);
	if (err != -ETIMEDOUT)
		return err;
	err = cluster_fail(r->cl, -ERR_STALLED,
			   "volume %s has made no progress for %u s: %s holds its lock; resume or "
			   "end that process",
			   s->volume->name, HOLDER_MS / 1000, holder);
	r->blames_target = false;
	r->holder = (struct deadline){0};
	stall_record(r, s);
	return err;
}
