/* SPDX-License-Identifier: BSD-2-Clause */
/* The reader and stores that are slow, dead, damaged, restarted or gone. */
#include <string.h>

#include "model.h"

#define MANY 300u /* more requests than the reader works on at a time */

static uint8_t buf[MANY][CO_CHUNK];
static struct co_req reqs[MANY];

static struct model *open_full(void **state)
{
	struct model *m = *state;

	model_write(m, 0, BLOCKS, false);
	model_open(m, model_snapshot(m));
	return m;
}

static void submit_many(struct model *m)
{
	for (uint32_t i = 0; i < MANY; i++) {
		reqs[i] = (struct co_req){
			.kind = CO_READ, .offset = i * CO_CHUNK, .len = CO_CHUNK, .buf = buf[i]};
		model_submit(m, &reqs[i]);
	}
}

static void check_many(struct model *m)
{
	model_run(m, 600 * NS_S);
	assert_int_equal(m->pending, 0);
	for (uint32_t i = 0; i < MANY; i++)
		model_check(m, &reqs[i]);
}

static void many_reads_use_all_replicas(void **state)
{
	struct model *m = open_full(state);

	submit_many(m);
	check_many(m);
	for (unsigned i = 0; i < 3; i++)
		assert_true(m->node[i].peeks > MANY / 6);
	assert_int_equal(view_status(m->view, m->now).counters.read_retries, 0);
}

/* Their seeds may be equal by chance, and so may the blocks that they read. */
static void readers_with_one_counter_await_only_their_own_replies(void **state)
{
	struct model *m = *state;
	struct view *first;
	uint64_t serial = 7;

	m->cfg.serial = &serial;
	open_full(state);
	assert_false(view_is_asking(m->view, 0));
	assert_int_equal(model_read(m, 0, 1), 0);
	assert_true(serial > 7);
	model_run(m, NS_S);
	m->npackets = 0;
	for (unsigned i = 0; i < 2; i++) {
		first = m->view;
		if (i) {
			m->view = NULL;
			model_open(m, m->reads);
		}
		reqs[i] = (struct co_req){.kind = CO_READ, .len = XBD_BLOCK_SIZE, .buf = buf[i]};
		model_submit(m, &reqs[i]);
		view_tick(m->view, m->now);
	}
	assert_true(view_awaits(first, &m->packet[m->order[0]].h));
	assert_false(view_awaits(m->view, &m->packet[m->order[0]].h));
	assert_true(view_is_asking(m->view, 0));
	model_run(m, NS_S);
	view_free(m->view);
	m->view = first;
	model_run(m, 10 * NS_S);
	model_check(m, &reqs[0]);
	model_check(m, &reqs[1]);
}

static void reads_survive_loss_and_wrong_checksums(void **state)
{
	struct model *m = open_full(state);

	m->loss_percent = 10;
	m->frag_len = XBD_FRAG_MIN;
	m->node[0].corrupts = true;
	submit_many(m);
	check_many(m);
}

static void one_slow_and_one_dead_node_delay_few_reads_and_only_briefly(void **state)
{
	struct model *m = open_full(state);
	unsigned late = 0;

	for (uint32_t i = 0; i < 10000; i++) {
		uint64_t begin = m->now;

		m->node[0].dead = i >= 100;
		m->node[1].delay_ns = i >= 100 ? 400 * NS_MS : 100 * NS_US;
		assert_int_equal(model_read(m, i, 1), 0);
		assert_in_range(m->now - begin, 0, 30 * NS_MS);
		late += m->now - begin > NS_MS;
	}
	assert_in_range(late, 1, 10);
	assert_int_equal(view_status(m->view, m->now).silent_nodes, 1);
}

static void any_node_that_returns_after_a_long_outage_is_found(void **state)
{
	struct model *m = open_full(state);

	for (unsigned back = 0; back < 3; back++) {
		for (unsigned i = 0; i < 3; i++)
			m->node[i].dead = true;
		reqs[0] = (struct co_req){.kind = CO_READ, .len = CO_CHUNK, .buf = buf[0]};
		model_submit(m, &reqs[0]);
		model_run(m, 60 * NS_S);
		assert_int_equal(m->pending, 1);
		m->node[back].dead = false;
		model_run(m, 6 * NS_S); /* two rounds of the longest timeout */
		assert_int_equal(m->pending, 0);
		model_check(m, &reqs[0]);
	}
}

static void a_long_path_causes_few_retries(void **state)
{
	struct model *m = open_full(state);
	uint64_t retries;

	for (unsigned i = 0; i < 3; i++)
		m->node[i].delay_ns = 150 * NS_MS;
	submit_many(m);
	check_many(m);
	assert_in_range(m->node[0].peeks + m->node[1].peeks + m->node[2].peeks, MANY, 2 * MANY);
	retries = view_status(m->view, m->now).counters.read_retries;
	submit_many(m);
	check_many(m);
	assert_int_equal(view_status(m->view, m->now).counters.read_retries, retries);
}

static void damaged_blocks_come_from_other_replicas(void **state)
{
	struct model *m = open_full(state);

	for (uint32_t i = 0; i < 3; i++)
		m->node[i].bad_block = 10 + i;
	assert_int_equal(model_read(m, 0, XBD_OP_BLOCKS), 0);
	m->node[1].bad_block = m->node[2].bad_block = 10;
	assert_int_equal(model_read(m, 0, XBD_OP_BLOCKS), -EIO);
	assert_int_equal(model_read(m, 11, 5), 0);
	m->node[0].status = m->node[1].status = XBD_S_IO;
	assert_int_equal(model_read(m, 11, 5), 0);
}

static void a_block_without_a_good_copy_fails_promptly_and_alone(void **state)
{
	struct model *m = open_full(state);

	for (uint32_t i = 0; i < 3; i++)
		m->node[i].bad_block = 1;
	reqs[0] = (struct co_req){
		.kind = CO_READ, .offset = XBD_BLOCK_SIZE, .len = CO_CHUNK / 2, .buf = buf[0]};
	memset(buf[0], 0, CO_CHUNK);
	model_submit(m, &reqs[0]);
	model_run(m, 3 * NS_MS);
	assert_int_equal(reqs[0].res, -EIO);
	assert_int_equal(request_lost_blocks(&reqs[0]), 1);
	model_check(m, &(struct co_req){.offset = 2ull * XBD_BLOCK_SIZE,
					.len = CO_CHUNK / 2 - XBD_BLOCK_SIZE,
					.buf = buf[0] + XBD_BLOCK_SIZE});

	m->node[2].dead = true; /* its copy may be good by now */
	model_submit(m, &reqs[0]);
	model_run(m, 20 * NS_S);
	assert_int_equal(m->pending, 1);
	m->node[2].dead = false;
	m->node[2].bad_block = 0;
	model_run(m, NS_S);
	model_check(m, &reqs[0]);
}

static void a_damaged_table_never_exposes_the_base(void **state)
{
	struct model *m = *state;

	model_write(m, 0, 32, false);
	model_clone(m, model_snapshot(m));
	model_write(m, 0, 4, false);
	model_open(m, model_snapshot(m));
	for (uint32_t i = 0; i < 3; i++) /* each knows one own and one inherited block */
		m->node[2 + i].unlisted = 0xff & ~(0x11u << i);
	assert_int_equal(model_read(m, 0, 3), 0);
	assert_int_equal(model_read(m, 4, 3), 0);
	assert_int_equal(model_read(m, 3, 1), -EIO);
	assert_int_equal(model_read(m, 7, 1), -EIO);
	m->node[3].unlisted = 0;
	assert_int_equal(model_read(m, 0, 32), 0);
}

static void reads_wait_while_all_disks_are_out_of_service(void **state)
{
	struct model *m = open_full(state);

	assert_int_equal(model_read(m, 0, 1), 0);
	for (unsigned i = 0; i < 3; i++)
		m->node[i].status = XBD_S_IO;
	submit_many(m);
	model_run(m, 20 * NS_S);
	assert_int_equal(m->pending, MANY);
	assert_int_equal(view_status(m->view, m->now).silent_nodes, 7);
	assert_in_range(view_status(m->view, m->now).counters.sends, 0, 20 * MANY);
	m->node[1].status = XBD_S_OK;
	check_many(m);
}

static void a_damaged_block_is_read_from_a_replica_that_has_moved(void **state)
{
	struct model *m = open_full(state);
	uint64_t begin = m->now;

	m->node[0].status = m->node[1].status = XBD_S_NOSHARD;
	m->node[2].bad_block = 10;
	assert_int_equal(model_read(m, 10, 1), -EIO);
	assert_in_range(m->now - begin, NS_S, 4 * NS_S);
	begin = m->now;
	assert_int_equal(model_read(m, 10, 1), -EIO); /* the metadata has had its time */
	assert_in_range(m->now - begin, 0, NS_S / 4);
	m->now += 2 * NS_S;
	submit_many(m);
	model_run(m, NS_S / 2);
	for (unsigned i = 0; i < SHARDS; i++)
		m->shards[PARENT][i].node[0] = NODES - 1;
	view_move(m->view, &m->cfg.volume[PARENT]);
	check_many(m);
}

static void tickets_are_renewed_after_restarts(void **state)
{
	struct model *m = open_full(state);

	for (unsigned round = 0; round < 20; round++) {
		uint64_t begin = m->now;

		for (unsigned i = 0; i < 3; i++)
			m->node[i].start++;
		assert_int_equal(model_read(m, 0, 1), 0);
		assert_in_range(m->now - begin, 0, 2 * NS_MS);
	}
}

static void reads_follow_a_move(void **state)
{
	struct model *m = open_full(state);

	for (unsigned i = 0; i < 3; i++)
		m->node[i].status = XBD_S_NOSHARD;
	submit_many(m);
	model_run(m, NS_S / 2);
	assert_int_equal(m->pending, MANY);
	assert_int_equal(m->look_ups, 1);
	for (unsigned i = 0; i < SHARDS; i++)
		m->shards[PARENT][i].node[0] = NODES - 1;
	view_move(m->view, &m->cfg.volume[PARENT]);
	check_many(m);
}

static void a_snapshot_that_is_whole_nowhere_fails_until_it_is_whole_again(void **state)
{
	struct model *m = open_full(state);
	uint64_t begin = m->now;

	for (unsigned i = 0; i < 3; i++)
		m->node[i].status = XBD_S_NOTWHOLE;
	assert_int_equal(model_read(m, 0, 1), -ENODATA);
	assert_int_equal(model_read(m, 1, 1), -ENODATA);
	assert_in_range(m->now - begin, NS_S, 4 * NS_S);
	assert_int_equal(view_status(m->view, m->now).error, -ENODATA);
	m->node[2].status = XBD_S_OK;
	assert_int_equal(model_read(m, 0, 1), 0);
	assert_int_equal(view_status(m->view, m->now).error, 0);
}

static void reads_wait_for_the_only_whole_store_unless_they_are_failed(void **state)
{
	struct model *m = open_full(state);

	m->node[0].status = m->node[1].status = XBD_S_NOTWHOLE;
	m->node[2].dead = true;
	submit_many(m);
	model_run(m, 20 * NS_S);
	assert_int_equal(m->pending, MANY);
	assert_true(m->look_ups > 1);
	m->node[1].status = XBD_S_OK;
	check_many(m);
	m->node[1].dead = true;
	submit_many(m);
	model_run(m, NS_S);
	view_fail(m->view, -ENOENT);
	model_run(m, NS_MS);
	assert_int_equal(m->pending, 0);
	for (uint32_t i = 0; i < MANY; i++)
		assert_int_equal(reqs[i].res, -ENOENT);
}

static void reads_time_out_if_configured(void **state)
{
	struct model *m = *state;
	uint64_t begin = m->now;

	m->cfg.timeout_ms = 5000;
	open_full(state);
	m->node[0].status = XBD_S_NOTWHOLE;
	m->node[1].status = XBD_S_IO;
	m->node[2].dead = true;
	submit_many(m);
	model_run(m, 60 * NS_S);
	assert_in_range(m->now - begin, 5 * NS_S, 10 * NS_S);
	for (uint32_t i = 0; i < MANY; i++)
		assert_int_equal(reqs[i].res, -ETIMEDOUT);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(many_reads_use_all_replicas),
		TEST(readers_with_one_counter_await_only_their_own_replies),
		TEST(reads_survive_loss_and_wrong_checksums),
		TEST(one_slow_and_one_dead_node_delay_few_reads_and_only_briefly),
		TEST(any_node_that_returns_after_a_long_outage_is_found),
		TEST(a_long_path_causes_few_retries),
		TEST(damaged_blocks_come_from_other_replicas),
		TEST(a_block_without_a_good_copy_fails_promptly_and_alone),
		TEST(a_damaged_table_never_exposes_the_base),
		TEST(reads_wait_while_all_disks_are_out_of_service),
		TEST(a_damaged_block_is_read_from_a_replica_that_has_moved),
		TEST(tickets_are_renewed_after_restarts),
		TEST(reads_follow_a_move),
		TEST(a_snapshot_that_is_whole_nowhere_fails_until_it_is_whole_again),
		TEST(reads_wait_for_the_only_whole_store_unless_they_are_failed),
		TEST(reads_time_out_if_configured),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
