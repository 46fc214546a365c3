/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Volumes of one host, with the default settings, whose clients always have requests. Each volume
 * is a simulated cluster of its own. They advance in lockstep and share their links.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "sim.h"

#define VOLUMES_MAX 8u
#define DEPTH_MAX   32u
#define BLOCKS	    512u
#define START_NS    (1000 * MS) /* all volumes are open by then */

struct request {
	struct co_req r;
	struct volume *volume;
};

struct volume {
	struct sim *sim;
	struct host *owner;
	struct request request[2 * DEPTH_MAX]; /* slow replicas keep completed ones */
	unsigned in_flight, next_block;
	uint64_t bytes;
};

struct load {
	struct options opt; /* of the network; the rest is filled in */
	unsigned volumes, depth, blocks, seconds;
	uint64_t stagger_ms; /* between the starts of two volumes */
	enum co_kind kind;
};

struct outcome {
	uint64_t kbit, least_kbit; /* of all volumes, and of the slowest */
	uint64_t longest_queue_ms; /* at the host's link */
};

static struct load load;
static struct outcome outcome;
static struct volume volumes[VOLUMES_MAX];
static unsigned started;
static uint8_t data[CO_CHUNK] __attribute__((aligned(XBD_BLOCK_SIZE)));

static void on_done(struct co_req *r)
{
	struct volume *v = ((struct request *)r)->volume;

	if (r->res)
		sim_fail(v->sim, "a request failed with %d", r->res);
	v->in_flight--;
	v->bytes += r->len;
	co_req_put(r);
}

static void on_release(struct co_req *r)
{
	((struct request *)r)->volume = NULL;
}

static void submit_requests(struct volume *v, enum co_kind kind)
{
	for (unsigned i = 0; i < 2 * DEPTH_MAX && v->in_flight < load.depth; i++) {
		struct request *q = &v->request[i];

		if (q->volume)
			continue;
		*q = (struct request){.r = {.kind = kind,
					    .offset = (uint64_t)v->next_block * XBD_BLOCK_SIZE,
					    .len = load.blocks * XBD_BLOCK_SIZE,
					    .buf = data,
					    .refs = 1,
					    .done = on_done,
					    .release = on_release},
				      .volume = v};
		v->next_block = (v->next_block + load.blocks) % BLOCKS;
		v->in_flight++;
		co_submit(v->owner->co, host_now(v->owner), &q->r);
		host_touch(v->owner);
	}
}

static uint64_t next_event_at(const struct sim *s)
{
	return s->due ? s->now : event_at(&s->cal.heap[0]);
}

static void run_in_lockstep(void)
{
	const struct links *links = volumes[0].sim->links;

	for (uint64_t now = 0; now < START_NS + load.seconds * 1000 * MS;) {
		uint64_t free_at = load.kind == CO_READ ? links->port_free_at[HOST_CO0]
							: links->uplink_free_at[HOST_CO0];
		unsigned first = 0;

		for (unsigned i = 1; i < load.volumes; i++)
			if (next_event_at(volumes[i].sim) < next_event_at(volumes[first].sim))
				first = i;
		sim_current = volumes[first].sim;
		sim_next(sim_current);
		now = sim_current->now;
		if (now >= START_NS + first * load.stagger_ms * MS)
			submit_requests(&volumes[first], load.kind);
		if (free_at > now + outcome.longest_queue_ms * MS)
			outcome.longest_queue_ms = (free_at - now) / MS;
	}
}

static void open_volume(struct volume *v)
{
	struct sim *s = v->sim;

	s->blind = true;
	s->opt.link_mbit = 0;
	sim_create(s);
	v->owner = cohost_start(s);
	while (load.kind == CO_READ && (v->in_flight || v->bytes < BLOCKS * XBD_BLOCK_SIZE)) {
		if (v->bytes < BLOCKS * XBD_BLOCK_SIZE)
			submit_requests(v, CO_WRITE); /* unwritten blocks are read without data */
		sim_next(s);
	}
	v->bytes = 0;
	s->opt.link_mbit = load.opt.link_mbit;
	s->links = volumes[0].sim->links;
}

/* A cluster exists only within sim_run_by(), so each starts the next. */
static void add_volume(struct sim *previous)
{
	struct volume *v = &volumes[started];

	if (previous)
		open_volume(v - 1);
	if (started == load.volumes) {
		volumes[0].sim->links->one_owner_host = true;
		run_in_lockstep();
		return;
	}
	*v = (struct volume){.sim = sim_new()};
	v->sim->seed = started++;
	if (!sim_run_by(v->sim, &load.opt, add_volume))
		fail_msg("%s", v->sim->why);
}

static struct outcome run(struct load l)
{
	struct options *o = &l.opt;

	o->n = 3;
	o->shards = o->cells = 1;
	o->blocks = BLOCKS;
	o->store_us = 50;
	o->lease_ms = 600;
	o->co_ops = o->node_ops = 256;
	o->node_kib = 8192;
	o->thirds = 100;
	load = l;
	outcome = (struct outcome){.least_kbit = UINT64_MAX};
	started = 0;
	add_volume(NULL);
	for (unsigned i = 0; i < started; i++) {
		uint64_t kbit = volumes[i].bytes / 125 / l.seconds;

		outcome.kbit += kbit;
		if (kbit < outcome.least_kbit)
			outcome.least_kbit = kbit;
		sim_free(volumes[i].sim);
	}
	return outcome;
}

static void share_a_slow_link(enum co_kind kind, unsigned relay, uint64_t least_kbit)
{
	const struct load loads[] = {
		{.depth = 4, .blocks = 32},
		{.depth = 4, .blocks = 32, .stagger_ms = 200},
		{.depth = 32, .blocks = 1},
	};

	for (size_t i = 0; i < sizeof(loads) / sizeof(*loads); i++) {
		struct load l = loads[i];
		struct outcome o;

		l.opt = (struct options){.link_mbit = 10,
					 .link_kib = 1500,
					 .burst_kib = 32,
					 .steady = 1,
					 .relay = relay};
		l.kind = kind;
		l.volumes = 8;
		l.seconds = 10;
		o = run(l);
		assert_in_range(o.longest_queue_ms, 0, 400);
		assert_in_range(o.kbit, least_kbit, 10000);
		assert_in_range(o.least_kbit, o.kbit / l.volumes / 3, o.kbit);
	}
}

static void eight_writers_keep_their_leases_at_10_mbit(void **state)
{
	share_a_slow_link(CO_WRITE, 0, 2400); /* three copies cross the link */
	share_a_slow_link(CO_WRITE, 1, 3300);
}

static void eight_readers_keep_their_leases_at_10_mbit(void **state)
{
	share_a_slow_link(CO_READ, 0, 7500);
}

/* The third copy of a relayed write arrives last. Sending it separately would waste the link. */
static void relayed_writes_of_four_volumes_fill_a_link(void **state)
{
	struct load l = {.opt = {.link_mbit = 400, .link_kib = 48, .turn_us = 50, .relay = 2},
			 .kind = CO_WRITE,
			 .volumes = 4,
			 .depth = 16,
			 .blocks = 32,
			 .seconds = 1};

	assert_in_range(run(l).kbit, 280000, 400000);
}

static void writes_continue_through_loss_and_reordering(void **state)
{
	struct load l = {.opt = {.link_mbit = 1000,
				 .link_kib = 1500,
				 .turn_us = 50,
				 .loss = 100,
				 .overtake = 200,
				 .dup = 100},
			 .kind = CO_WRITE,
			 .volumes = 1,
			 .depth = 16,
			 .blocks = 16,
			 .seconds = 10};

	assert_in_range(run(l).kbit, 50000, 1000000);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(eight_writers_keep_their_leases_at_10_mbit),
		cmocka_unit_test(eight_readers_keep_their_leases_at_10_mbit),
		cmocka_unit_test(relayed_writes_of_four_volumes_fill_a_link),
		cmocka_unit_test(writes_continue_through_loss_and_reordering),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
