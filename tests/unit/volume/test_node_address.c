/* SPDX-License-Identifier: BSD-2-Clause */
/* Nodes that change their addresses are followed, and never mistaken for one another. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "volume/node_address.h"

#define MS 1000000ull

enum { A = 1, B, C, ELSEWHERE, PEERS };

static struct node_addresses w;
static uint64_t now;
static bool in_vain;
static uint64_t start_at[PEERS]; /* of the daemon at each address */

static struct xbd_uuid store_of(uint8_t id)
{
	return (struct xbd_uuid){.b = {id}};
}

/* Questions that are due are answered: at each address the store and name of a node, 0 =
 * nobody. True = somebody has moved. */
static bool answer_questions(const uint8_t *at)
{
	uint32_t peer;
	uint64_t stamp;
	bool moved = false;

	for (unsigned i = 0;
	     i < 100 && node_address_next_question(&w, now, &peer, &stamp, &in_vain); i++) {
		struct xbd_info info = {.name = {'n', (char)('0' + at[peer])},
					.store = store_of(at[peer]),
					.boot = start_at[peer]};

		now += MS;
		moved |= at[peer] && node_address_answered(&w, peer, stamp, &info, now);
	}
	return moved;
}

static int start(void **state)
{
	const struct xbd_uuid one = store_of(1), two = store_of(2), unknown = {0};

	w = (struct node_addresses){0};
	now = 1000 * MS;
	memset(start_at, 0, sizeof(start_at));
	return node_address_add(&w, "n1", &one, A) != 0 ||
	       node_address_add(&w, "n2", &two, B) != 1 ||
	       node_address_add(&w, "n3", &unknown, C) != 2;
}

/* They are where they are said to be. */
static int start_known(void **state)
{
	return start(state) || answer_questions((uint8_t[PEERS]){[A] = 1, [B] = 2, [C] = 3});
}

static void report_address(uint32_t node, uint8_t id, uint32_t peer)
{
	const struct xbd_uuid s = store_of(id);

	(void)node_address_report(&w, node, &s, peer, now);
}

static void nobody_is_asked_without_a_reason(void **state)
{
	uint32_t peer;
	uint64_t stamp;

	assert_true(node_address_deadline(&w) == UINT64_MAX);
	assert_false(node_address_next_question(&w, now, &peer, &stamp, &in_vain));
	report_address(0, 1, A);
	assert_true(node_address_deadline(&w) == UINT64_MAX);
}

static void a_new_address_counts_once_the_store_answers_there(void **state)
{
	report_address(0, 1, ELSEWHERE);
	assert_false(answer_questions((uint8_t[PEERS]){[ELSEWHERE] = 0}));
	assert_int_equal(w.node[0].current, A);
	now += 1000 * MS;
	assert_false(answer_questions((uint8_t[PEERS]){[ELSEWHERE] = 7}));
	assert_int_equal(w.node[0].current, A);
	now += 1000 * MS;
	assert_true(answer_questions((uint8_t[PEERS]){[ELSEWHERE] = 1}));
	assert_int_equal(w.node[0].current, ELSEWHERE);
	assert_true(node_address_deadline(&w) == UINT64_MAX);
}

/* The news of one is enough: the other is looked for where the first was. */
static void two_nodes_change_places(void **state)
{
	const uint8_t at[] = {[A] = 2, [B] = 1, [C] = 3, [ELSEWHERE] = 0};

	report_address(0, 1, B);
	assert_true(answer_questions(at));
	assert_int_equal(w.node[0].current, B);
	assert_int_equal(w.node[1].current, A);
}

static void who_lost_its_address_is_sent_nothing(void **state)
{
	report_address(0, 1, B);
	assert_true(answer_questions((uint8_t[PEERS]){[A] = 0, [B] = 1}));
	assert_int_equal(w.node[1].current, NODE_ADDRESS_NONE);
	report_address(1, 2, ELSEWHERE);
	assert_true(answer_questions((uint8_t[PEERS]){[A] = 0, [ELSEWHERE] = 2}));
	assert_int_equal(w.node[1].current, ELSEWHERE);
}

static void an_answer_to_an_earlier_question_does_not_count(void **state)
{
	struct xbd_info info = {.store = store_of(1)};
	uint64_t first, second;
	uint32_t peer;

	report_address(0, 1, ELSEWHERE);
	assert_true(node_address_next_question(&w, now, &peer, &first, &in_vain));
	now += 50 * MS;
	assert_true(node_address_next_question(&w, now, &peer, &second, &in_vain));
	assert_false(node_address_answered(&w, ELSEWHERE, first, &info, now));
	assert_false(node_address_answered(&w, B, second, &info, now));
	assert_true(node_address_answered(&w, ELSEWHERE, second, &info, now));
}

static void only_who_has_the_name_is_filled(void **state)
{
	assert_false(node_address_may_fill(&w, 0, now));
	(void)answer_questions((uint8_t[PEERS]){[A] = 4});
	assert_false(node_address_may_fill(&w, 0, now));
	assert_string_equal(w.node[0].other, "n4");
	(void)answer_questions((uint8_t[PEERS]){[A] = 1});
	assert_true(node_address_may_fill(&w, 0, now));
	assert_string_equal(w.node[0].other, "");
	now += 5000 * MS;
	assert_false(node_address_may_fill(&w, 0, now));
	/* a new disk in the same node */
	w.node[0].store = store_of(9);
	(void)answer_questions((uint8_t[PEERS]){[A] = 1});
	assert_true(node_address_may_fill(&w, 0, now));
}

/* The disk may have been swapped a moment after it answered. */
static void an_answer_from_before_the_wish_to_fill_does_not_count(void **state)
{
	assert_false(node_address_may_fill(&w, 0, now));
	(void)answer_questions((uint8_t[PEERS]){[A] = 4});
	assert_false(node_address_may_fill(&w, 0, now));
}

static void long_names_that_begin_alike_are_not_mistaken(void **state)
{
	static const char *const name[] = {"storage-a.rack12.dc3.compute.example-1",
					   "storage-a.rack12.dc3.compute.example-2"};
	const struct xbd_uuid unknown = {0};
	struct xbd_info info = {.store = store_of(7)};
	uint64_t stamp;
	uint32_t peer;

	w = (struct node_addresses){0};
	assert_int_equal(node_address_add(&w, name[0], &unknown, A), 0);
	for (int i = 1; i >= 0; i--) {
		assert_false(node_address_may_fill(&w, 0, now));
		assert_true(node_address_next_question(&w, now, &peer, &stamp, &in_vain));
		info_set_name(&info, name[i]);
		assert_false(node_address_answered(&w, peer, stamp, &info, now));
		assert_int_equal(node_address_may_fill(&w, 0, now), i == 0);
		assert_string_equal(w.node[0].other,
				    i ? "storage-a.rack12.dc3.compute.exa..." : "");
		now += 5000 * MS;
	}
}

static void who_answers_in_place_of_another_is_found(void **state)
{
	const uint8_t at[] = {[A] = 2, [B] = 1, [C] = 3, [ELSEWHERE] = 0};

	(void)answer_questions(at);
	(void)answer_questions(at);
	assert_int_equal(w.node[0].current, B);
	assert_int_equal(w.node[1].current, A);
	assert_int_equal(w.node[2].current, C);
	/* node 2 has taken the address of node 3, and kept its own */
	node_address_verify(&w, 2, now);
	assert_false(answer_questions((uint8_t[PEERS]){[A] = 2, [B] = 1, [C] = 2}));
	assert_int_equal(w.node[1].current, A);
	assert_string_equal(w.node[2].other, "n2");
}

/* Each machine keeps its address and its node's name. */
static void swapped_disks_are_found(void **state)
{
	struct xbd_info info[PEERS] = {[A] = {.name = "n1", .store = store_of(2)},
				       [B] = {.name = "n2", .store = store_of(1)}};
	uint64_t stamp;
	uint32_t peer;

	node_address_verify(&w, 0, now);
	node_address_verify(&w, 1, now);
	while (node_address_next_question(&w, now, &peer, &stamp, &in_vain)) {
		(void)node_address_answered(&w, peer, stamp, &info[peer], now);
		now += MS;
	}
	assert_int_equal(w.node[0].current, B);
	assert_int_equal(w.node[1].current, A);
	/* a copy of the disk of node 1 in node 3 is not taken for either, and not overwritten */
	info[C] = (struct xbd_info){.name = "n3", .store = store_of(1)};
	node_address_verify(&w, 2, now);
	assert_true(node_address_next_question(&w, now, &peer, &stamp, &in_vain));
	assert_false(node_address_answered(&w, peer, stamp, &info[C], now));
	assert_int_equal(w.node[0].current, B);
	assert_string_equal(w.node[2].other, "n1");
	assert_false(node_address_may_fill(&w, 2, now));
}

static void answer_for(uint64_t ms, const uint8_t *at)
{
	for (uint64_t end = now + ms * MS; now < end; now += MS)
		(void)answer_questions(at);
}

static void a_clone_is_not_followed_while_the_original_answers(void **state)
{
	const uint8_t both[PEERS] = {[A] = 1, [ELSEWHERE] = 1}, clone[PEERS] = {[ELSEWHERE] = 1};

	start_at[ELSEWHERE] = XBD_BOOT(0, 7);
	report_address(0, 1, ELSEWHERE);
	answer_for(20000, both);
	assert_true(node_address_is_cloned(&w.node[0], now));
	answer_for(2000, clone);
	assert_int_equal(w.node[0].current, A);
	answer_for(6000, clone);
	assert_int_equal(w.node[0].current, ELSEWHERE);
	assert_false(node_address_is_cloned(&w.node[0], now));
}

static void a_store_restarted_at_a_new_address_is_followed(void **state)
{
	start_at[ELSEWHERE] = XBD_BOOT(1, 7);
	report_address(0, 1, ELSEWHERE);
	answer_for(400, (uint8_t[PEERS]){[ELSEWHERE] = 1});
	assert_int_equal(w.node[0].current, ELSEWHERE);
}

static void a_clone_that_answers_first_at_another_nodes_address_is_not_followed(void **state)
{
	start_at[C] = XBD_BOOT(1, 7);
	answer_for(100, (uint8_t[PEERS]){[B] = 2, [C] = 1});
	answer_for(2000, (uint8_t[PEERS]){[A] = 1, [B] = 2, [C] = 1});
	assert_int_equal(w.node[0].current, A);
	assert_true(node_address_is_cloned(&w.node[0], now));
}

static int find_store(void *ctx, const struct xbd_uuid *store, char name[XBD_NAME_MAX + 1])
{
	memcpy(name, "n9", 3);
	return *(int *)ctx;
}

/* The daemon of node 1 keeps its name, but runs on a store that the volume does not know. */
static void the_store_of_another_node_of_the_cluster_is_not_filled(void **state)
{
	const uint8_t at[PEERS] = {[A] = 1};
	int found = -EAGAIN;

	w.node[0].store = store_of(8);
	w.find_store = find_store;
	w.ctx = &found;
	answer_for(100, at);
	assert_false(node_address_may_fill(&w, 0, now));
	found = 1;
	answer_for(500, at);
	assert_false(node_address_may_fill(&w, 0, now));
	assert_string_equal(w.node[0].other, "n9");
	found = 0;
	answer_for(100, at);
	assert_true(node_address_may_fill(&w, 0, now));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(nobody_is_asked_without_a_reason, start_known),
		cmocka_unit_test_setup(a_new_address_counts_once_the_store_answers_there,
				       start_known),
		cmocka_unit_test_setup(two_nodes_change_places, start_known),
		cmocka_unit_test_setup(who_lost_its_address_is_sent_nothing, start_known),
		cmocka_unit_test_setup(an_answer_to_an_earlier_question_does_not_count,
				       start_known),
		cmocka_unit_test_setup(only_who_has_the_name_is_filled, start),
		cmocka_unit_test_setup(long_names_that_begin_alike_are_not_mistaken, start),
		cmocka_unit_test_setup(who_answers_in_place_of_another_is_found, start),
		cmocka_unit_test_setup(swapped_disks_are_found, start_known),
		cmocka_unit_test_setup(a_clone_is_not_followed_while_the_original_answers,
				       start_known),
		cmocka_unit_test_setup(a_store_restarted_at_a_new_address_is_followed, start_known),
		cmocka_unit_test_setup(
			a_clone_that_answers_first_at_another_nodes_address_is_not_followed, start),
		cmocka_unit_test_setup(the_store_of_another_node_of_the_cluster_is_not_filled,
				       start),
		cmocka_unit_test_setup(an_answer_from_before_the_wish_to_fill_does_not_count,
				       start_known),
	};

	return cmocka_run_group_tests_name("export-node-address", tests, NULL, NULL);
}
