/* SPDX-License-Identifier: BSD-2-Clause */
/* The steps for a network card, taken by one that only exists here. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "ops/host/record.h"
#include "ops/host/steer.h"

#define QUEUES 16u
#define TABLE  128u

static struct steering card, at_start;
static struct steer_before before;
static struct steer_want want;
static struct steer_step step[STEER_STEPS_MAX];

static void spread(uint32_t queues)
{
	card.table_len = TABLE;
	for (uint32_t i = 0; i < TABLE; i++)
		card.table[i] = i % queues;
}

/* What the driver and the card do at a step. */
static void take(const struct steer_step *s)
{
	switch (s->kind) {
	case STEER_TURN_ON:
	case STEER_TURN_OFF:
		card.rules_on = s->kind == STEER_TURN_ON;
		break;
	case STEER_ADD:
		assert_true(card.rules_on);
		card.rule[card.rules] = s->rule;
		card.rule[card.rules].location = 1000 - card.rules;
		card.rules++;
		break;
	case STEER_DELETE:
		for (uint32_t i = 0; i < card.rules; i++)
			if (card.rule[i].location == s->rule.location)
				card.rule[i] = card.rule[--card.rules];
		break;
	case STEER_SPREAD:
		spread(s->queues);
		break;
	case STEER_SPREAD_ALL:
		spread(QUEUES);
		break;
	case STEER_RESTORE:
		memcpy(card.table, before.was.table, sizeof(card.table));
		break;
	}
}

static int setup(void **state)
{
	memset(&card, 0, sizeof(card));
	spread(QUEUES);
	memset(&want, 0, sizeof(want));
	want.kernel_queues = 4;
	for (uint32_t i = 0; i < 3; i++)
		want.rule[want.rules++] =
			(struct steering_rule){.port = (uint16_t)(7117 + i), .queue = 4 + i};
	return 0;
}

static void begin(void)
{
	memset(&before, 0, sizeof(before));
	before.was = at_start = card;
	steer_claim(&before, &want);
}

/* At most `limit` steps: then the power fails. Returns how many there were to be taken. */
static uint32_t apply(uint32_t limit)
{
	uint32_t n = steer_apply_steps(&card, &want, &before, step);

	for (uint32_t i = 0; i < n && i < limit; i++)
		take(&step[i]);
	return n;
}

static uint32_t undo(uint32_t limit)
{
	uint32_t n = steer_undo_steps(&card, &before, step);

	for (uint32_t i = 0; i < n && i < limit; i++)
		take(&step[i]);
	return n;
}

static void is_as_at_start(void)
{
	assert_int_equal(card.rules_on, at_start.rules_on);
	assert_int_equal(card.rules, at_start.rules);
	assert_memory_equal(card.rule, at_start.rule, at_start.rules * sizeof(card.rule[0]));
	assert_memory_equal(card.table, at_start.table, sizeof(card.table));
}

static void each_port_gets_its_queue_and_the_kernel_the_rest(void **state)
{
	begin();
	assert_int_equal(apply(99), 5);
	assert_int_equal(card.rules, 3);
	assert_int_equal(card.rule[2].port, 7119);
	assert_int_equal(card.rule[2].queue, 6);
	for (uint32_t i = 0; i < TABLE; i++)
		assert_true(card.table[i] < 4);
	assert_int_equal(apply(99), 0);
}

static void all_is_undone(void **state)
{
	begin();
	apply(99);
	undo(99);
	is_as_at_start();
	assert_int_equal(undo(99), 0);
}

static void what_others_had_set_up_stays(void **state)
{
	card.rules_on = true;
	card.rule[card.rules++] = (struct steering_rule){.location = 7}; /* of another kind */
	card.rule[card.rules++] = (struct steering_rule){.location = 8, .port = 7118, .queue = 1};
	card.table[5] = 9;
	begin();
	apply(99);
	assert_int_equal(card.rules, 4); /* theirs for 7118 decides */
	undo(99);
	is_as_at_start();
}

static void rules_that_others_add_later_stay(void **state)
{
	begin();
	apply(99);
	card.rule[card.rules++] = (struct steering_rule){.location = 3, .port = 4789, .queue = 2};
	undo(99);
	assert_int_equal(card.rules, 1);
	assert_int_equal(card.rule[0].port, 4789);
}

static void interrupted_anywhere_both_ways_finish(void **state)
{
	for (uint32_t cut = 0; cut <= 5; cut++) {
		setup(NULL);
		begin();
		apply(cut);
		undo(99);
		is_as_at_start();
		apply(cut);
		apply(99);
		assert_int_equal(apply(99), 0);
		assert_int_equal(card.rules, 3);
		undo(cut);
		undo(99);
		is_as_at_start();
	}
}

static void a_store_with_another_queue_moves_only_its_rule(void **state)
{
	begin();
	apply(99);
	want.rule[1].queue = 9;
	assert_int_equal(apply(99), 2);
	assert_int_equal(step[0].kind, STEER_DELETE);
	assert_int_equal(step[0].rule.port, 7118);
	assert_int_equal(step[1].kind, STEER_ADD);
}

static void without_stores_a_card_is_as_before(void **state)
{
	begin();
	apply(99);
	want.rules = 0;
	apply(99);
	is_as_at_start();
}

static void steps_read_like_commands(void **state)
{
	static const char *const line[] = {
		"ethtool -K eth0 ntuple on",
		"ethtool -N eth0 flow-type udp4 dst-port 7117 action 4",
		"ethtool -N eth0 flow-type udp6 dst-port 7118 action 5",
		"ethtool -N eth0 flow-type udp4 dst-port 7119 action 6",
		"ethtool -X eth0 equal 4",
	};
	char text[128];

	want.rule[1].ipv6 = true;
	begin();
	assert_int_equal(apply(99), 5);
	for (uint32_t i = 0; i < 5; i++) {
		steer_text("eth0", &step[i], text, sizeof(text));
		assert_string_equal(text, line[i]);
	}
}

static void the_record_keeps_what_was(void **state)
{
	json_t *record = json_object();
	struct steer_before back;

	card.rule[card.rules++] = (struct steering_rule){.location = 7, .port = 1, .ipv6 = true};
	card.table[5] = 9;
	begin();
	snprintf(before.card, sizeof(before.card), "lo");
	before.index = 1;
	record_put_card(record, &before);
	assert_true(record_get_card(record, "lo", &back));
	assert_memory_equal(&back, &before, sizeof(back));
	before.index = 77; /* another card has the name now */
	record_put_card(record, &before);
	assert_false(record_get_card(record, "lo", &back));
	json_decref(record);
}

#define T(f) cmocka_unit_test_setup(f, setup)

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(each_port_gets_its_queue_and_the_kernel_the_rest),
		T(all_is_undone),
		T(what_others_had_set_up_stays),
		T(rules_that_others_add_later_stay),
		T(interrupted_anywhere_both_ways_finish),
		T(a_store_with_another_queue_moves_only_its_rule),
		T(without_stores_a_card_is_as_before),
		T(steps_read_like_commands),
		T(the_record_keeps_what_was),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
