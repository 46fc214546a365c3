/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Moves of volumes with as many replicas as there are slots. The record of the volume names either
 * the old node or the new one, so it follows the export: the old node stays in it until the export
 * has accepted the new one. Nothing in the record says that a copy is on its way. But the old node
 * still has its copy, and the export says which node it uses: that tells a command that goes on
 * with what another has begun.
 */
#include "base/guard.h"
#include "control/query/ask.h"
#include "ops/move/private.h"
#include "control/query/cuts.h"
#include "ops/volume/shards.h"

#define ASK_TIMEOUT_MS 1000u

static bool is_used(const struct move *m, uint32_t index, int slot, const struct meta_node *n)
{
	return !strcmp(status_replica(m->status, index, (unsigned)slot)->node, n->name);
}

int replace_mark(struct move *m, uint32_t index)
{
	struct meta_member to = node_member(m->step.to);
	struct meta_volume *v = &m->op.v;
	int slot = meta_move_replace(&v->shards[index], m->step.from->name, &to);
	unsigned synced = 0, syncing = 0;

	if (slot < 0)
		return slot;
	if (!m->status)
		return cluster_fail(
			m->cl, -EOPNOTSUPP,
			"volume %s has %u replicas, so the new replica replaces the old one "
			"immediately: this needs an export on this host, or on another host if the "
			"metadata is in etcd; start one, or use \"xbd node drain\"",
			v->name, v->replicas);
	for (unsigned i = 0; i < XBD_REPLICAS_MAX; i++) {
		enum co_replica_condition state =
			move_state(m, index, (int)i == slot ? NO_SLOT : i);

		synced += state == CO_REPLICA_SYNCED;
		syncing += state == CO_REPLICA_LAGGING || state == CO_REPLICA_LEARNER;
	}
	move_add_change(m, index, slot, slot);
	if (is_used(m, index, slot, m->step.to) ||
	    !GUARD(REPLACE_MAJORITY, synced <= v->replicas / 2))
		return 0;
	m->is_lagging = synced + syncing > v->replicas / 2;
	return cluster_fail(m->cl, -EAGAIN,
			    "volume %s has %u replicas, so the new replica replaces the old one "
			    "immediately: too few other replicas are in sync for that; retry when "
			    "\"xbd status\" shows that they are",
			    v->name, v->replicas);
}

static int take_old_copy(void *ctx, struct wire_call *call)
{
	struct move *m = ctx;
	uint32_t index = (uint32_t)call->tag.index;
	int slot = meta_find_slot(&m->op.v.shards[index], m->step.to->name);

	if ((!call->err && call->info.flags & XBD_INFO_HELD) ||
	    is_used(m, index, slot, m->step.from))
		move_add_change(m, index, slot, slot);
	return 0;
}

int replace_find_begun(struct move *m)
{
	struct ask ask = {m->cl, ASK_TIMEOUT_MS, take_old_copy, m};

	for (uint32_t i = 0; i < m->step.volume->nshards; i++) {
		const struct meta_shard *s = &m->op.v.shards[i];
		struct wire_call call = node_info_call(m->step.from, s->id);

		call.tag.index = i;
		if (!s->joining && meta_find_slot(s, m->step.to->name) >= 0 &&
		    meta_find_slot(s, m->step.from->name) < 0)
			ask_add(&ask, call);
	}
	return ask_finish(&ask);
}

static int name_new_node(struct move *m, struct commit *commit)
{
	struct meta_member to = node_member(m->step.to);
	bool changed = false;

	FOR_CHANGES (m, c)
		changed |=
			meta_move_replace(&m->op.v.shards[c->index], m->step.from->name, &to) >= 0;
	if (changed)
		commit_put_volume(commit, &m->op.v);
	return 0;
}

/* The owner may accept some of the shards before it refuses one. */
int replace_send(struct move *m)
{
	int err = move_send(m, "move");
	struct failure first;
	uint32_t accepted = 0;

	if (!err)
		return move_edit(m, name_new_node);
	/* It also refuses while a write is overdue at replicas that it reports as synced. */
	m->is_lagging = err == -EPROTO;
	first = cluster_save_failure(m->cl, err);
	(void)move_query(m);
	FOR_CHANGES (m, c)
		if (!GUARD(REPLACE_RECORDS_ACCEPTED, !is_used(m, c->index, c->to, m->step.to)))
			m->changes[accepted++] = *c;
	m->nchanges = accepted;
	return move_edit(m, name_new_node) ?: cluster_restore_failure(m->cl, &first);
}

static int drop_replaced(struct move *m, const uint8_t *which)
{
	struct commit c = op_commit(&m->op);
	struct permit permit;

	FOR_CHANGES (m, change)
		if (which[change->index] &&
		    GUARD(REPLACE_KEEPS_NAMED,
			  meta_find_slot(&m->op.v.shards[change->index], m->step.from->name) >= 0))
			return cluster_fail(m->cl, -ERESTART, "the volume's record names it again");
	commit_expect_volume(&c, &m->op.v);
	return commit_permit(&c, &m->op.v.uuid, &permit)
		       ?: shards_drop(m->cl, &m->op.v, m->step.from, which, &permit);
}

/* The lease that the old node gave last may still run. */
void replace_drop_old(struct move *m)
{
	uint8_t *which = calloc(m->op.v.nshards, 1);
	struct deadline d = {COPIES_REST_MS};
	int err;

	if (!which)
		return;
	FOR_CHANGES (m, c)
		which[c->index] =
			c->from == c->to &&
			!GUARD(REPLACE_KEEPS_LAST_COPY,
			       cuts_may_need_former(m->cl, &m->op.nodes, &m->op.v, c->index));
	do
		err = drop_replaced(m, which);
	while (err == -EBUSY && !cluster_wait(m->cl, &d));
	free(which);
	if (err)
		cluster_note(m->cl,
			     "node %s has not deleted its old replicas: %s; the manager or \"xbd "
			     "rebalance\" frees them later",
			     m->step.from->name, m->cl->why);
}
