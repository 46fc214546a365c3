/* SPDX-License-Identifier: BSD-2-Clause */
#include "crowd.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "engine/core/lease_list.h"

#define FIRST_ID 1u

uint32_t crowd_node(const struct crowd *c, uint32_t shard, uint32_t slot)
{
	return (shard * CROWD_REPLICAS + slot) % c->nodes;
}

static struct xbd_state *find_state(const struct crowd *c, uint32_t shard, uint32_t slot)
{
	return &c->state[(size_t)(shard - FIRST_ID) * CROWD_REPLICAS + slot];
}

static void say(struct crowd *c, uint32_t node, const struct xbd_hdr *h, const void *body)
{
	struct crowd_answer *a = &c->answers[c->end++ % c->room];

	XBD_ASSERT(c->end - c->first <= c->room && h->len <= sizeof(a->body));
	a->node = node;
	a->h = *h;
	if (h->len)
		memcpy(a->body, body, h->len);
}

static void sync_shard(struct xbd_state *st, const struct xbd_send *s)
{
	struct xbd_sync sync;

	memcpy(&sync, s->body, sizeof(sync));
	st->synced = XBD_VER_EPOCH(s->ver);
	st->comp = XBD_VER(st->synced, 0);
	st->nlin = (uint8_t)sync.nlin;
	memcpy(st->lin, sync.lin, sizeof(sync.lin));
}

/* What a store answers to messages about one shard. */
static void answer(struct crowd *c, uint32_t node, const struct xbd_send *s)
{
	struct xbd_state *st = find_state(c, s->shard, s->sender);
	struct xbd_hdr a = {.type = (uint8_t)(s->type + 1),
			    .shard = s->shard,
			    .ver = s->ver,
			    .sender = s->sender,
			    .stamp = s->stamp};
	struct xbd_accept accept;

	if (s->type == XBD_T_PROMISE) {
		memcpy(&st->owner, s->body, sizeof(st->owner));
		st->prom = XBD_VER_EPOCH(s->ver);
		st->slot = s->sender;
		a.len = sizeof(*st);
		a.ver2 = XBD_PROMISED_FEATURES;
		a.commit = XBD_LEASE_MAX_MS;
	} else if (s->type == XBD_T_SYNC) {
		sync_shard(st, s);
	} else if (s->type == XBD_T_ACCEPT) {
		memcpy(&accept, s->body, sizeof(accept));
		st->rec = accept.rec;
		memcpy(st->seen, accept.seen, sizeof(accept.seen));
	} else if (s->type == XBD_T_LEASE) {
		a.count = XBD_LEASES_MAX;
	}
	say(c, node, &a, st);
}

static void answer_list(struct crowd *c, uint32_t node, const struct xbd_send *s)
{
	struct xbd_msg m = {.h = {.type = s->type, .count = s->count, .stamp = s->stamp},
			    .body = s->body,
			    .body_len = s->body_len};
	struct lease_list asked, leased = {0};
	struct xbd_hdr a = {.type = XBD_T_LEASES_R, .stamp = s->stamp, .sender = XBD_SLOT_NONE};
	struct xbd_msg one;

	lease_list_open(&asked, &m);
	for (uint32_t k = 0; k < asked.count; k++) {
		assert_true(lease_list_get(&asked, &m, k, &one));
		assert_int_equal(crowd_node(c, one.h.shard - FIRST_ID, one.h.sender), node);
		if (c->lost_first && one.h.shard == FIRST_ID) {
			c->store[node].has_lost = true;
			continue;
		}
		assert_true(
			lease_list_add_answer(&leased, &(struct xbd_send){.type = XBD_T_LEASED,
									  .shard = one.h.shard,
									  .sender = one.h.sender,
									  .ver = one.h.ver}));
	}
	a.count = (uint16_t)leased.count;
	a.len = (uint16_t)(leased.count * sizeof(struct xbd_leased));
	say(c, node, &a, &leased.u);
}

static void acknowledge(struct crowd *c, uint64_t mask, const struct xbd_send *s)
{
	struct xbd_hdr a = {.type = XBD_T_ACK,
			    .flags = XBD_F_VOTER,
			    .shard = s->shard,
			    .ver = s->ver,
			    .ver2 = UINT32_MAX,
			    .stamp = s->stamp};

	for (a.sender = 0; a.sender < CROWD_REPLICAS; a.sender++) {
		uint32_t node = crowd_node(c, s->shard - FIRST_ID, a.sender);

		if (mask >> node & 1 && !c->store[node].silent)
			say(c, node, &a, NULL);
	}
}

static void on_send(void *ctx, uint64_t mask, const struct xbd_send *s)
{
	struct crowd *c = ctx;
	uint32_t node = (uint32_t)__builtin_ctzll(mask);
	struct crowd_store *store = &c->store[node];

	if (s->type == XBD_T_WRITE) {
		c->writes++;
		if (c->acknowledges)
			acknowledge(c, mask, s);
		return;
	}
	assert_int_equal(mask, 1ull << node);
	store->packets++;
	store->lists += s->type == XBD_T_LEASES;
	if (store->silent || (c->lost_first && s->type == XBD_T_LEASE && s->shard == FIRST_ID))
		return;
	if (s->type == XBD_T_INFO)
		say(c, node,
		    &(struct xbd_hdr){.type = XBD_T_INFO_R, .len = sizeof(struct xbd_info)},
		    &(struct xbd_info){0});
	else if (s->type != XBD_T_LEASES)
		answer(c, node, s);
	else
		answer_list(c, node, s);
}

static void on_event(void *ctx, enum co_event what, uint32_t shard, uint8_t slot, uint64_t arg)
{
	struct crowd *c = ctx;

	c->notes[what]++;
}

static void on_ping(void *ctx, uint32_t node)
{
	struct crowd *c = ctx;

	assert_true(c->store[node].silent || c->store[node].has_lost);
}

static struct xbd_uuid store_name(uint32_t node)
{
	return (struct xbd_uuid){{(uint8_t)(node + 1)}};
}

static void set_shard(struct crowd *c, struct co_shard_config *sh, uint32_t i, uint32_t blocks)
{
	*sh = (struct co_shard_config){.id = FIRST_ID + i, .blocks = blocks};
	memset(sh->node, XBD_SLOT_NONE, sizeof(sh->node));
	sh->rec = (struct xbd_record){
		.bal = 1, .epoch = 1, .n = CROWD_REPLICAS, .d_mask = 7, .w = 2, .blocks = blocks};
	for (uint32_t k = 0; k < CROWD_REPLICAS; k++) {
		sh->node[k] = (uint8_t)crowd_node(c, i, k);
		sh->rec.member[k] = sh->rec.base[k] = store_name(sh->node[k]);
	}
	for (uint32_t k = 0; k < CROWD_REPLICAS; k++)
		*find_state(c, sh->id, k) = (struct xbd_state){.store = store_name(sh->node[k]),
							       .prom = 1,
							       .synced = 1,
							       .comp = XBD_VER(1, 0),
							       .slot = XBD_SLOT_NONE,
							       .nlin = 1,
							       .lin = {1},
							       .rec = sh->rec};
}

struct crowd *crowd_start(uint32_t shards, uint32_t nodes, uint32_t blocks)
{
	static const struct co_effects effects = {
		.send = on_send, .event = on_event, .ping = on_ping};
	struct co_shard_config *table = calloc(shards, sizeof(*table));
	struct crowd *c = calloc(1, sizeof(*c));
	struct co_config cfg = {.rest_after_ms = UINT32_MAX,
				.size = (uint64_t)shards * blocks * XBD_BLOCK_SIZE,
				.shard_blocks = blocks,
				.nshards = shards,
				.nnodes = nodes,
				.shards = table,
				.owner = {{0xa1}},
				.prng_seed = 1};

	XBD_ASSERT(c && table && nodes >= CROWD_REPLICAS && nodes <= CO_NODES_MAX);
	c->shards = shards;
	c->nodes = nodes;
	c->now = 7000 * MS;
	c->room = 2 * CROWD_REPLICAS * shards + 64;
	c->state = calloc((size_t)shards * CROWD_REPLICAS, sizeof(*c->state));
	c->answers = calloc(c->room, sizeof(*c->answers));
	XBD_ASSERT(c->state && c->answers);
	for (uint32_t i = 0; i < shards; i++)
		set_shard(c, &table[i], i, blocks);
	c->co = co_new(&cfg, &effects, c);
	XBD_ASSERT(c->co);
	free(table);
	co_open(c->co, c->now);
	return c;
}

struct crowd *crowd_new(uint32_t shards, uint32_t nodes, uint32_t blocks)
{
	struct crowd *c = crowd_start(shards, nodes, blocks);

	crowd_run(c, 1000 * MS);
	assert_true(co_is_serving(c->co));
	return c;
}

void crowd_free(struct crowd *c)
{
	co_free(c->co);
	free(c->state);
	free(c->answers);
	free(c);
}

static void step(struct crowd *c)
{
	do {
		c->burst = c->end - c->first > c->burst ? c->end - c->first : c->burst;
		while (c->first != c->end) {
			const struct crowd_answer *a = &c->answers[c->first % c->room];
			struct xbd_msg m = {.h = a->h, .body = a->body, .body_len = a->h.len};

			co_receive(c->co, c->now, a->node, &m);
			c->first++;
		}
		co_tick(c->co, c->now);
		c->ticks++;
	} while (c->first != c->end || co_deadline(c->co) <= c->now);
}

void crowd_run(struct crowd *c, uint64_t ns)
{
	uint64_t end = c->now + ns;

	step(c);
	while (c->now < end) {
		uint64_t at = co_deadline(c->co);

		c->now = at < end ? at : end;
		step(c);
	}
}

unsigned crowd_count(struct crowd *c, uint64_t ns)
{
	unsigned before = 0, after = 0;

	for (uint32_t i = 0; i < c->nodes; i++)
		before += c->store[i].packets;
	crowd_run(c, ns);
	for (uint32_t i = 0; i < c->nodes; i++)
		after += c->store[i].packets;
	return after - before;
}
