/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/replicas.h"

#include <errno.h>
#include <string.h>

#include "core/record.h"
#include "io/clock.h"
#include "meta/move.h"

#define POLL_MS	       300
#define REMOTE_POLL_MS 2000
#define BATCH_SHARDS   128
#define LOOKS	       2     /* in a row: as in move.c */
#define DROP_MS	       60000 /* without progress */
#define SILENCE_MS     15000 /* of an export that may be starting again */

struct change {
	const struct replicas_change *c;
	const struct meta_node *node;
	bool adds;
	struct move m;
	const struct daemon_status *status;
};

/* The slot that changes in a shard; negative = none. */
static int find_slot(const struct change *ch, const struct meta_volume *v, uint32_t index)
{
	int slot = index < ch->c->nshards && ch->c->only[index]
			   ? meta_find_slot(&v->shards[index], ch->node->name)
			   : -1;

	return slot < 0 || (ch->adds && !(meta_adding_slots(v, index) >> slot & 1)) ? -1 : slot;
}

static int begin_adding(struct meta_volume *v, void *ctx)
{
	struct change *ch = ctx;

	for (uint32_t i = 0; i < ch->c->nshards; i++) {
		uint8_t left, taken = move_export_slots(ch->status, i, &left);
		int slot = ch->c->only[i] ? meta_add_begin(v, i, ch->node->name, taken) : 0;

		if (slot == -ENOSPC)
			slot = meta_add_begin(v, i, ch->node->name, taken & (uint8_t)~left);
		if (slot < 0 && slot != -EEXIST)
			return cluster_fail(
				ch->c->cl, slot,
				"another replica of shard %u of volume %s is changing: retry "
				"when that has finished",
				v->shards[i].id, v->name);
	}
	return 1;
}

static int end_change(struct meta_volume *v, void *ctx)
{
	const struct change *ch = ctx;

	for (uint32_t i = 0; i < v->nshards; i++) {
		int slot = find_slot(ch, v, i);

		if (slot >= 0 && !ch->adds && v->shards[i].joining)
			return cluster_fail(ch->c->cl, -EBUSY,
					    "a move of volume %s has begun meanwhile", v->name);
		if (slot >= 0)
			v->shards[i].member[slot] =
				ch->adds ? node_member(ch->node) : (struct meta_member){.node = ""};
	}
	return 1;
}

static bool is_done(const struct change *ch, uint32_t index, uint8_t slot)
{
	const struct replica_status *r = status_replica(ch->status, index, slot);
	const struct nodes *nodes = ch->c->nodes;

	if (ch->status->shards.at[index].phase != CO_SERVING)
		return false;
	if (ch->adds)
		return !strcmp(r->node, ch->node->name) &&
		       (r->state == CO_REPLICA_SYNCED || r->state == CO_REPLICA_LAGGING);
	/* A node that works drops its data at once. */
	return r->state == CO_REPLICA_NONE ||
	       (r->state == CO_REPLICA_LEFT && !node_works(&nodes->live[ch->node - nodes->node]));
}

/* Tells the export what is not done yet. Returns the number of these shards, or an error. */
static int tell_export(struct change *ch, struct move_progress *p)
{
	json_t *shards = json_array();
	int open = 0;

	*p = (struct move_progress){.bytes = (uint64_t)ch->status->moves.bytes};
	for (uint32_t i = 0; i < ch->c->nshards; i++) {
		int slot = find_slot(ch, &ch->m.v, i);

		if (slot < 0 || is_done(ch, i, (uint8_t)slot))
			continue;
		open++;
		p->regions += (uint64_t)status_replica(ch->status, i, (uint8_t)slot)->lag_regions;
		if (ch->adds &&
		    status_replica(ch->status, i, (uint8_t)slot)->state == CO_REPLICA_DOWN)
			p->trouble = "does not respond";
		if (json_array_size(shards) < BATCH_SHARDS)
			json_array_append_new(shards, json_pack("[i,i]", (int)i, slot));
	}
	if (!open) {
		json_decref(shards);
		return 0;
	}
	return move_export_set_replicas(&ch->m, shards) ?: open;
}

static int await_export(struct change *ch)
{
	int64_t progress_ms = clock_now_ms();
	int fewest = INT32_MAX;

	for (unsigned looks = LOOKS; looks;
	     cluster_sleep_ms(ch->m.cl, ch->m.remote ? REMOTE_POLL_MS : POLL_MS)) {
		struct daemon_status *status;
		struct move_progress p;
		int open = move_export_find(&ch->m, &status);
		bool answers = status;

		ch->status = status;
		if (answers)
			open = tell_export(ch, &p);
		status_free(status);
		if (open < 0)
			return open;
		looks = open || !answers ? LOOKS : looks - 1;
		if (answers && (ch->adds || open < fewest)) {
			fewest = open;
			progress_ms = clock_now_ms();
		}
		if ((!answers && clock_now_ms() - progress_ms > SILENCE_MS) ||
		    (looks == LOOKS && !ch->c->fn(ch->c->ctx, answers ? &p : NULL)))
			return cluster_fail(ch->m.cl, -ECANCELED, "the change was stopped");
		if (clock_now_ms() - progress_ms > DROP_MS)
			return cluster_fail(
				ch->m.cl, -EAGAIN,
				"volume %s cannot do without its replica on node %s while others "
				"are not in sync: see \"xbd status\"",
				ch->m.v.name, ch->node->name);
	}
	return 0;
}

static int read_volume(struct change *ch)
{
	int err;

	meta_volume_free(&ch->m.v);
	err = meta_volume_get(ch->m.cl->meta, ch->c->volume, &ch->m.v);
	return err ? cluster_fail_meta(ch->m.cl, err) : 0;
}

/* An empty request finds out whether the export can do it, before anything is recorded. */
static int prepare(struct change *ch)
{
	struct daemon_status *status = NULL;
	int err = read_volume(ch);

	if (!err)
		err = move_export_find(&ch->m, &status);
	if (!err && !status)
		err = cluster_fail(ch->m.cl, -ECANCELED, "the export has exited");
	if (!err)
		err = move_export_set_replicas(&ch->m, json_array());
	ch->status = status;
	if (!err && ch->adds)
		err = cluster_edit_volume(ch->m.cl, ch->c->volume, begin_adding, ch);
	status_free(status);
	return err ? err : read_volume(ch);
}

static int change_replicas(const struct replicas_change *c, const struct meta_node *node, bool adds)
{
	struct change ch = {
		c, node, adds, {.cl = c->cl, .remote = c->remote, .to = adds ? node : NULL}};
	int err = prepare(&ch);

	if (!err)
		err = await_export(&ch);
	if (!err)
		err = cluster_edit_volume(c->cl, c->volume, end_change, &ch);
	meta_volume_free(&ch.m.v);
	return err;
}

int replicas_add(const struct replicas_change *c, const struct meta_node *to)
{
	return change_replicas(c, to, true);
}

int replicas_drop(const struct replicas_change *c, const struct meta_node *from)
{
	return change_replicas(c, from, false);
}

struct count {
	struct cluster *cl;
	uint32_t wanted, old, nodes;
};

static int set_count(struct meta_volume *v, void *ctx)
{
	struct count *c = ctx;

	c->old = v->replicas;
	if (c->wanted == v->replicas)
		return 0;
	if (v->witness.node[0])
		return cluster_fail(
			c->cl, -EINVAL,
			"volume %s has a witness, so its number of replicas cannot change: "
			"copy its data to a new volume",
			v->name);
	if (v->mode == XBD_MODE_IN_SYNC && c->wanted < 3)
		return cluster_fail(c->cl, -EINVAL,
				    "volume %s is in in-sync mode, which needs at least 3 replicas",
				    v->name);
	if (c->wanted > v->replicas && c->wanted > c->nodes)
		return cluster_fail(
			c->cl, -ENOSPC,
			"%u replicas need %u nodes, but the cluster has %u; add nodes with "
			"\"xbd node add\"",
			c->wanted, c->wanted, c->nodes);
	v->replicas = c->wanted;
	if (v->mode == XBD_MODE_IN_SYNC)
		v->min_copies = rec_fit_min_copies(v->min_copies, c->wanted);
	return 1;
}

int replicas_set_count(struct cluster *cl, const char *volume, uint32_t count, uint32_t *old)
{
	struct count c = {cl, count};
	struct nodes nodes;
	int err = nodes_load(cl, &nodes);

	if (err)
		return err;
	for (size_t i = 0; i < nodes.n; i++)
		c.nodes += !nodes.node[i].witness && !nodes.node[i].drained;
	nodes_free(&nodes);
	err = cluster_edit_volume(cl, volume, set_count, &c);
	*old = c.old;
	return err;
}
