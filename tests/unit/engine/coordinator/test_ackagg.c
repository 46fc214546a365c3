/* SPDX-License-Identifier: BSD-2-Clause */
/* Acknowledgements that are noted in shared memory and never come as messages. */
#include "world.h"

#include <stdlib.h>

static struct xbd_ackagg_op *table;

static int set_up(void **state)
{
	struct world *w;

	world_setup(state);
	w = *state;
	table = calloc(XBD_ACKAGG_SLOTS, sizeof(*table));
	assert_non_null(table);
	w->cfg.ackagg = table;
	world_new_co(w);
	co_open(w->co, w->now);
	world_step(w);
	world_run(w, 10 * MS); /* the first leases */
	for (uint32_t i = 0; i < NODES; i++)
		world_hold(w, i, XBD_T_WRITE);
	return 0;
}

static int tear_down(void **state)
{
	world_teardown(state);
	free(table);
	return 0;
}

/* The store's answer, seen by the program that folds and by nobody else. */
static int note(struct world *w, const struct held *h)
{
	struct xbd_ackagg_sender from = {.node = h->node};
	struct xbd_hdr a = world_reply_to(h, XBD_T_ACK, 0);

	a.flags = XBD_F_VOTER;
	return xbd_ackagg_record_packet(table, &from, &a, NULL, 0, 0);
}

static void a_lost_last_vote_costs_a_tick(void **state)
{
	struct world *w = *state;
	struct want *q = world_submit(w, CO_WRITE, 0, BLOCK, 1);
	struct held *h[3];

	for (uint32_t i = 0; i < 3; i++)
		h[i] = world_take(w, i, XBD_T_WRITE);
	assert_false(note(w, h[0]));
	assert_true(note(w, h[1])); /* goes up, and is lost on the way */
	assert_false(note(w, h[2]));
	world_step(w);
	assert_false(q->done);
	world_run(w, 3 * MS);
	assert_true(q->done && q->released);
	assert_int_equal(world_counters(w)->retransmits, 0);
	assert_int_equal(world_counters(w)->lagged, 0);
	for (uint32_t i = 0; i < 3; i++)
		world_drop(h[i]);
}

static void one_message_is_enough(void **state)
{
	struct world *w = *state;
	struct want *q = world_submit(w, CO_WRITE, 0, BLOCK, 1);
	struct held *h[3];

	for (uint32_t i = 0; i < 3; i++)
		h[i] = world_take(w, i, XBD_T_WRITE);
	assert_false(note(w, h[0]));
	assert_true(note(w, h[1]));
	world_ack(w, h[1], XBD_F_VOTER, 0);
	world_step(w);
	assert_true(q->done);
	assert_false(q->released); /* the third store may still need the data */
	assert_false(note(w, h[2]));
	world_run(w, 3 * MS);
	assert_true(q->released);
	assert_int_equal(world_counters(w)->retransmits, 0);
	assert_int_equal(world_counters(w)->lagged, 0);
	for (uint32_t i = 0; i < 3; i++)
		world_drop(h[i]);
}

/* As the local replica's does if no program is on the loopback interface. */
static void an_ack_that_bypasses_the_program_counts_in_the_table(void **state)
{
	struct world *w = *state;

	for (int is_first = 0; is_first < 2; is_first++) {
		struct want *q = world_submit(w, CO_WRITE, 0, BLOCK, 1);
		struct held *local = world_take(w, 0, XBD_T_WRITE);
		struct held *remote = world_take(w, 1, XBD_T_WRITE);

		if (is_first) {
			world_ack(w, local, XBD_F_VOTER, 0);
			world_step(w);
			assert_true(note(w, remote));
		} else {
			assert_false(note(w, remote));
		}
		world_ack(w, is_first ? remote : local, XBD_F_VOTER, 0);
		world_step(w);
		assert_true(q->done);
		world_drop(local);
		world_drop(remote);
		world_drop(world_take(w, 2, XBD_T_WRITE));
	}
}

/* Complete, and the third store's ACK is still to come. */
static struct want *write_to_two(struct world *w, struct held **third)
{
	struct want *q;

	world_run(w, 100 * MS); /* a renewal finds the volume lightly used */
	q = world_submit(w, CO_WRITE, 0, BLOCK, 1);
	for (uint32_t i = 0; i < 2; i++) {
		struct held *h = world_take(w, i, XBD_T_WRITE);

		world_ack(w, h, XBD_F_VOTER, 0);
		world_drop(h);
	}
	*third = world_take(w, 2, XBD_T_WRITE);
	world_step(w);
	assert_true(q->done && !q->released);
	return q;
}

static void the_next_request_retires_a_lone_write(void **state)
{
	struct world *w = *state;
	struct held *h;
	struct want *q = write_to_two(w, &h);

	assert_int_equal(co_deadline(w->co), w->now + 50 * MS);
	assert_false(note(w, h));
	world_drop(h);
	w->now += 20 * MS;
	world_submit(w, CO_READ, 0, BLOCK, 0);
	world_step(w);
	assert_true(q->released);
	assert_int_equal(world_counters(w)->retransmits, 0);
}

static void a_lone_write_still_reaches_the_store_that_lost_it(void **state)
{
	struct world *w = *state;
	struct held *h;
	struct want *q = write_to_two(w, &h);

	world_drop(h);
	world_let(w, 2, XBD_T_WRITE);
	w->now = co_deadline(w->co);
	world_step(w);
	assert_true(q->released);
	assert_int_equal(world_counters(w)->retransmits, 1);
	assert_int_equal(world_counters(w)->lagged, 0);
}

static void single_acks_are_samples_for_every_sixteenth_write(void **state)
{
	struct xbd_ackagg_sender from = {.node = 1};
	unsigned samples = 0;

	for (uint64_t seq = 1; seq <= 64; seq++) {
		struct xbd_hdr a = {.ver = XBD_VER(2, seq), .sender = 1, .count = 1};
		struct xbd_ackagg_op *op = &table[xbd_ackagg_index(0, a.ver)];

		*op = (struct xbd_ackagg_op){.ver = a.ver, .count = 1, .need = 2, .node[1] = 1};
		xbd_ackagg_open_slot(op);
		samples += xbd_ackagg_record_packet(table, &from, &a, NULL, 0, seq * 20 * MS);
	}
	assert_int_equal(samples, 4);
}

static void without_the_program_messages_count(void **state)
{
	struct world *w = *state;
	struct want *q = world_submit(w, CO_WRITE, 0, BLOCK, 1);

	for (uint32_t i = 0; i < 3; i++) {
		struct held *h = world_take(w, i, XBD_T_WRITE);

		world_ack(w, h, XBD_F_VOTER, 0);
		world_drop(h);
	}
	world_step(w);
	assert_true(q->done && q->released);
}

/* What is asked again is answered again, and that answer is not taken for a repetition. */
static void an_ack_of_a_lost_epoch_is_not_in_the_table(void **state)
{
	struct world *w = *state;
	struct held *h;

	world_submit(w, CO_WRITE, 0, BLOCK, 1);
	h = world_take(w, 0, XBD_T_WRITE);
	h->s.ver += 1ull << XBD_SEQ_BITS;
	assert_true(note(w, h));
	h->s.ver -= 1ull << XBD_SEQ_BITS;
	assert_false(note(w, h));
	assert_true(note(w, h)); /* twice: somebody asked again */
	world_drop(h);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_lost_last_vote_costs_a_tick, set_up, tear_down),
		cmocka_unit_test_setup_teardown(one_message_is_enough, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			an_ack_that_bypasses_the_program_counts_in_the_table, set_up, tear_down),
		cmocka_unit_test_setup_teardown(without_the_program_messages_count, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(an_ack_of_a_lost_epoch_is_not_in_the_table, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(the_next_request_retires_a_lone_write, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(a_lone_write_still_reaches_the_store_that_lost_it,
						set_up, tear_down),
		cmocka_unit_test_setup_teardown(single_acks_are_samples_for_every_sixteenth_write,
						set_up, tear_down),
	};

	return cmocka_run_group_tests_name("coordinator-ackagg", tests, NULL, NULL);
}
