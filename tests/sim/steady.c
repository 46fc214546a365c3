/* SPDX-License-Identifier: BSD-2-Clause */
#include "steady.h"

#include <malloc.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/bits.h"
#include "engine/health/diagnose.h"

static uint8_t data[XBD_BLOCK_SIZE] __attribute__((aligned(XBD_BLOCK_SIZE))) = {1};
static void (*current_test)(struct sim *s);

static void create_and_test(struct sim *s)
{
	s->blind = true;
	sim_create(s);
	current_test(s);
}

struct options steady_options(unsigned n, unsigned shards)
{
	return (struct options){.n = n,
				.shards = shards,
				.blocks = shards == 1 ? STEADY_BLOCKS : 2,
				.cells = 1,
				.delay_us = 5,
				.store_us = 5,
				.lease_ms = 600,
				.co_ops = shards == 1 ? 4096 : 32,
				.node_ops = shards == 1 ? 1024 : 32,
				.node_kib = shards == 1 ? 65536 : 1024,
				.thirds = 100};
}

void steady_cluster_with(const struct options *o, uint64_t seed, void (*test)(struct sim *s))
{
	static struct sim *s;

	/* Thousands of clusters are built: filling and faulting in their memory would cost most. */
	mallopt(M_PERTURB, 0);
	mallopt(M_TRIM_THRESHOLD, 1 << 30);
	mallopt(M_MMAP_THRESHOLD, 32 << 20);
	s = s ?: sim_new();
	s->seed = seed;
	current_test = test;
	if (!sim_run_by(s, o, create_and_test))
		fail_msg("seed %llu: %s", (unsigned long long)seed, s->why);
}

void steady_cluster(unsigned n, unsigned shards, uint64_t seed, void (*test)(struct sim *s))
{
	const struct options o = steady_options(n, shards);

	steady_cluster_with(&o, seed, test);
}

static void on_done(struct co_req *r)
{
	struct client_request *q = (struct client_request *)r;
	struct client *c = q->client;
	struct sim *s = c->host->sim;

	if (r->res)
		sim_fail(s, "a request failed with %d", r->res);
	if (c->done < STEADY_SAMPLES)
		c->us[c->done++] = (uint32_t)((s->now - q->submitted_at) / US);
	c->in_flight--;
	c->next_at = s->now + c->think_ns;
	q->client = NULL;
}

static void submit_requests(struct sim *s, struct client *c)
{
	for (struct client_request *q = c->request; c->in_flight < c->depth; q++) {
		uint64_t block = s->first_block + c->next_block % s->opt.blocks;

		if (q->client)
			continue;
		*q = (struct client_request){.r = {.kind = c->kind,
						   .offset = block * XBD_BLOCK_SIZE,
						   .len = XBD_BLOCK_SIZE,
						   .buf = data,
						   .done = on_done},
					     .client = c,
					     .submitted_at = s->now};
		c->next_block++;
		c->in_flight++;
		front_submit(c->host, &q->r);
		host_touch(c->host);
	}
}

void steady_run(struct sim *s, struct client *c, uint64_t ms)
{
	uint64_t until = s->now + ms * MS;

	if (c)
		c->done = 0;
	while (s->now < until) {
		if (c && s->now >= c->next_at)
			submit_requests(s, c);
		s->total.events = 0;
		sim_next(s);
	}
}

static int compare_us(const void *a, const void *b)
{
	return (*(const uint32_t *)a > *(const uint32_t *)b) -
	       (*(const uint32_t *)a < *(const uint32_t *)b);
}

uint32_t steady_percentile_us(struct client *c, unsigned percent)
{
	qsort(c->us, c->done, sizeof(*c->us), compare_us);
	return c->done ? c->us[(c->done - 1) * percent / 100] : UINT32_MAX;
}

static const char *const names[NODES_MAX] = {"0", "1", "2", "3", "4", "5"};

static json_t *replica_json(const struct co_replica_status *from)
{
	json_t *o = json_pack("{s:s}", "node", names[from->node]);

	REPLICA_VALUES(STATUS_WRITE)
	return o;
}

static json_t *shard_json(const struct co_shard_status *from)
{
	json_t *o = json_pack("{s:[]}", "replicas");

	SHARD_VALUES(STATUS_WRITE)
	for (unsigned i = 0; i < XBD_REPLICAS_MAX && from->replica[i].state != CO_REPLICA_NONE; i++)
		json_array_append_new(json_object_get(o, "replicas"),
				      replica_json(&from->replica[i]));
	return o;
}

struct findings steady_diagnose(struct host *h)
{
	struct co_oldest oldest = co_oldest_request(h->co, host_now(h));
	json_t *shards = json_array(), *nodes = json_array();
	struct report r = {.kind = "export", .export = true, .name = "vol0"};
	struct findings found = {0};
	struct co_shard_status st;

	for (uint32_t i = 0; co_shard_status(h->co, i, &st); i++)
		json_array_append_new(shards, shard_json(&st));
	FOR_BITS (node, oldest.nodes)
		json_array_append_new(nodes, json_string(names[node]));
	r.status = status_decode(json_pack("{s:b, s:o, s:{s:I, s:b, s:o}}", "serving",
					   co_is_serving(h->co), "shards", shards, "oldest_request",
					   "age_ms", (json_int_t)oldest.age_ms, "is_read",
					   oldest.is_read, "nodes", nodes));
	diagnose_daemons(&found, &(struct reports){.at = &r, .n = 1});
	status_free(r.status);
	return found;
}
