/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/move.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "cluster/copies.h"
#include "cluster/text.h"
#include "io/clock.h"
#include "meta/move.h"
#include "placement/moves.h"

#define POLL_MS		300
#define REMOTE_POLL_MS	5000u
#define REMOTE_SHARD_MS 10u
#define TELL_S		5  /* between two times that the export is told what to move */
#define SILENCE_S	15 /* of an export that may be starting again */
#define DROP_S		60 /* for the old node to drop its data */
/* How often in a row all replicas have to be seen as moved: an export that was asleep may not know
 * yet that another host has taken over. */
#define LOOKS 2

static const struct meta_node *find_node(struct cluster *cl, const struct nodes *nodes,
					 const char *name)
{
	const struct meta_node *n = nodes_find(nodes, name);

	if (!n)
		cluster_fail(cl, -ENOENT, "no node \"%s\"; see \"xbd node list\"", name);
	else if (n->witness)
		cluster_fail(cl, -EINVAL, "node %s is a witness: it holds no data", name);
	return n && !n->witness ? n : NULL;
}

/* For a move that nobody has planned. */
static int check_room(const struct move *m, const struct xbd_info *info)
{
	uint64_t need = 0, used = info->blocks - info->blocks_free;
	struct copies c;
	uint8_t from, to;
	int err = copies_ask(&c, m->cl, m->nodes, &m->v);

	for (uint32_t i = 0; !err && i < m->v.nshards; i++)
		if (move_slots(m, i, &from, &to) && copies_used(&c, i) > c.of[i][to].used)
			need += (uint64_t)copies_used(&c, i) - c.of[i][to].used;
	copies_free(&c);
	if (err || !need || (used + need) * 100 <= info->blocks * PLACE_LIMIT_ASKED)
		return err;
	return cluster_fail(
		m->cl, -ENOSPC,
		"not enough space: %s more would fill node %s to over %u %%; choose another "
		"node",
		SIZE_TEXT(need * XBD_BLOCK_SIZE), m->to->name, PLACE_LIMIT_ASKED);
}

/* The target must respond, have the registered store, and be large enough. */
static int check_target(const struct move *m)
{
	struct xbd_info info;
	int err = nodes_check_unique(m->cl, m->nodes, m->to);

	if (!err)
		err = node_query(m->cl, m->to, &info);
	if (!err)
		err = node_check_store(m->cl, m->to, &info)
			      ?: node_check_version(m->cl, m->to, &info, &m->v);
	if (err || m->only) /* the planner goes by real use */
		return err;
	err = node_check_size(m->cl, m->to->name, info.blocks, &m->v, "choose another node");
	return err ? err : check_room(m, &info);
}

/* Why meta_move_begin has refused. */
static int explain_refusal(const struct move *m, uint32_t index, int err)
{
	uint32_t id = m->v.shards[index].id;

	if (err == -EEXIST)
		return cluster_fail(
			m->cl, err,
			"node %s already holds a replica of shard %u: choose another node",
			m->to->name, id);
	if (err == -EBUSY)
		return cluster_fail(m->cl, err,
				    "another replica of shard %u is being moved (see \"xbd volume "
				    "info %s\"): finish that move first",
				    id, m->v.name);
	return cluster_fail(m->cl, err,
			    "shard %u has no free replica slot: its former nodes have not deleted "
			    "their data yet; bring them back online, or restart the export",
			    id);
}

/* Mark what is to move. *fresh: replicas that were not marked before. */
static int mark_replicas(struct move *m, const struct daemon_status *status, uint32_t *fresh)
{
	struct meta_member to = node_member(m->to);
	uint8_t a, b;
	int found = m->v.replicas == XBD_REPLICAS_MAX ? move_find_replaced(m, status) : 0;

	if (found)
		return found;
	for (uint32_t i = 0; i < m->v.nshards; i++) {
		struct meta_shard *s = &m->v.shards[i];
		bool begun = move_slots(m, i, &a, &b), leaves = false;
		uint8_t left, taken = move_export_slots(status, i, &left);
		int err;

		if (!begun && !move_includes(m->only, i))
			continue;
		for (uint8_t k = 0; k < XBD_REPLICAS_MAX; k++)
			leaves |= left >> k & 1 &&
				  !strcmp(status_replica(status, i, k)->node, to.node);
		if (!begun && meta_adding_slots(&m->v, i) && meta_find_slot(s, m->from->name) >= 0)
			return explain_refusal(m, i, -EBUSY);
		err = begun ? 0 : meta_move_begin(s, m->from->name, &to, taken);
		if (err == -ENOSPC && left) /* the export takes the slot from a node that is dead */
			err = meta_move_begin(s, m->from->name, &to, taken & (uint8_t)~left);
		if (err == -ENOENT)
			continue;
		if (err == -ENOSPC && m->replaced) {
			err = move_replace(m, status, i);
			if (err)
				return err;
		}
		if (err)
			return explain_refusal(m, i, err);
		if (!begun && leaves)
			return cluster_fail(m->cl, -EAGAIN,
					    "node %s is still deleting its former replica of shard "
					    "%u: retry in a moment",
					    m->to->name, s->id);
		m->count++;
		*fresh += !begun;
	}
	return 0;
}

static int put_volume(struct move *m)
{
	int err = meta_volume_put(m->cl->meta, &m->v);

	m->conflict = err == -XBD_ESTALE;
	return err ? cluster_fail_meta(m->cl, err) : 0;
}

/* Write the move into the metadata, and tell the export if one answers. */
static int start_move(struct move *m, bool *exported)
{
	uint32_t fresh = 0;
	struct daemon_status *status;
	int err = move_export_locate(m, &status);

	if (!err)
		err = mark_replicas(m, status, &fresh);
	*exported = status;
	status_free(status);
	if (!err && fresh)
		err = check_target(m);
	if (!err && fresh && !m->replaced)
		err = put_volume(m);
	if (err || !m->count || !*exported)
		return err;
	return m->replaced ? move_replace_tell(m) : move_export_tell(m);
}

int move_begin(struct move *m, struct cluster *cl, const struct nodes *nodes, const char *volume,
	       const char *from, const char *to, const struct move_shards *only, bool *exported)
{
	for (int tries = 0;; tries++) {
		int err;

		*m = (struct move){.cl = cl, .nodes = nodes, .only = only};
		err = meta_volume_get(cl->meta, volume, &m->v);
		if (err)
			return cluster_fail_meta(cl, err);
		m->from = find_node(cl, nodes, from);
		m->to = m->from ? find_node(cl, nodes, to) : NULL;
		err = m->to ? start_move(m, exported) : -ENOENT;
		if (!m->conflict || tries == CLUSTER_PUT_TRIES)
			return err;
		move_free(m);
	}
}

/* Removes the old node from the metadata. */
static int end_move(struct meta_volume *v, void *ctx)
{
	const struct move *m = ctx;

	for (uint32_t i = 0; i < v->nshards; i++)
		meta_move_end(&v->shards[i], m->from->name, m->to->name);
	return 1;
}

/* All replicas have moved, since `moved_at`. Is there nothing more to wait for? */
static bool has_dropped(const struct move *m, const struct move_progress *p, time_t moved_at)
{
	const struct node_live *live = m->nodes->live;
	bool worked = !live || node_works(&live[m->from - m->nodes->node]);
	struct xbd_info info;

	if (!p->left)
		return true;
	/* A node that is permanently lost, or whose disk has failed or hangs, never drops its data:
	 * do not wait for it. */
	if (worked && clock_now_ms() / 1000 - moved_at < DROP_S &&
	    !node_query(m->cl, m->from, &info) && !node_check_store(m->cl, m->from, &info))
		return false;
	return true;
}

/* What an export that does the move has shown so far. */
struct observation {
	unsigned looks_left; /* until the move counts as done */
	time_t moved_at;     /* when all replicas were seen as moved first; 0 = never */
};

/* False = the caller does not want to wait any longer. */
static bool observe_export(const struct move *m, const struct daemon_status *status,
			   struct observation *o, move_progress_fn *fn, void *ctx)
{
	struct move_progress p;

	move_export_progress(m, status, &p);
	if (p.moved < m->count) {
		o->looks_left = LOOKS;
		return fn(ctx, &p);
	}
	o->moved_at = o->moved_at ? o->moved_at : clock_now_ms() / 1000;
	if (has_dropped(m, &p, o->moved_at) && !--o->looks_left && p.left)
		cluster_note(m->cl,
			     "node %s has not deleted its old replicas yet: when it is back, this "
			     "export, the manager or \"xbd rebalance\" frees them",
			     m->from->name);
	return true;
}

/* Each answer from another host is a write to etcd, as large as the volume has shards: the longer a
 * move takes, the less often it is asked for. */
static void pause_between_looks(const struct move *m, time_t begun)
{
	unsigned ms = POLL_MS, most = REMOTE_POLL_MS + m->v.nshards * REMOTE_SHARD_MS;

	if (m->remote)
		ms += (unsigned)(clock_now_ms() / 1000 - begun) * 100;
	ms = min_u64(ms, most);
	cluster_sleep_ms(m->cl, ms);
}

/* 0 = the metadata still has the move; 1 = another process has finished it; or an error. */
static int check_record(const struct move *m)
{
	bool marked = m->replaced, arrived = true;
	struct meta_volume v;
	uint8_t from, to;
	int err = marked ? 0 : meta_volume_get(m->cl->meta, m->v.name, &v);

	if (marked || err) /* the move goes on without the metadata */
		return 0;
	for (uint32_t i = 0; i < m->v.nshards && i < v.nshards; i++) {
		if (!move_slots(m, i, &from, &to))
			continue;
		marked |= meta_move_slots(&v.shards[i], m->from->name, m->to->name, &from, &to);
		arrived &= meta_find_slot(&v.shards[i], m->to->name) >= 0;
	}
	meta_volume_free(&v);
	if (arrived)
		return !marked;
	return cluster_fail(m->cl, -ECANCELED,
			    "the move was cancelled by another command or the manager");
}

static int wait_for_export(struct move *m, move_progress_fn *fn, void *ctx)
{
	struct observation o = {.looks_left = LOOKS};
	time_t begun = clock_now_ms() / 1000, answered = begun, told = begun;
	struct daemon_status *status;
	bool go_on;
	int err;

	for (; o.looks_left; pause_between_looks(m, begun)) {
		err = move_export_find(m, &status);
		if (err)
			return err;
		if (!status && (err = check_record(m)))
			return err < 0 ? err : 0;
		if (!status && clock_now_ms() / 1000 - answered > SILENCE_S)
			return cluster_fail(
				m->cl, -ETIMEDOUT,
				"the export has exited, or another host has taken over: the next "
				"export continues the move; run this command again then");
		go_on = status ? observe_export(m, status, &o, fn, ctx) : fn(ctx, NULL);
		status_free(status);
		if (!go_on)
			return cluster_fail(m->cl, -ECANCELED, "the move was stopped");
		if (!status)
			continue;
		answered = clock_now_ms() / 1000;
		if (clock_now_ms() / 1000 - told < TELL_S)
			continue;
		/* it may have been started again with what the metadata said before */
		told = clock_now_ms() / 1000;
		err = o.looks_left ? check_record(m) ?: move_export_tell(m) : 0;
		if (err)
			return err < 0 ? err : 0;
	}
	return 0;
}

int move_finish(struct move *m, move_progress_fn *fn, void *ctx)
{
	int err = wait_for_export(m, fn, ctx);

	if (err)
		return err;
	move_drop_replaced(m);
	return cluster_edit_volume(m->cl, m->v.name, end_move, m);
}

void move_free(struct move *m)
{
	free(m->replaced);
	meta_volume_free(&m->v);
}
