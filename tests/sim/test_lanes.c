/* SPDX-License-Identifier: BSD-2-Clause */
/* The volumes of one worker, with the default settings, whose clients always have requests. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "engine/coordinator/state/state.h"
#include "lanes.h"

#define DEPTH_MAX  256u
#define BLOCKS	   512u
#define START_NS   (1000 * MS) /* all volumes are open by then */
#define FAULT_NS   (START_NS + 150 * MS)
#define MEASURE_NS FAULT_NS

struct load {
	enum co_kind kind;
	unsigned depth, blocks;
};

/* Volume 0 has the load `first` and the fault. */
struct trial {
	struct options opt; /* of the network, with loss only at first; the rest is filled in */
	unsigned volumes, ms;
	struct load first, others;
	void (*fault)(struct host *owner);
};

struct request {
	struct co_req r;
	struct volume *volume;
	uint64_t submitted_at;
};

/* From MEASURE_NS on. */
struct result {
	uint64_t bytes, requests, longest_ns;
	uint64_t relayed, retransmits, wakes;
};

struct volume {
	struct host *owner;
	struct request request[2 * DEPTH_MAX]; /* slow replicas keep completed ones */
	unsigned in_flight, next_block;
	uint64_t written;
	struct result result;
};

static struct trial trial;
static struct volume volumes[LANE_VOLUMES_MAX];
static uint64_t longest_queue_ns; /* at the host's link */

static void on_done(struct co_req *r)
{
	struct request *q = (struct request *)r;
	struct volume *v = q->volume;
	struct sim *s = v->owner->sim;

	if (r->res && (v != volumes || !trial.fault))
		sim_fail(s, "a request failed with %d", r->res);
	v->in_flight--;
	v->written += r->len;
	if (s->now >= MEASURE_NS && !r->res) {
		v->result.bytes += r->len;
		v->result.requests++;
		v->result.longest_ns = max_u64(v->result.longest_ns, s->now - q->submitted_at);
	}
	co_req_put(r);
}

static void on_release(struct co_req *r)
{
	((struct request *)r)->volume = NULL;
}

static void submit_requests(struct volume *v, struct load l)
{
	static uint8_t data[CO_CHUNK] __attribute__((aligned(XBD_BLOCK_SIZE)));
	static uint8_t read_data[LANE_VOLUMES_MAX][CO_CHUNK]
		__attribute__((aligned(XBD_BLOCK_SIZE)));

	for (unsigned i = 0; i < 2 * DEPTH_MAX && v->in_flight < l.depth; i++) {
		struct request *q = &v->request[i];

		if (q->volume)
			continue;
		*q = (struct request){
			.r = {.kind = l.kind,
			      .offset = (uint64_t)v->next_block * XBD_BLOCK_SIZE,
			      .len = l.blocks * XBD_BLOCK_SIZE,
			      .buf = l.kind == CO_READ ? read_data[v - volumes] : data,
			      .refs = 1,
			      .done = on_done,
			      .release = on_release},
			.volume = v,
			.submitted_at = v->owner->sim->now};
		v->next_block = (v->next_block + l.blocks) % BLOCKS;
		v->in_flight++;
		co_submit(v->owner->co, host_now(v->owner), &q->r);
		host_touch(v->owner);
	}
}

static uint64_t measure_backlog(void *ctx)
{
	const struct sim *s = ((struct host *)ctx)->sim;
	uint64_t free_at = s->links->uplink_free_at[HOST_CO0];

	return (free_at - min_u64(free_at, s->now)) * s->opt.link_mbit / 8000;
}

static void run_load(struct volume *v, struct load l, uint64_t until)
{
	struct sim *s = v->owner->sim;

	while (s->now < until) {
		const struct links *links = s->links;
		uint64_t free_at =
			max_u64(links->uplink_free_at[HOST_CO0], links->port_free_at[HOST_CO0]);

		if (v->owner->alive && !co_is_fenced(v->owner->co))
			submit_requests(v, l);
		if (s->now >= MEASURE_NS + trial.ms * MS / 4) /* the windows have settled */
			longest_queue_ns =
				max_u64(longest_queue_ns, free_at - min_u64(free_at, s->now));
		sim_next(s);
	}
}

static void open_volume(struct sim *s, struct volume *v, bool needs_data)
{
	s->blind = true;
	s->opt.link_mbit = 0;
	sim_create(s);
	v->owner = cohost_start(s);
	v->owner->co->effects.backlog = measure_backlog;
	while (needs_data && (v->in_flight || v->written < BLOCKS * XBD_BLOCK_SIZE)) {
		if (v->written < BLOCKS * XBD_BLOCK_SIZE)
			submit_requests(v, (struct load){CO_WRITE, 1, XBD_OP_BLOCKS});
		sim_next(s);
	}
	run_load(v, (struct load){0}, START_NS - 200 * MS);
	s->opt.link_mbit = trial.opt.link_mbit;
	co_path_changed(v->owner->co, host_now(v->owner), 0);
	co_path_changed(v->owner->co, host_now(v->owner), 1);
	co_path_changed(v->owner->co, host_now(v->owner), 2);
	host_touch(v->owner);
	run_load(v, (struct load){0}, START_NS);
}

static void run_volume(struct sim *s)
{
	struct volume *v = &volumes[s->volume];
	struct load l = s->volume ? trial.others : trial.first;
	struct co_counters before, after = {0};
	uint64_t wakes;

	*v = (struct volume){0};
	open_volume(s, v, l.kind == CO_READ);
	run_load(v, l, FAULT_NS - 20 * MS);
	s->opt.loss = 0;
	run_load(v, l, FAULT_NS);
	co_counters(v->owner->co, &before);
	wakes = s->total.wakes;
	if (!s->volume && trial.fault)
		trial.fault(v->owner);
	run_load(v, l, MEASURE_NS + trial.ms * MS);
	if (v->owner->alive)
		co_counters(v->owner->co, &after);
	v->result.relayed = after.relayed - before.relayed;
	v->result.retransmits = after.retransmits - before.retransmits;
	v->result.wakes = s->total.wakes - wakes;
	for (unsigned i = 0; i < 2 * DEPTH_MAX; i++) /* those that still wait count too */
		if (v->request[i].volume && v->in_flight && v->owner->alive)
			v->result.longest_ns =
				max_u64(v->result.longest_ns, s->now - v->request[i].submitted_at);
}

/* Of the volumes from `from` on. */
static struct result add_results(unsigned from)
{
	struct result sum = {0};

	for (unsigned i = from; i < trial.volumes; i++) {
		const struct result *r = &volumes[i].result;

		sum.bytes += r->bytes;
		sum.requests += r->requests;
		sum.relayed += r->relayed;
		sum.retransmits += r->retransmits;
		sum.wakes += r->wakes;
		sum.longest_ns = max_u64(sum.longest_ns, r->longest_ns);
	}
	return sum;
}

static uint64_t to_mbit(uint64_t bytes)
{
	return bytes / 125 / trial.ms;
}

static struct result run(struct trial t)
{
	static struct lanes_config cfg;
	struct options *o = &t.opt;
	struct sim *s = sim_new();
	struct result all;

	o->n = 3;
	o->shards = o->cells = 1;
	o->blocks = BLOCKS;
	o->store_us = 50;
	o->lease_ms = 600;
	o->co_ops = o->node_ops = 2 * DEPTH_MAX + 128;
	o->node_kib = 8192;
	o->thirds = 100;
	o->fold = 1000;
	trial = t;
	longest_queue_ns = 0;
	cfg = (struct lanes_config){.volumes = t.volumes, .run = run_volume};
	for (unsigned i = 0; i < t.volumes; i++)
		cfg.opt[i] = *o;
	if (!lanes_run(s, 1, &cfg))
		fail_msg("%s", s->why);
	sim_free(s);
	all = add_results(0);
	print_message("%u volumes: %u Mbit/s, the first %u; others: %u requests, longest %u us; %u "
		      "relayed, %u retransmits, %u wake-ups, queue %u ms\n",
		      t.volumes, (unsigned)to_mbit(all.bytes),
		      (unsigned)to_mbit(volumes[0].result.bytes), (unsigned)add_results(1).requests,
		      (unsigned)(add_results(1).longest_ns / US), (unsigned)all.relayed,
		      (unsigned)all.retransmits, (unsigned)all.wakes,
		      (unsigned)(longest_queue_ns / MS));
	return all;
}

static void expect_equal_shares(unsigned percent)
{
	uint64_t mean = add_results(0).bytes / trial.volumes;

	for (unsigned i = 0; i < trial.volumes; i++)
		assert_in_range(volumes[i].result.bytes, mean * percent / 100, UINT64_MAX);
}

static const struct options gigabit = {
	.link_mbit = 1000, .link_kib = 512, .turn_us = 20, .relay = 1, .steady = 1};
static const struct load large_writes = {CO_WRITE, 8, 32}, large_reads = {CO_READ, 8, 32};

static void sixteen_writers_fill_a_gigabit_as_one_does(void **state)
{
	for (unsigned kib = 48; kib <= 768; kib *= 16) {
		struct trial t = {gigabit, 1, 300, large_writes, large_writes};
		uint64_t one;

		t.opt.link_kib = kib;
		one = run(t).bytes;
		t.volumes = 16;
		assert_in_range(run(t).bytes, one * 95 / 100, UINT64_MAX);
		assert_in_range(to_mbit(add_results(0).bytes), 800, 1000);
		expect_equal_shares(90);
	}
}

static void sixteen_readers_fill_a_gigabit_as_one_does(void **state)
{
	struct trial t = {gigabit, 1, 300, large_reads, large_reads};
	uint64_t one;

	t.opt.link_kib = 128;
	one = run(t).bytes;
	t.volumes = 16;
	assert_in_range(run(t).bytes, one * 90 / 100, UINT64_MAX);
	expect_equal_shares(70);
}

/* Loss has reduced the windows, so they are paced. A volume that waits for that is woken. */
static void small_requests_at_depth_one_never_wait(void **state)
{
	for (unsigned i = 0; i < 2; i++) {
		const struct load l = {i ? CO_READ : CO_WRITE, 1, 1};
		struct trial t = {{.link_mbit = 10000, .link_kib = 512, .loss = 20}, 16, 50, l, l};

		assert_int_equal(run(t).wakes, 0);
		expect_equal_shares(50);
	}
}

/* The deep volume alone has a second of requests. */
static void a_deep_queue_delays_no_other_volume(void **state)
{
	static const struct load shallow[] = {{CO_WRITE, 1, 1},	 {CO_WRITE, 1, 32},
					      {CO_WRITE, 8, 32}, {CO_READ, 1, 1},
					      {CO_READ, 1, 32},	 {CO_READ, 8, 32}};

	for (size_t i = 0; i < sizeof(shallow) / sizeof(*shallow); i++) {
		struct trial t = {gigabit, 2, 300, {shallow[i].kind, DEPTH_MAX, 32}, shallow[i]};

		t.opt.link_kib = 128;
		run(t);
		assert_in_range(volumes[1].result.longest_ns, 1, 100 * MS);
		if (shallow[i].depth > 1)
			expect_equal_shares(70);
	}
}

static void hang_disks(struct host *owner)
{
	for (unsigned i = 0; i < 3; i++)
		owner->sim->host[i].disk_least_ns = 100000 * MS;
}

static void lose_majority(struct host *owner)
{
	owner->sim->opt.steady = 0;
	node_crash(&owner->sim->host[0]);
	node_crash(&owner->sim->host[1]);
}

static void lose_all_packets(struct host *owner)
{
	owner->sim->opt.steady = 0;
	owner->sim->blocked[owner->id] = UINT64_MAX;
}

static void fence(struct host *owner)
{
	co_abandon(owner->co);
	host_touch(owner);
}

static void free_coordinator(struct host *owner)
{
	cohost_kill(owner, "closed");
}

static void open_epoch(struct host *owner)
{
	co_open(owner->co, host_now(owner));
	host_touch(owner);
}

/* Also beyond the time after which the first volume marks its nodes down. */
static void a_volume_that_fails_with_a_full_window_delays_no_other(void **state)
{
	void (*const faults[])(struct host *) = {hang_disks, lose_majority,    lose_all_packets,
						 fence,	     free_coordinator, open_epoch};

	for (size_t i = 0; i < 2 * sizeof(faults) / sizeof(*faults); i++) {
		enum co_kind kind = i % 2 ? CO_READ : CO_WRITE;
		struct trial t = {gigabit, 2, 700, {kind, 64, 32}, {kind, 4, 32}, faults[i / 2]};

		t.opt.link_mbit = 400;
		t.opt.link_kib = 128;
		run(t);
		assert_in_range(volumes[1].result.longest_ns, 1, 100 * MS);
		assert_in_range(to_mbit(volumes[1].result.bytes), 150, 400);
	}
}

static void many_volumes_keep_the_queue_of_a_slow_link_short(void **state)
{
	static const struct load loads[] = {{CO_WRITE, 4, 32}, {CO_WRITE, 32, 1}, {CO_READ, 4, 32}};

	for (size_t i = 0; i < sizeof(loads) / sizeof(*loads); i++) {
		struct trial t = {gigabit, 16, 10000, loads[i], loads[i]};

		t.opt.link_mbit = 10;
		t.opt.link_kib = 1500;
		/* The first large writes take seconds, and three copies of them cross the link. */
		assert_in_range(run(t).bytes / 1250, i ? 7500 : 2400, 10000);
		assert_in_range(longest_queue_ns, 0, 400 * MS);
		expect_equal_shares(50);
	}
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(sixteen_writers_fill_a_gigabit_as_one_does),
		cmocka_unit_test(sixteen_readers_fill_a_gigabit_as_one_does),
		cmocka_unit_test(small_requests_at_depth_one_never_wait),
		cmocka_unit_test(a_deep_queue_delays_no_other_volume),
		cmocka_unit_test(a_volume_that_fails_with_a_full_window_delays_no_other),
		cmocka_unit_test(many_volumes_keep_the_queue_of_a_slow_link_short),
	};

	if (argc > 1)
		cmocka_set_test_filter(argv[1]);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
