/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/holdings.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/wire_call.h"
#include "keys/keys.h"

struct batch {
	struct holdings *h;
	const struct nodes *nodes;
	struct xbd_keyring keys;
	unsigned timeout_ms;
	struct meta *meta;
	bool listing; /* a store's next shard will do, if it lacks the one asked for */
	bool skips_silent;
	struct wire_call call[WIRE_CALLS_MAX];
	uint32_t node[WIRE_CALLS_MAX];
	unsigned n;
	int err;
};

/* A node is its store: addresses may have changed hands. A new disk is that of the node asked. */
static uint32_t find_holder(const struct nodes *nodes, const struct xbd_state *state,
			    uint32_t asked)
{
	struct xbd_uuid store = uuid_xor(&state->store, &state->alias);

	for (uint32_t i = 0; i < nodes->n; i++)
		if (uuid_equal(&nodes->node[i].store, &store))
			return i;
	return asked;
}

static void add_holding(struct batch *b, const struct wire_call *call, uint32_t node)
{
	struct holdings *h = b->h;

	if (h->n == h->room) {
		struct holding *more = reallocarray(h->all, 2 * h->room + 64, sizeof(*more));

		if (!more) {
			b->err = -ENOMEM;
			return;
		}
		h->all = more;
		h->room = 2 * h->room + 64;
	}
	h->all[h->n++] = (struct holding){
		.node = find_holder(b->nodes, &call->state, node),
		.id = call->block,
		.promised = call->state.prom,
		.retired = call->state.retired,
		.name = call->state.store,
		.rec = call->state.rec,
	};
}

static bool names_shard(const struct wire_call *call)
{
	return !call->err && call->status == XBD_S_OK && call->block >= call->send.shard &&
	       call->block < XBD_SHARDS_MAX;
}

static void send_batch(struct batch *b)
{
	wire_call_run_locked(&b->keys, b->call, b->n, b->timeout_ms, b->meta);
	for (unsigned i = 0; i < b->n; i++) {
		const struct wire_call *call = &b->call[i];

		b->h->silent[b->node[i]] |= call->err != 0;
		if (names_shard(call) && (b->listing || call->block == call->send.shard))
			add_holding(b, call, b->node[i]);
	}
}

static void add_question(struct batch *b, uint32_t node, uint32_t id)
{
	b->call[b->n] = (struct wire_call){.send = {.type = XBD_T_STATE, .shard = id},
					   .answer = XBD_T_STATE_R};
	node_address(&b->nodes->node[node], &b->call[b->n].addr);
	b->node[b->n++] = node;
}

static void ask_member(struct batch *b, const struct meta_member *m, uint32_t id)
{
	const struct meta_node *n = nodes_find(b->nodes, m->node);

	if (!n || b->h->silent[n - b->nodes->node] ||
	    (b->nodes->live && !b->nodes->live[n - b->nodes->node].answers))
		return;
	add_question(b, (uint32_t)(n - b->nodes->node), id);
	if (b->n < WIRE_CALLS_MAX)
		return;
	send_batch(b);
	b->n = 0;
}

static void ask_members(struct batch *b, const struct meta_volume *v)
{
	for (uint32_t i = 0; i < v->nshards; i++) {
		META_MEMBERS (&v->shards[i], k)
			ask_member(b, &v->shards[i].member[k], v->shards[i].id);
		ask_member(b, &v->witness, v->shards[i].id);
	}
	send_batch(b);
}

/* Each answer tells where to go on with that node; a node that is done makes room for the next. */
static void list_stores(struct batch *b)
{
	for (uint32_t next = 0; !b->err && (b->n || next < b->nodes->n);) {
		unsigned asked;

		for (; b->n < WIRE_CALLS_MAX && next < b->nodes->n; next++) {
			b->h->silent[next] = b->skips_silent && !b->nodes->live[next].answers;
			if (!b->h->silent[next])
				add_question(b, next, 0);
		}
		send_batch(b);
		asked = b->n;
		b->n = 0;
		for (unsigned i = 0; i < asked; i++)
			if (names_shard(&b->call[i]) && b->call[i].block + 1 < XBD_SHARDS_MAX)
				add_question(b, b->node[i], b->call[i].block + 1);
	}
}

static int compare_holdings(const void *x, const void *y)
{
	const struct holding *a = x, *b = y;
	int order = memcmp(&a->rec.volume, &b->rec.volume, sizeof(a->rec.volume));

	return order		? order
	       : a->id != b->id ? (int)a->id - (int)b->id
				: (int)a->node - (int)b->node;
}

int holdings_ask(struct holdings *h, struct cluster *cl, const struct nodes *nodes,
		 const struct meta_volume *v, unsigned timeout_ms)
{
	struct batch *b = calloc(1, sizeof(*b));
	int err;

	*h = (struct holdings){.silent = calloc(nodes->n + 1, sizeof(*h->silent))};
	if (!b || !h->silent) {
		free(b);
		return cluster_fail(cl, -ENOMEM, "out of memory");
	}
	b->h = h;
	b->nodes = nodes;
	b->timeout_ms = timeout_ms;
	b->meta = cl->meta;
	b->listing = !v;
	b->skips_silent = nodes->live;
	err = keys_load(cl->conf->key_file, &b->keys, cl->why, sizeof(cl->why));
	if (!err && v)
		ask_members(b, v);
	else if (!err)
		list_stores(b);
	if (b->err)
		err = cluster_fail(cl, b->err, "out of memory");
	explicit_bzero(&b->keys, sizeof(b->keys));
	free(b);
	if (h->n)
		qsort(h->all, h->n, sizeof(*h->all), compare_holdings);
	return err;
}

void holdings_free(struct holdings *h)
{
	free(h->all);
	free(h->silent);
	*h = (struct holdings){0};
}
