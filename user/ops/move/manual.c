/* SPDX-License-Identifier: BSD-2-Clause */
/* xbd volume move: a move that the operator has chosen instead of the planner. */
#include "base/guard.h"
#include "ops/move/private.h"
#include "ops/volume/class.h"
#include "ops/volume/intents.h"

static int find_node(struct move *m, const char *name, const struct meta_node **n)
{
	*n = nodes_find(&m->op.nodes, name);
	if (!*n)
		return cluster_fail(m->cl, -XBD_ENOTFOUND, "no node \"%s\"; see \"xbd node list\"",
				    name);
	if (GUARD(MOVE_NOT_TO_WITNESS, (*n)->witness))
		return cluster_fail(m->cl, -EINVAL, "node %s is a witness: it holds no data", name);
	return 0;
}

/* Without an owner, the move is only recorded so far. */
static int open_and_move(struct move *m)
{
	return move_lock_manual(m) ?: step_run(m->r, &m->step);
}

int volume_move(struct stepper *r, const char *volume, const char *from, const char *to, bool waits)
{
	struct meta_volume first;
	struct move m = {r, r->cl, {&first, .why = PLACE_REASON_BEGUN}, .is_manual = true};
	int err = pending_begin(&m.op, r->cl, volume, OP_NODES | OP_CURRENT)
			  ?: claim_as_command(r->cl);

	first = m.op.v;
	first.shards = NULL;
	if (!err && !(m.changes = calloc(first.nshards, sizeof(*m.changes))))
		err = cluster_fail_memory(r->cl);
	err = err ?: find_node(&m, from, &m.step.from) ?: find_node(&m, to, &m.step.to);
	err = err ?: class_check_node(r->cl, &m.op.v, m.step.to);
	err = err ?: owner_find(&m.op.owner, &m.op.v, &m.status);
	err = err ?: replicas_cancel_unrecorded(&m) ?: move_begin(&m);
	if (!err && m.nchanges && !m.status)
		err = waits ? open_and_move(&m) : 1;
	if (m.has_lock)
		claim_release(r->cl, &(struct claim){CLAIM_STEP, first.uuid});
	if (!err && m.nchanges && m.status && waits && (err = move_finish(&m)) == -ERR_STALLED)
		stall_record(r, &m.step);
	return move_end(&m, err == -ERESTART ? -XBD_ESTALE : err);
}
