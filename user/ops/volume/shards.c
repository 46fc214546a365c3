/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/shards.h"

#include "base/guard.h"
#include "engine/core/record.h"

#define RETIRE_TIMEOUT_MS 10000 /* dropping many blocks takes a store longer */

/* The tag of a call has the index of its node. */
struct requests {
	struct cluster *cl;
	const struct meta_volume *v;
	struct nodes *nodes;
	bool has_strays; /* see shards_may_remain */
};

/* The index of the member's node, or -1. */
static int find_node(struct op *op, uint32_t shard, uint32_t slot)
{
	const struct meta_node *n = nodes_find(&op->nodes, node_in(&op->v, shard, slot));

	return n ? (int)(n - op->nodes.node) : -1;
}

static bool is_usable(const struct op *op, int node)
{
	return node >= 0 && node_works(&op->nodes.live[node]);
}

static int explain_absence(struct cluster *cl, const struct meta_node *n,
			   const struct node_live *live)
{
	if (live->answers)
		(void)node_check_store(cl, n, &live->info);
	else
		cluster_fail(cl, -ENOTCONN, "node %s (%s) %s", n->name, n->addr, live->why);
	return live->err == -EKEYREJECTED || live->err == -EOPNOTSUPP ? live->err : -ENOTCONN;
}

void shards_note_absent(struct op *op, uint32_t first, const char *consequence)
{
	struct meta_volume part = op->v;

	part.shards += first;
	part.nshards -= first;
	for (int i = 0; i < (int)op->nodes.n; i++) {
		if (is_usable(op, i) || !node_count_shards(op->nodes.node[i].name, &part, 1))
			continue;
		explain_absence(op->cl, &op->nodes.node[i], &op->nodes.live[i]);
		cluster_note(op->cl, "volume %s %s: %s", part.name, consequence, op->cl->why);
	}
}

/* c: for a deletion. Without it, enough replicas for a write must work, too. */
static int check_majority(struct op *op, uint32_t shard, const struct copies *c)
{
	unsigned votes = 0, working = 0, replicas = 0;
	struct xbd_record rec;
	int absent = -1;

	for (uint32_t k = 0; k < XBD_SLOTS; k++) {
		const char *name = node_in(&op->v, shard, k);
		int i = find_node(op, shard, k);

		if (!*name || op->v.shards[shard].joining >> k & 1 ||
		    (c && k != XBD_SLOT_WITNESS && copies_is_lost(c, shard, k)))
			continue;
		if (i < 0)
			return cluster_fail(op->cl, -ENOENT,
					    "volume %s has replicas on node %s, which is not in "
					    "the metadata; add the node again",
					    op->v.name, name);
		votes++;
		working += is_usable(op, i);
		replicas += is_usable(op, i) && k != XBD_SLOT_WITNESS;
		if (!is_usable(op, i) && !(c && op->nodes.live[i].info.flags & XBD_INFO_FAILED))
			absent = i;
	}
	meta_shard_record(&op->v, shard, &rec);
	if (absent < 0 || (working > votes / 2 && (c || replicas >= rec_least_acks(&rec))))
		return 0;
	return explain_absence(op->cl, &op->nodes.node[absent], &op->nodes.live[absent]);
}

int shards_check_create(struct op *op, uint32_t first)
{
	int err = 0;

	for (uint32_t s = first; s < op->v.nshards && !err; s++) {
		err = check_majority(op, s, NULL);
		for (uint32_t k = 0; k < XBD_SLOTS && !err; k++) {
			int i = find_node(op, s, k);

			if (i >= 0)
				err = nodes_check_unique(op->cl, &op->nodes, &op->nodes.node[i]);
		}
	}
	return err;
}

int shards_check_retire(struct op *op, const struct copies *c, bool force)
{
	for (uint32_t s = 0; s < op->v.nshards; s++) {
		int err = check_majority(op, s, c);

		if (err && !(force && err == -ENOTCONN))
			return err;
	}
	return 0;
}

static int take_reply(void *ctx, struct wire_call *call)
{
	struct requests *r = ctx;
	const struct meta_node *n = &r->nodes->node[call->tag.index];
	struct node_live *live = &r->nodes->live[call->tag.index];
	bool creates = call->answer == XBD_T_CREATED;

	if (call->answer == XBD_T_INFO_R) {
		r->has_strays |= call->err || call->info.flags & XBD_INFO_HELD;
		return 0;
	}
	if (call->err) {
		*live = (struct node_live){.err = call->err};
		snprintf(live->why, sizeof(live->why), "%s", wire_call_error(call));
		explain_absence(r->cl, n, live);
		return creates ? -EAGAIN : 0;
	}
	if (call->status == XBD_S_OK)
		return 0;
	if (!creates && call->status == XBD_S_BUSY)
		return cluster_fail(r->cl, -EBUSY,
				    "volume %s is in use: node %s reports an active lease; stop "
				    "the export first",
				    r->v->name, n->name);
	/* an empty shard takes no data slots: it is the store's table of shards that is full */
	if (creates && call->status == XBD_S_NOSPACE)
		return cluster_fail(
			r->cl, -ENOSPC,
			"node %s (%s) has no room for more shards: its store was created "
			"with that limit (--shards-max); use other nodes, or add one",
			n->name, n->addr);
	return cluster_fail(r->cl, -EIO, "node %s (%s) reports: %s", n->name, n->addr,
			    wire_call_error(call));
}

/*
 * A store refuses an owner's CREATE for a shard that names it, because it may have lost that shard.
 * So an absent member gets the name of a store that does not exist, and its node is later filled
 * like a replacement disk: see "Creating with a majority" in proto/replication.md.
 */
static void make_record(struct op *op, uint32_t shard, struct xbd_record *rec)
{
	int witness = find_node(op, shard, XBD_SLOT_WITNESS);

	for (uint32_t k = 0; k < XBD_SLOTS; k++) {
		struct meta_member *m =
			k == XBD_SLOT_WITNESS ? &op->v.witness : &op->v.shards[shard].member[k];
		int i = find_node(op, shard, k);

		if (i >= 0 && !is_usable(op, i))
			m->store = uuid_placeholder(&op->nodes.node[i].store);
	}
	meta_shard_record(&op->v, shard, rec);
	if (is_usable(op, witness)) /* earlier shards may still need its placeholder */
		rec->witness = op->nodes.node[witness].store;
}

int shards_create(struct op *op, uint32_t first)
{
	struct requests r = {op->cl, &op->v, &op->nodes};
	struct ask a = {op->cl, WIRE_TIMEOUT_MS, take_reply, &r};
	struct xbd_record *rec = calloc(op->v.nshards, sizeof(*rec));
	int err;

	if (!rec)
		return cluster_fail_memory(op->cl);
	for (uint32_t s = first; s < op->v.nshards; s++) {
		const struct xbd_send send = {.type = XBD_T_CREATE,
					      .shard = op->v.shards[s].id,
					      .ver2 = op->v.since,
					      .body = &rec[s],
					      .body_len = sizeof(*rec)};

		make_record(op, s, &rec[s]);
		for (uint32_t k = 0; k < XBD_SLOTS; k++) {
			int i = find_node(op, s, k);

			if (is_usable(op, i))
				ask_add(&a, node_call(&op->nodes.node[i], send, XBD_T_CREATED,
						      (struct call_tag){.index = (uint32_t)i}));
		}
	}
	err = ask_finish(&a);
	free(rec);
	return err;
}

int shards_create_blank(struct op *op, uint32_t shard, uint32_t slot)
{
	struct requests r = {op->cl, &op->v, &op->nodes};
	struct ask a = {op->cl, WIRE_TIMEOUT_MS, take_reply, &r};
	int node = find_node(op, shard, slot);
	struct xbd_record rec;
	const struct xbd_send send = {.type = XBD_T_CREATE,
				      .shard = op->v.shards[shard].id,
				      .ver = XBD_VER(2, 0),
				      .body = &rec,
				      .body_len = sizeof(rec)};

	XBD_ASSERT(node >= 0);
	meta_shard_record(&op->v, shard, &rec);
	ask_add(&a, node_call(&op->nodes.node[node], send, XBD_T_CREATED,
			      (struct call_tag){.index = (uint32_t)node}));
	return ask_finish(&a);
}

/* It carries the store's time of the query, and the store drops nothing that was used later. */
static void add_retire(struct ask *a, uint32_t shard, uint32_t node)
{
	const struct requests *r = a->ctx;
	const struct xbd_send send = {.type = XBD_T_RETIRE,
				      .shard = r->v->shards[shard].id,
				      .block = (uint32_t)rec_volume_tag(&r->v->uuid),
				      .ver2 = r->nodes->live[node].info.boot,
				      .commit = r->nodes->live[node].info.alive_ms};

	ask_add(a, node_call(&r->nodes->node[node], send, XBD_T_RETIRED,
			     (struct call_tag){.index = node}));
}

int shards_retire(struct op *op, const struct permit *permit)
{
	struct requests r = {op->cl, &op->v, &op->nodes};
	struct ask a = {op->cl, RETIRE_TIMEOUT_MS, take_reply, &r};

	permit_assert(permit, &op->v.uuid);
	FOR_ALL_SLOTS (&op->v, s, k) {
		/* If a host has just opened the volume, its first shard saves the others. */
		if (s == 1 && !k && ask_finish(&a))
			return a.err;
		if (is_usable(op, find_node(op, s, k)))
			add_retire(&a, s, (uint32_t)find_node(op, s, k));
	}
	return ask_finish(&a);
}

bool shards_may_remain(struct op *op)
{
	struct requests r = {op->cl, &op->v, &op->nodes};
	struct ask a = {op->cl, ASK_QUICK_MS, take_reply, &r};

	for (int i = 0; i < (int)op->nodes.n; i++) {
		r.has_strays |= !is_usable(op, i);
		for (uint32_t s = 0; s < op->v.nshards && !r.has_strays; s++)
			ask_add(&a, node_info_call(&op->nodes.node[i], op->v.shards[s].id));
	}
	return ask_finish(&a) || r.has_strays;
}

int shards_drop(struct cluster *cl, const struct meta_volume *v, const struct meta_node *node,
		const uint8_t *which, const struct permit *permit)
{
	struct meta_node n = *node;
	struct node_live live = {0};
	struct requests r = {cl, v, &(struct nodes){&n, 1, &live}};
	struct ask a = {cl, RETIRE_TIMEOUT_MS, take_reply, &r};
	/* a member of the shards may have this address by now */
	int err = node_query(cl, node, &live.info);

	permit_assert(permit, &v->uuid);
	err = err ?: GUARD(DROP_SAME_STORE, node_check_store(cl, node, &live.info));
	for (uint32_t s = 0; s < v->nshards && !err && !live.err; s++)
		if (which[s])
			add_retire(&a, s, 0);
	return err ?: ask_finish(&a) ?: live.err;
}
