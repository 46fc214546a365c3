/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/promise.h"

#include "base/guard.h"
#include "base/minmax.h"
#include "control/query/domains.h"

static const struct claim lock = {.kind = CLAIM_SPACE};

int promise_lock(struct cluster *cl, const struct meta_volume *v)
{
	return v->thin ? 0 : GUARD(PROMISE_LOCKED, claim_take(cl, &lock, CLAIM_WAIT_MS));
}

void promise_unlock(struct cluster *cl)
{
	claim_release(cl, &lock);
}

/* A store learns of a promise only from a record that names it, which an owner may write later. */
struct tally {
	const struct nodes *nodes;
	uint64_t *unreserved; /* by node: free, and not in the store's own reserve */
	uint64_t *unknown;    /* by node: promised in the metadata, and not in that reserve */
	bool *is_tight;	      /* by node: the difference matters */
};

static uint64_t subtract(uint64_t a, uint64_t b)
{
	return a - min_u64(a, b);
}

static uint64_t count_known(const struct meta_node *n, const struct meta_volume *v,
			    const struct xbd_state *state)
{
	const struct xbd_uuid name = uuid_xor(&n->store, &state->alias);

	if (!uuid_equal(&state->rec.volume, &v->uuid) || state->rec.marks & XBD_MARK_THIN)
		return 0;
	for (unsigned k = 0; k < XBD_REPLICAS_MAX; k++)
		if (uuid_equal(&state->rec.member[k], &name))
			return state->rec.used;
	return 0;
}

/* A node that stops responding is judged by its earlier reply. */
static int take_reply(void *ctx, struct wire_call *call)
{
	struct tally *t = ctx;
	const struct meta_volume *v = call->tag.subject;
	const struct meta_node *n;
	uint64_t known;

	if (call->answer == XBD_T_INFO_R) {
		if (!call->err &&
		    uuid_equal(&call->info.store, &t->nodes->node[call->tag.index].store))
			t->unreserved[call->tag.index] =
				subtract(call->info.blocks_free,
					 call->info.flags & XBD_INFO_RESERVE ? call->commit : 0);
		return 0;
	}
	n = nodes_find(t->nodes, node_in(v, call->tag.index, call->tag.slot));
	known = meta_shard_blocks(v, call->tag.index);
	if (!call->err)
		known = min_u64(known,
				call->status == XBD_S_OK ? count_known(n, v, &call->state) : 0);
	t->unknown[n - t->nodes->node] = subtract(t->unknown[n - t->nodes->node], known);
	return 0;
}

static void add_states(struct ask *a, const struct tally *t, struct meta_volume *v)
{
	FOR_ALL_MEMBERS (v, i, k) {
		const struct meta_node *n = nodes_find(t->nodes, node_in(v, i, k));
		const struct xbd_send send = {.type = XBD_T_STATE, .shard = v->shards[i].id};

		if (n && t->is_tight[n - t->nodes->node] && !(v->shards[i].leaving >> k & 1))
			ask_add(a,
				node_call(n, send, XBD_T_STATE_R,
					  (struct call_tag){.subject = v, .index = i, .slot = k}));
	}
}

/* The records come first: a promise that arrives in between then counts twice, rather than never.
 */
static int query_tight_nodes(struct cluster *cl, struct tally *t, const struct meta_volumes *all)
{
	struct ask a = {.cl = cl, .timeout_ms = WIRE_TIMEOUT_MS, .take = take_reply, .ctx = t};

	FOR_EACH (v, *all)
		if (!v->thin)
			add_states(&a, t, v);
	if (ask_finish(&a))
		return a.err;
	for (uint32_t i = 0; i < t->nodes->n; i++) {
		struct wire_call call = node_info_call(&t->nodes->node[i], 0);

		call.tag.index = i;
		if (t->is_tight[i])
			ask_add(&a, call);
	}
	return ask_finish(&a);
}

/* By the metadata, which also covers a node that is down, and by the node's own figures. */
static int fill_room(struct cluster *cl, struct tally *t, const struct meta_volumes *all,
		     uint64_t need, uint64_t *room)
{
	const struct nodes *nodes = t->nodes;
	int err;

	for (size_t i = 0; i < nodes->n; i++) {
		const struct node_live *live = nodes->live ? &nodes->live[i] : NULL;
		uint64_t blocks = nodes->node[i].blocks;

		room[i] = blocks ? subtract(blocks, t->unknown[i]) : UINT64_MAX;
		t->unreserved[i] =
			live && node_works(live) ? subtract(live->free, live->reserve) : UINT64_MAX;
		t->is_tight[i] =
			!nodes->node[i].witness && subtract(t->unreserved[i], t->unknown[i]) < need;
	}
	err = query_tight_nodes(cl, t, all);
	for (size_t i = 0; i < nodes->n; i++)
		room[i] = min_u64(room[i], subtract(t->unreserved[i],
						    GUARD(PROMISE_NOT_YET_STORED, t->unknown[i])));
	return err;
}

int promise_find_room(struct cluster *cl, const struct nodes *nodes, const struct meta_volumes *all,
		      uint64_t need, uint64_t **room)
{
	struct tally t = {.nodes = nodes,
			  .unreserved = calloc(nodes->n + 1, sizeof(*t.unreserved)),
			  .unknown = domains_count_promised(nodes, all->at, all->n),
			  .is_tight = calloc(nodes->n + 1, sizeof(*t.is_tight))};
	int err;

	*room = calloc(nodes->n + 1, sizeof(**room));
	if (*room && t.unreserved && t.unknown && t.is_tight)
		err = fill_room(cl, &t, all, need, *room);
	else
		err = cluster_fail_memory(cl);
	free(t.unreserved);
	free(t.unknown);
	free(t.is_tight);
	return err;
}

int promise_refuse(struct cluster *cl, const struct meta_volume *v, const char *node, uint64_t need,
		   uint64_t room, const char *remedy)
{
	return cluster_fail(
		cl, -ENOSPC,
		"not enough space: volume %s needs %s on node %s, which can reserve only "
		"%s (see \"xbd df\"): %s",
		v->name, SIZE_TEXT(need * XBD_BLOCK_SIZE), node, SIZE_TEXT(room * XBD_BLOCK_SIZE),
		remedy);
}
