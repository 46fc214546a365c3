/* SPDX-License-Identifier: BSD-2-Clause */
/* The replicas of a volume on one node move to another node. */
#include "base/guard.h"
#include "base/minmax.h"
#include "control/query/cuts.h"
#include "control/query/daemons.h"
#include "control/query/domains.h"
#include "ops/move/private.h"
#include "ops/volume/promise.h"
#include "ops/volume/space.h"

#define LAG_MS	30000 /* for lagging replicas, if the move needs them in sync */
#define LOCK_MS 30000

/* Against creations, growths and other moves, which the store may not know yet. */
static int check_promise(struct move *m, const struct meta_node *to, uint64_t blocks)
{
	size_t at = (size_t)(to - m->op.nodes.node);
	AUTO(meta_volumes) all = {0};
	uint64_t *room = NULL;
	int err = m->has_promise_lock ? 0 : promise_lock(m->cl, &m->op.v);

	XBD_ASSERT(at < m->op.nodes.n);
	m->has_promise_lock = !err;
	err = err ?: cluster_list_volumes(m->cl, &all);
	err = err ?: promise_find_room(m->cl, &m->op.nodes, &all, blocks, &room);
	if (!err && blocks > room[at])
		err = promise_refuse(m->cl, &m->op.v, to->name, blocks, room[at],
				     "choose another node");
	free(room);
	return err;
}

static int check_room(struct move *m, const struct meta_node *to, const struct xbd_info *info)
{
	uint64_t need = 0, promise = 0, used = info->blocks - info->blocks_free;
	AUTO(copies) all = {0};
	int err = copies_ask(&all, m->cl, &m->op.nodes, &m->op.v);

	err = err ?: cuts_survey_all(&all, 1, m->cl, &m->op.nodes);
	if (err)
		return err;
	FOR_CHANGES (m, c) {
		const struct copy *of = all.of[c->index];
		uint64_t most = 0;

		for (unsigned k = 0; k < XBD_REPLICAS_MAX; k++)
			most = max_u64(most, of[k].used + of[k].kept);
		need += most - of[c->to].used - of[c->to].kept;
		/* A missing replica is repaired, and redundancy comes first. */
		if (GUARD(MOVE_PROMISE, !m->op.v.thin) && !GUARD(MOVE_REPAIRS, !of[c->from].held))
			promise += max_u64(meta_shard_blocks(&m->op.v, c->index), most) - most;
	}
	if (need && (used + need) * 100 > info->blocks * PLACE_LIMIT_ASKED)
		return cluster_fail(m->cl, -ENOSPC,
				    "not enough space: %s more would fill node %s to over %u %%; "
				    "choose another node",
				    SIZE_TEXT(need * XBD_BLOCK_SIZE), to->name, PLACE_LIMIT_ASKED);
	err = space_check_node(&m->op, to->name, need + promise, "the move", "choose another node");
	return err || !promise ? err : check_promise(m, to, need + promise);
}

/* A creation may have reserved the space since the plan. Redundancy comes before reservations. */
static int check_reservation(struct move *m, const struct meta_node *to)
{
	enum place_reason why = m->step.why;
	uint64_t blocks = 0;
	int err;

	if (m->op.v.thin ||
	    (why != PLACE_REASON_LEVEL && why != PLACE_REASON_FULL && why != PLACE_REASON_CLASS))
		return 0;
	FOR_CHANGES (m, c)
		blocks += meta_shard_blocks(&m->op.v, c->index);
	err = check_promise(m, to, blocks);
	m->r->blames_target = err == -ENOSPC;
	return err;
}

/* The target must respond, have the registered store, and be large enough. */
static int check_target(struct move *m)
{
	const struct meta_node *to = nodes_find(&m->op.nodes, m->step.to->name) ?: m->step.to;
	struct cluster *cl = m->cl;
	struct xbd_info info;
	int err = nodes_check_unique(cl, &m->op.nodes, to) ?: node_query(cl, to, &info);

	if (!err)
		err = GUARD(MOVE_TARGET_STORE, node_check_store(cl, to, &info));
	m->r->blames_target = err;
	if (err || !m->is_manual) /* the planner goes by real use */
		return err ?: GUARD(PLAN_PROMISE, check_reservation(m, to));
	return node_check_size(cl, to->name, info.blocks, &m->op.v, "choose another node")
		       ?: GUARD(MOVE_ROOM, check_room(m, to, &info));
}

static int explain_refusal(const struct move *m, uint32_t id, int err)
{
	if (err == -EEXIST)
		return cluster_fail(
			m->cl, -EINVAL,
			"node %s already holds a replica of shard %u: choose another node",
			m->step.to->name, id);
	if (err == -EBUSY)
		return cluster_fail(m->cl, -EAGAIN,
				    "another replica of shard %u is being moved (see \"xbd volume "
				    "info %s\"): finish that move first",
				    id, m->op.v.name);
	if (err == -ENOSPC)
		return cluster_fail(
			m->cl, -EAGAIN,
			"shard %u has no free replica slot: its former nodes have not deleted "
			"their data yet; bring them back online, or restart the export",
			id);
	return err;
}

static int check_disk(const struct move *m, const struct meta_shard *s)
{
	const struct meta_node *to = m->step.to;

	META_MEMBERS (s, k) {
		const struct meta_node *n = nodes_find(&m->op.nodes, s->member[k].node);

		if (n && strcmp(n->name, m->step.from->name) && strcmp(n->name, to->name) &&
		    node_shares_disk(n, to))
			return cluster_fail(m->cl, -EINVAL,
					    "node %s is on the same disk as node %s, which holds a "
					    "replica of shard %u: choose another node",
					    to->name, n->name, s->id);
	}
	return 0;
}

static int mark_shard(struct move *m, uint32_t i)
{
	const struct meta_member to = node_member(m->step.to);
	struct meta_shard *s = &m->op.v.shards[i];
	const char *from = m->step.from->name;
	/* The owner may have dropped the replica before the record has followed. */
	bool is_dropped = m->is_manual && m->status &&
			  !(move_used_slots(m, i, false) >> meta_find_slot(s, from) & 1);
	int err = strcmp(from, to.node) ? GUARD(MOVE_OTHER_DISK, check_disk(m, s)) : 0;

	/* A plan may be older than another move. Other refusals are more specific. */
	if (!err && !s->joining && meta_find_slot(s, to.node) < 0)
		err = domains_check_vote(m->cl, &m->op.nodes, &m->op.v, i, from, m->step.to);
	if (err)
		return err;
	err = is_dropped || meta_adding_slots(&m->op.v, i)
		      ? -EBUSY
		      : meta_move_begin(s, from, &to, move_used_slots(m, i, true));
	if (err == -ENOSPC) /* the owner takes the slot from a node that is dead */
		err = meta_move_begin(s, from, &to, move_used_slots(m, i, false));
	if (err == -ENOSPC && m->op.v.replicas == XBD_REPLICAS_MAX)
		err = replace_mark(m, i);
	for (unsigned k = 0; !err && k < XBD_REPLICAS_MAX; k++)
		if (move_state(m, i, k) == CO_REPLICA_LEFT &&
		    !strcmp(status_replica(m->status, i, k)->node, to.node))
			return cluster_fail(m->cl, -EAGAIN,
					    "node %s is still deleting its former replica of shard "
					    "%u: retry in a moment",
					    to.node, s->id);
	return explain_refusal(m, s->id, err);
}

static bool has_replacements(const struct move *m)
{
	FOR_CHANGES (m, c)
		if (c->from == c->to)
			return true;
	return false;
}

/*
 * A manual move has the step lock only while it starts, so that others can join or cancel it. If
 * the record changes during the wait for the lock, the write fails and all is checked again.
 */
int move_lock_manual(struct move *m)
{
	int err = m->is_manual && !m->has_lock
			  ? claim_take(m->cl,
				       &(struct claim){CLAIM_STEP, m->op.v.uuid, m->step.to->name},
				       LOCK_MS)
			  : 0;

	m->has_lock = m->is_manual && !err;
	return err;
}

/* Lists the moves that have begun, and begins the others. */
static int mark_replicas(struct move *m, struct commit *commit)
{
	const char *from = m->step.from->name;
	bool is_new = false;
	int err;

	m->nchanges = 0;
	err = m->op.v.replicas == XBD_REPLICAS_MAX ? replace_find_begun(m) : 0;
	for (uint32_t i = 0; !err && i < m->step.volume->nshards; i++) {
		const struct meta_shard *s = &m->op.v.shards[i];
		uint8_t out, in;

		if (move_includes(m, i) && meta_find_slot(s, from) >= 0 &&
		    !meta_move_slots(s, from, m->step.to->name, &out, &in)) {
			err = mark_shard(m, i);
			is_new = true;
		}
		if (meta_move_slots(s, from, m->step.to->name, &out, &in))
			move_add_change(m, i, out, in);
	}
	if (err || !is_new)
		return err;
	if (!has_replacements(m))
		commit_put_volume(commit, &m->op.v);
	return move_lock_manual(m) ?: check_target(m);
}

int move_begin(struct move *m)
{
	for (struct deadline d = {LAG_MS};;) {
		int err = move_edit(m, mark_replicas);

		promise_unlock(m->cl);
		m->has_promise_lock = false;
		m->r->count = m->nchanges;
		if (!err && m->nchanges && m->status)
			err = has_replacements(m) ? replace_send(m) : move_send(m, "move");
		if (m->is_lagging && !d.first_ms)
			cluster_note(m->cl,
				     "volume %s: waiting for the other replicas to be in sync",
				     m->op.v.name);
		if (!m->is_lagging || cluster_wait(m->cl, &d))
			return err;
		m->is_lagging = false;
		if ((err = move_query(m)))
			return err;
	}
}

static int end_move(struct move *m, struct commit *commit)
{
	FOR_CHANGES (m, c)
		meta_move_end(&m->op.v.shards[c->index], m->step.from->name, m->step.to->name);
	commit_put_volume(commit, &m->op.v);
	return 0;
}

int move_finish(struct move *m)
{
	int err = replicas_await(m);
	bool remains = false;

	if (err)
		return err;
	FOR_CHANGES (m, c)
		remains |= move_state(m, c->index, c->from) == CO_REPLICA_LEFT;
	if (remains)
		cluster_note(m->cl,
			     "node %s has not deleted its old replicas yet: when it is back, this "
			     "export, the manager or \"xbd rebalance\" frees them",
			     m->step.from->name);
	if (has_replacements(m))
		replace_drop_old(m);
	return move_edit(m, end_move);
}

int move_replicas(struct move *m)
{
	int err;

	/* A command may have set a limit for this move. A paused one needs a limit to continue. */
	if (m->cl->is_manager && m->step.why == PLACE_REASON_BEGUN &&
	    !daemon_true(m->status->moves.json, "paused")) {
		m->r->limited_volume = m->op.v.uuid;
		m->r->limited_pid = m->status->pid;
	}
	err = move_begin(m) ?: m->nchanges ? move_finish(m) : 0;
	if (err == -EINTR || (err && process_is_stopping())) /* an export outlives this process */
		(void)owner_call(&m->op.owner, &m->op.v, json_pack("{s:s}", "cmd", "pause_moves"),
				 NULL);
	return err;
}
