/* SPDX-License-Identifier: BSD-2-Clause */
/* The planner and its guards under random commands and failures. `--bench` measures one pass. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include <cmocka.h>

#include "cluster_model.h"

#define WAIT_ROUNDS (MODEL_WAIT_S / MODEL_ROUND_S)
#define ROUNDS_MAX  200u

static void set_host(struct model *m, uint32_t host, enum place_sign sign)
{
	for (uint32_t i = host * MODEL_DISKS; i < (host + 1) * MODEL_DISKS; i++)
		m->seen[i].sign = sign;
}

/* Its blocks must be copied, whatever the plan. */
static uint64_t lose_store(struct model *m, uint32_t store, enum place_sign sign)
{
	bool counted = m->store[store].closed || m->seen[store].sign != PLACE_WORKS;

	if (sign == PLACE_WORKS)
		m->store[store].closed = true;
	else if (m->seen[store].sign == PLACE_WORKS)
		m->seen[store].sign = sign;
	return counted ? 0 : model_data_on(m, store);
}

static void converge(struct model *m)
{
	unsigned quiet = 0;

	for (unsigned round = 0; quiet <= WAIT_ROUNDS + 1; round++) {
		assert_true(round < ROUNDS_MAX);
		quiet = model_round(m, 60) ? 0 : quiet + 1;
	}
}

/* Shards that have lost their majority wait for an operator. Returns how many they are. */
static uint32_t check_healed(const struct model *m)
{
	uint32_t lost = 0;

	assert_int_equal(m->homeless, 0);
	for (const struct place_shard *s = m->shard; s < m->shard + m->nshards; s++) {
		lost += s->frozen;
		if (s->frozen)
			continue;
		assert_int_equal(s->copies, s->wanted);
		assert_int_equal(s->leaving | s->adding | s->lacking, 0);
		for (uint32_t k = 0; k < s->copies; k++)
			assert_true(m->seen[s->store[k]].sign == PLACE_WORKS &&
				    !m->store[s->store[k]].closed);
	}
	return lost;
}

/* Returns the blocks that must be copied because of it. */
static uint64_t change_shard(struct model *m, struct place_shard *s, uint32_t kind)
{
	uint32_t before = s->wanted;

	if (s->leaving || s->adding || s->lacking || s->frozen || s->copies != s->wanted)
		return 0;
	if (kind == 0) { /* `xbd volume set` */
		s->wanted = 3 + model_random(m, 3);
		return s->wanted > before ? (uint64_t)(s->wanted - before) * s->data : 0;
	}
	if (m->seen[s->store[0]].sign != PLACE_WORKS)
		return 0;
	m->store[s->store[0]].filled -= s->has[0]; /* a replica is wiped, or its data trimmed */
	s->has[0] = 0;
	s->lacking = kind == 1;
	for (uint32_t k = 1; k < s->copies && kind == 2; k++) {
		m->store[s->store[k]].filled -= s->has[k];
		s->has[k] = s->data = 0;
	}
	return s->data;
}

/* 200 rounds with a failure or command in most. Hosts reboot, within the wait, all the time. */
static void run_random_events(uint32_t nstores, uint64_t seed)
{
	struct model *m = model_new(nstores, seed);
	uint32_t rebooting = UINT32_MAX, hosts = nstores / MODEL_DISKS;
	uint64_t least = 0;

	for (unsigned round = 0; round < 200; round++) {
		uint32_t store = model_random(m, nstores),
			 what = model_random(m, 10000 / nstores * 2);
		bool spared = store / MODEL_DISKS == rebooting;

		if (what < 3 && !spared)
			least += lose_store(m, store,
					    what == 0	? PLACE_FAILED
					    : what == 1 ? PLACE_HUNG
							: PLACE_WORKS);
		for (uint32_t k = 0; what == 3 && round % 4 == 0 && !spared && k < MODEL_DISKS; k++)
			least += lose_store(m, store / MODEL_DISKS * MODEL_DISKS + k, PLACE_SILENT);
		for (uint32_t k = 0; k < nstores / 100; k++)
			least += change_shard(m, &m->shard[model_random(m, m->nshards)],
					      model_random(m, 3));
		if (round % 5 == 0 && rebooting != UINT32_MAX)
			set_host(m, rebooting, PLACE_WORKS);
		if (round % 5 == 0)
			rebooting = round < 195 ? model_random(m, hosts) : UINT32_MAX;
		for (uint32_t k = 0; round % 5 == 0 && rebooting != UINT32_MAX && k < MODEL_DISKS;
		     k++)
			if (m->seen[rebooting * MODEL_DISKS + k].sign != PLACE_WORKS)
				rebooting = UINT32_MAX;
		if (round % 5 == 0 && rebooting != UINT32_MAX)
			set_host(m, rebooting, PLACE_SILENT);
		model_round(m, 60);
	}
	converge(m);
	assert_true(check_healed(m) < m->nshards / 100);
	print_message("%u stores, %u volumes: copied %.3f times the least\n", nstores, m->nvolumes,
		      (double)m->copied / (double)least);
	assert_true(m->copied * 10 <= least * 12);
	model_free(m);
}

static void a_cluster_of_1000_stores_converges_with_few_moves(void **state)
{
	run_random_events(1000, 1);
}

static void clusters_of_100_stores_converge_with_few_moves(void **state)
{
	for (uint64_t seed = 1; seed <= 10; seed++)
		run_random_events(100, seed);
}

static int setup(void **state)
{
	*state = model_new(200, 7);
	converge(*state);
	return 0;
}

static int teardown(void **state)
{
	model_free(*state);
	return 0;
}

static void expect_no_steps(struct model *m, unsigned rounds)
{
	while (rounds--)
		assert_int_equal(model_round(m, 100), 0);
}

static void a_host_is_replaced_after_the_wait_and_not_before(void **state)
{
	struct model *m = *state;

	set_host(m, 3, PLACE_SILENT);
	expect_no_steps(m, WAIT_ROUNDS);
	assert_true(model_round(m, 100) > 0);
}

static void a_host_in_maintenance_is_not_replaced(void **state)
{
	struct model *m = *state;

	set_host(m, 3, PLACE_SILENT);
	for (uint32_t k = 0; k < MODEL_DISKS; k++)
		m->seen[3 * MODEL_DISKS + k].maintenance = true;
	expect_no_steps(m, 5 * WAIT_ROUNDS);
}

static void nothing_moves_while_over_a_quarter_is_down_nor_as_it_returns(void **state)
{
	struct model *m = *state;

	for (uint32_t host = 0; host < 11; host++)
		set_host(m, host, PLACE_SILENT);
	expect_no_steps(m, 5 * WAIT_ROUNDS);
	for (uint32_t host = 0; host < 10; host++)
		set_host(m, host, PLACE_WORKS);
	expect_no_steps(m, WAIT_ROUNDS);
}

static void nothing_moves_while_a_rack_is_down(void **state)
{
	struct model *m = *state;

	for (uint32_t host = 2; host < m->nstores / MODEL_DISKS; host += MODEL_RACKS)
		set_host(m, host, PLACE_SILENT);
	expect_no_steps(m, 5 * WAIT_ROUNDS);
}

static void the_least_redundant_shard_comes_first(void **state)
{
	struct place_store store[7];
	struct xbd_uuid volume = {{1}};
	struct place_shard shard[] = {{&volume, 0, 0, 10, 5, {0, 2, 3, 4, 5}},
				      {&volume, 0, 1, 10, 3, {0, 2, 3}}};
	struct place_task t = {store, shard, 7, 2, PLACE_UNASKED, 80};
	struct place_move steps[PLACE_MOVES_MAX(2)];

	for (uint32_t i = 0; i < 7; i++)
		store[i] = (struct place_store){
			.weight = 100, .host = i, .state = i ? PLACE_UP : PLACE_OUT};
	assert_int_equal(place_plan_moves(&t, steps), 2);
	assert_int_equal(steps[0].shard, 1);
}

static void replicas_without_room_stay_where_they_are(void **state)
{
	struct model *m = *state;

	for (uint32_t i = 0; i < m->nstores; i++)
		m->store[i].weight = m->store[i].filled * 100 / 89;
	set_host(m, 3, PLACE_FAILED);
	converge(m);
	assert_true(m->homeless > 0);
	for (uint32_t i = 0; i < m->nstores; i++)
		assert_true(m->store[i].filled * 100 <= m->store[i].weight * PLACE_LIMIT_UNASKED);
}

static void a_full_store_is_relieved_to_the_threshold_only(void **state)
{
	struct model *m = *state;

	m->store[9].weight = m->store[9].filled * 100 / 93;
	converge(m);
	assert_in_range(m->store[9].filled * 100 / m->store[9].weight, 75, 80);
}

#define SMALL_STORES 8u
#define SMALL_SHARDS 12u

static void make_small_cluster(struct model *m, struct place_task *t, struct place_shard *shards)
{
	static const struct xbd_uuid volume = {{1}};
	uint32_t sizes = 1 + model_random(m, 2) * 8, per_host = 1 + model_random(m, 2);
	uint32_t racks = 1 + model_random(m, 4), unit = 1 + model_random(m, 16);

	t->nstores = 4 + model_random(m, SMALL_STORES - 3);
	t->nshards = 1 + model_random(m, SMALL_SHARDS);
	for (uint32_t i = 0; i < t->nstores; i++)
		t->stores[i] =
			(struct place_store){.weight = 10ull * unit * (1 + model_random(m, sizes)),
					     .host = i / per_host,
					     .rack = i / per_host % racks};
	for (uint32_t i = 0; i < t->nshards; i++) {
		struct place_shard *s = &shards[i];
		uint32_t first = model_random(m, t->nstores);

		*s = (struct place_shard){&volume, i, 0, unit * (1 + model_random(m, sizes))};
		s->copies = 1 + model_random(m, 3);
		s->data = model_random(m, s->blocks + 1);
		for (uint32_t k = 0; k < s->copies; k++)
			s->store[k] = (first + k) % t->nstores;
	}
}

static int replan(struct place_task *t, struct place_move *steps)
{
	for (uint32_t i = 0; i < t->nstores; i++)
		t->stores[i].used = t->stores[i].filled = 0;
	for (const struct place_shard *s = t->shards; s < t->shards + t->nshards; s++)
		for (uint32_t k = 0; k < s->copies; k++) {
			t->stores[s->store[k]].used += s->blocks;
			t->stores[s->store[k]].filled += s->data;
		}
	return place_plan_moves(t, steps);
}

static void replanning_after_any_one_step_ends(void **state)
{
	struct place_move steps[PLACE_MOVES_MAX(SMALL_SHARDS)];
	struct place_store stores[SMALL_STORES];
	struct place_shard shards[SMALL_SHARDS];
	struct place_task t = {stores, shards, .goals = PLACE_APART | PLACE_RELIEVE | PLACE_LEVEL,
			       80};

	for (unsigned run = 0; run < 20000; run++) {
		make_small_cluster(*state, &t, shards);
		for (int n, taken = 0; (n = replan(&t, steps)); taken++) {
			const struct place_move *step = &steps[model_random(*state, (uint32_t)n)];

			assert_in_range(taken, 0, 6 * t.nshards);
			shards[step->shard].store[step->copy] = step->to;
		}
	}
}

static uint64_t count_stalls(const void *by_store, uint32_t volume_no, uint32_t store)
{
	return ((const uint64_t *)by_store)[store];
}

static void a_stalled_move_gives_way_only_to_a_better_target(void **state)
{
	uint64_t stalls[5] = {[3] = 1, [4] = 1};
	struct place_store store[5];
	struct place_shard shard = {
		&(struct xbd_uuid){{1}}, 0, 0, 10, 3, {0, 1, 2}, .leaving = 1, 3};
	struct place_task t = {store, &shard, 5, 1, PLACE_UNASKED, 80, .count_stalls = count_stalls,
			       stalls};
	struct place_move steps[PLACE_MOVES_MAX(1)];

	for (uint32_t i = 0; i < 5; i++)
		store[i] = (struct place_store){.weight = 100, .host = i, .closed = !i};
	assert_int_equal(replan(&t, steps), 1);
	assert_int_equal(steps[0].why, PLACE_REASON_BEGUN);
	stalls[3]++;
	assert_int_equal(replan(&t, steps), 1);
	assert_int_equal(steps[0].why, PLACE_REASON_CANCEL);
	shard.leaving = 0;
	for (uint32_t best = 4; best >= 3; stalls[best--] += 2) {
		assert_int_equal(replan(&t, steps), 1);
		assert_int_equal(steps[0].to, best);
	}
}

/* A tenth of the hosts is lost, a tenth of the disks has grown, and all goals are on. */
static int bench(uint32_t nstores)
{
	struct model *m = model_new(nstores, 1);
	struct rusage usage;
	uint32_t steps;

	m->goals |= PLACE_LEVEL;
	for (uint32_t host = 0; host < nstores / MODEL_DISKS; host += 11)
		set_host(m, host, PLACE_FAILED);
	for (uint32_t i = 7; i < nstores; i += 10)
		m->store[i].weight *= 2;
	steps = model_round(m, 0);
	getrusage(RUSAGE_SELF, &usage);
	printf("%u stores, %u volumes, %u shards: %u steps in %.1f ms, %ld MiB\n", nstores,
	       m->nvolumes, m->nshards, steps, m->plan_s * 1000, usage.ru_maxrss / 1024);
	model_free(m);
	return 0;
}

/* Two disks of each host are of class 1; volumes want it, the other one, or any. */
static void replicas_reach_their_class_and_stay_in_it(void **state)
{
	struct model *m = model_new(100, 7);

	m->goals |= PLACE_APART | PLACE_LEVEL;
	for (uint32_t i = 0; i < m->nstores; i++)
		m->store[i].class = i % MODEL_DISKS < 2 ? 1 : 2;
	for (struct place_shard *s = m->shard; s < m->shard + m->nshards; s++)
		s->class = s->volume_no % 4 % 3;
	converge(m);
	set_host(m, 3, PLACE_SILENT);
	converge(m);
	assert_int_equal(check_healed(m), 0);
	for (const struct place_shard *s = m->shard; s < m->shard + m->nshards; s++)
		for (uint32_t k = 0; k < s->copies; k++)
			assert_true(!s->class || m->store[s->store[k]].class == s->class);
	model_free(m);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_cluster_of_1000_stores_converges_with_few_moves),
		cmocka_unit_test(clusters_of_100_stores_converge_with_few_moves),
		cmocka_unit_test(the_least_redundant_shard_comes_first),
		cmocka_unit_test(a_stalled_move_gives_way_only_to_a_better_target),
		cmocka_unit_test(replicas_reach_their_class_and_stay_in_it),
		TEST(replanning_after_any_one_step_ends),
		TEST(a_host_is_replaced_after_the_wait_and_not_before),
		TEST(a_host_in_maintenance_is_not_replaced),
		TEST(nothing_moves_while_over_a_quarter_is_down_nor_as_it_returns),
		TEST(nothing_moves_while_a_rack_is_down),
		TEST(replicas_without_room_stay_where_they_are),
		TEST(a_full_store_is_relieved_to_the_threshold_only),
	};

	if (argc == 2 && !strcmp(argv[1], "--bench"))
		return bench(100) || bench(1000) || bench(10000);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
