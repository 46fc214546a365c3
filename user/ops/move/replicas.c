/* SPDX-License-Identifier: BSD-2-Clause */
/* Replicas join and leave their shards. */
#include "base/guard.h"
#include "control/query/domains.h"
#include "control/query/look_up.h"
#include "engine/core/record.h"
#include "ops/volume/clone.h"
#include "ops/volume/shards.h"
#include "sys/io/clock.h"
#include "ops/move/private.h"

#define CANCEL_MS 15000 /* for the targets to drop their data */
#define RESEND_MS 5000	/* the owner may have restarted with an older record */

uint8_t move_used_slots(const struct move *m, uint32_t index, bool with_left)
{
	uint8_t slots = 0;

	for (unsigned k = 0; k < XBD_SLOTS; k++)
		if (move_state(m, index, k) != CO_REPLICA_NONE &&
		    (with_left || move_state(m, index, k) != CO_REPLICA_LEFT))
			slots |= (uint8_t)(1u << k);
	return slots;
}

static bool is_unrecorded(const struct move *m, uint32_t index, unsigned slot)
{
	enum co_replica_condition state = move_state(m, index, slot);

	return !m->op.v.shards[index].member[slot].node[0] && state != CO_REPLICA_NONE &&
	       state != CO_REPLICA_LEFT;
}

/* A move is recorded before it is requested, so the record must be newer than the status. */
static int list_unrecorded(struct move *m)
{
	int err = move_reload(m);

	m->nchanges = 0;
	for (uint32_t i = 0; !err && i < m->step.volume->nshards; i++)
		for (unsigned k = 0; k < XBD_REPLICAS_MAX; k++)
			if (is_unrecorded(m, i, k)) {
				move_add_change(m, i, NO_SLOT, (int)k);
				break;
			}
	return err;
}

int replicas_cancel_unrecorded(struct move *m)
{
	for (struct deadline d = {CANCEL_MS, 1000};;) {
		int err = m->status ? list_unrecorded(m) : 0;

		if (err || !m->status || !m->nchanges)
			return err;
		err = move_send(m, "cancel_moves") ?: cluster_wait(m->cl, &d) ?: move_query(m);
		m->nchanges = 0;
		if (err == -ETIMEDOUT) /* it is a member already */
			return volume_check_record(m->cl, &m->op.nodes, m->op.v.name) ? -ERR_STALLED
										      : 0;
		if (err)
			return err;
	}
}

/* A node that is down, or whose disk has failed or hangs, never drops its data. */
static bool can_drop(struct move *m, const struct meta_node *node)
{
	const struct meta_node *n = nodes_find(&m->op.nodes, node->name);
	struct xbd_info info;

	return n && node_works(&m->op.nodes.live[n - m->op.nodes.node]) &&
	       !node_query(m->cl, n, &info) && !node_check_store(m->cl, n, &info);
}

static bool has_left(const struct move *m, const struct change *c)
{
	enum co_replica_condition old = move_state(m, c->index, c->from);

	return c->from == c->to || old == CO_REPLICA_NONE || old == CO_REPLICA_LEFT;
}

static bool has_joined(const struct move *m, const struct change *c, struct move_progress *p)
{
	const struct replica_status *r = status_replica(m->status, c->index, c->to);

	if (strcmp(r->node, m->step.to->name))
		return false;
	p->regions += (uint64_t)r->lag_regions;
	if (r->state == CO_REPLICA_DOWN || r->state == CO_REPLICA_FULL)
		p->trouble = r->state == CO_REPLICA_FULL ? "is full" : "does not respond";
	else if (r->copy_paused)
		p->trouble = MOVE_NO_ROOM;
	return r->state == CO_REPLICA_SYNCED || r->state == CO_REPLICA_LAGGING;
}

/* Only an owner that serves has the leases: else another host may have moved replicas since. */
static int look_at_changes(struct move *m, struct look *l)
{
	FOR_CHANGES (m, c) {
		l->p.moved += (c->to == NO_SLOT || has_joined(m, c, &l->p)) && has_left(m, c) &&
			      !GUARD(MOVE_OWNER_SERVES,
				     m->status->shards.at[c->index].phase != CO_SERVING);
		l->dropping += move_state(m, c->index, c->from) == CO_REPLICA_LEFT;
	}
	l->open = m->nchanges - l->p.moved;
	if (l->open || (l->dropping && !can_drop(m, m->step.from)))
		l->dropping = 0;
	if (!l->open)
		return 0;
	if (!m->step.to)
		l->cause = "it cannot do without a replica while others are not in sync: see \"xbd "
			   "status\"";
	if (!m->step.from || !m->step.to) /* the owner skips shards that are busy */
		return move_send(m, "set_replicas");
	return clock_now_ms() - m->sent_ms < RESEND_MS ? 0 : move_send(m, "move");
}

int replicas_await(struct move *m)
{
	return GUARD(MOVE_AWAITS_COPY, move_await(m, look_at_changes));
}

static int mark_count(struct move *m, struct commit *commit)
{
	const char *node = (m->step.to ?: m->step.from)->name;
	struct meta_volume *v = &m->op.v;

	m->nchanges = 0;
	for (uint32_t i = 0; i < v->nshards; i++) {
		int slot = meta_find_slot(&v->shards[i], node);

		if (!move_includes(m, i))
			continue;
		/* It was dropped, and is wanted again before the record has followed. */
		if (slot >= 0 && m->step.to && !meta_adding_slots(v, i) &&
		    !(move_used_slots(m, i, false) >> slot & 1)) {
			v->shards[i].member[slot] = (struct meta_member){0};
			slot = -ENOENT;
		}
		if (slot < 0 && m->step.to &&
		    domains_check_vote(m->cl, &m->op.nodes, v, i, NULL, m->step.to))
			return -ERESTART; /* the plan is older than a move */
		if (slot < 0 && m->step.to)
			slot = meta_add_begin(v, i, node, move_used_slots(m, i, true));
		if (slot == -ENOSPC)
			slot = meta_add_begin(v, i, node, move_used_slots(m, i, false));
		if (slot < 0)
			return cluster_fail(m->cl, -EAGAIN,
					    "another replica of shard %u of volume %s is changing: "
					    "retry when that has finished",
					    v->shards[i].id, v->name);
		if (!m->step.to)
			move_add_change(m, i, slot, NO_SLOT);
		else if (meta_adding_slots(v, i) >> slot & 1)
			move_add_change(m, i, NO_SLOT, slot);
	}
	if (m->step.to)
		commit_put_volume(commit, &m->op.v);
	return 0;
}

static int end_count(struct move *m, struct commit *commit)
{
	FOR_CHANGES (m, c) {
		struct meta_shard *s = &m->op.v.shards[c->index];
		int slot = meta_find_slot(s, (m->step.to ?: m->step.from)->name);

		if (slot == c->from && s->joining)
			return cluster_fail(m->cl, -ERESTART,
					    "a move of volume %s has begun meanwhile",
					    m->op.v.name);
		if (slot == c->from || slot == c->to)
			s->member[slot] =
				m->step.to ? node_member(m->step.to) : (struct meta_member){0};
	}
	commit_put_volume(commit, &m->op.v);
	return 0;
}

/* An empty request finds out whether the owner can do it, before anything is recorded. */
int replicas_add_or_drop(struct move *m)
{
	int err = owner_explain_refusal(m->cl, move_send(m, "set_replicas"));

	return err ?: move_edit(m, mark_count) ?: replicas_await(m) ?: move_edit(m, end_count);
}

/* Until the owner serves, finished moves cannot be told from unfinished ones. */
static int look_at_cancel(struct move *m, struct look *l)
{
	l->open = GUARD(CANCEL_OWNER_SERVES, !m->status->serving);
	FOR_CHANGES (m, c)
		l->dropping += move_state(m, c->index, c->to) != CO_REPLICA_NONE && !has_left(m, c);
	l->timeout_ms = l->open ? 0 : CANCEL_MS;
	return l->dropping ? move_send(m, "cancel_moves") : 0;
}

/* Replicas that have moved already stay where they are. */
static int end_cancel(struct move *m, struct commit *commit)
{
	bool remains = false;

	m->r->count = 0;
	FOR_CHANGES (m, c) {
		struct meta_shard *s = &m->op.v.shards[c->index], was = *s;
		bool is_gone = move_state(m, c->index, c->to) == CO_REPLICA_NONE;

		remains |= !is_gone && !has_left(m, c);
		if (is_gone || !has_left(m, c))
			m->r->count += meta_move_cancel(s, c->to);
		else
			meta_move_end(s, was.member[c->from].node, was.member[c->to].node);
	}
	if (remains)
		cluster_note(m->cl,
			     "a target node of the move of volume %s does not respond: its partial "
			     "replicas remain until the manager or \"xbd rebalance\" frees them",
			     m->op.v.name);
	commit_put_volume(commit, &m->op.v);
	return 0;
}

int replicas_cancel(struct move *m)
{
	for (uint32_t i = 0; i < m->op.v.nshards; i++) {
		const struct meta_shard *s = &m->op.v.shards[i];
		int from = s->joining && s->leaving ? __builtin_ctz(s->leaving) : -1;

		if (from >= 0 && move_includes(m, i) &&
		    (!m->step.from || !strcmp(s->member[from].node, m->step.from->name)))
			move_add_change(m, i, from, __builtin_ctz(s->joining));
	}
	return move_await(m, look_at_cancel) ?: move_edit(m, end_cancel);
}

struct count {
	struct op *op;
	uint32_t wanted, old, nodes;
};

static int check_layout(const struct count *c, const struct meta_volume *v)
{
	struct cluster *cl = c->op->cl;
	bool is_pair_or_three = v->replicas == 2 || v->replicas == 3;

	if (c->wanted == v->replicas)
		return 0;
	if (v->witness.node[0] &&
	    GUARD(COUNT_KEEPS_WITNESS, !is_pair_or_three || c->wanted < 2 || c->wanted > 3))
		return cluster_fail(
			cl, -EINVAL, "volume %s has a witness, so its number of replicas %s",
			v->name,
			is_pair_or_three ? "can only become 3: do that first, with --replicas 3"
					 : "cannot change: copy its data to a new volume");
	if (v->mode == XBD_MODE_IN_SYNC && !v->witness.node[0] &&
	    GUARD(COUNT_KEEPS_MODE, c->wanted < 3))
		return cluster_fail(cl, -EINVAL,
				    "volume %s is in in-sync mode, which needs at least 3 replicas",
				    v->name);
	if (c->wanted > v->replicas && c->wanted > c->nodes)
		return cluster_fail(
			cl, -ENOSPC,
			"%u replicas need %u nodes, but the cluster has %u for new replicas; add "
			"nodes with \"xbd node add\"",
			c->wanted, c->wanted, c->nodes);
	return 0;
}

static bool has_count(const struct meta_volume *v, uint32_t count)
{
	for (uint32_t i = 0; i < v->nshards; i++) {
		uint32_t members = 0;

		META_MEMBERS (&v->shards[i], k)
			members += !(v->shards[i].joining >> k & 1);
		if (members != count)
			return false;
	}
	return true;
}

/* An owner that is slow, or has yet to follow a resize, gets its time from the steps. */
static int check_owner(struct owner *o, const struct meta_volume *v)
{
	struct daemon_status *status = NULL;
	bool is_closed = !owner_find(o, v, &status) && !status;

	status_free(status);
	return is_closed ? owner_await_free(o, v) : 0;
}

/* What would refuse the steps after the count is recorded. */
static int check_steps(struct cluster *cl, const struct meta_volume *v, uint32_t count)
{
	AUTO(cluster_view) w = {0};
	int err;

	if (has_count(v, count))
		return 0;
	err = view_load(&w, cl, 0);
	for (size_t i = 0; !err && i < w.nvolumes; i++)
		if (uuid_equal(&w.volumes[i].uuid, &v->uuid))
			err = balance_check_targets(cl, &w, &w.copies[i], count);
	if (err || claims_find(w.claims, &(struct claim){CLAIM_STEP, v->uuid}))
		return err; /* its holder may be opening the volume */
	return check_owner(&(struct owner){cl, &w.nodes}, v);
}

/* With three replicas the witness leaves. With two, it joins the shards that it has left. */
static int change_witness(const struct count *c, struct meta_volume *v)
{
	const struct meta_node *n = nodes_find(&c->op->nodes, v->witness.node);
	const struct meta_member witness = n ? node_member(n) : v->witness;

	if (v->replicas == 2)
		meta_witness_keep_mode(v);
	if (v->min_copies > c->wanted)
		v->min_copies = (uint8_t)c->wanted;
	meta_witness_begin(v, &witness);
	return c->wanted == 3 ? witness_check_owner(c->op) : 0;
}

static void fit_min_copies(struct meta_volume *v, uint32_t wanted)
{
	if (v->min_copies == rec_fit_min_copies(0, v->replicas))
		v->min_copies = 0; /* the default also falls again */
	if (v->mode == XBD_MODE_IN_SYNC)
		v->min_copies = rec_fit_min_copies(v->min_copies, wanted);
}

static int set_count(struct commit *commit, struct meta_volume *v, void *ctx)
{
	struct count *c = ctx;
	enum witness_change change;
	bool has_spare_witness = nodes_find_witness(&c->op->nodes, v, &change) &&
				 v->replicas == 3 && change == WITNESS_IS_SETTLED;
	int err;

	c->old = v->replicas;
	if (c->wanted == v->replicas && !has_spare_witness)
		return 0;
	err = check_layout(c, v);
	if (!err && v->witness.node[0])
		err = change_witness(c, v);
	else if (!err)
		fit_min_copies(v, c->wanted);
	if (err)
		return err;
	v->replicas = c->wanted;
	commit->cl->has_changed = true;
	commit_put_volume(commit, v);
	return 0;
}

static uint32_t count_takers(const struct nodes *nodes)
{
	uint32_t n = 0;

	for (size_t i = 0; i < nodes->n; i++)
		n += !nodes->node[i].witness && !nodes->node[i].drained;
	return n;
}

/* Without a lock, which the wait for an owner might outlast. */
static int check_count(struct cluster *cl, const char *volume, uint32_t count)
{
	struct op op;
	int err = op_begin(&op, cl, volume, OP_CURRENT);

	if (!err)
		err = check_layout(&(struct count){.op = &op,
						   .wanted = count,
						   .nodes = count_takers(&op.nodes)},
				   &op.v)
			      ?: check_steps(cl, &op.v, count);
	return op_end(&op, plan_name_drained(cl, err));
}

int replicas_set_count(struct cluster *cl, const char *volume, uint32_t count, uint32_t *old)
{
	struct op op;
	struct count c = {.op = &op, .wanted = count};
	struct commit base;
	int err = check_count(cl, volume, count);

	if (err)
		return err;
	err = op_begin(&op, cl, volume, OP_EDIT);
	base = op_commit(&op);
	c.nodes = count_takers(&op.nodes);
	err = err ?: plan_name_drained(cl, commit_edit_volume(&base, volume, set_count, &c));
	*old = c.old;
	if (!err && !cl->is_manager)
		clone_note_redundancy(cl, &op.v.uuid);
	return op_end(&op, err);
}
