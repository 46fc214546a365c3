/* SPDX-License-Identifier: BSD-2-Clause */
/* What a host's record means for its nodes and for lists of standbys. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/error.h"
#include "ops/members/record.h"

static json_t *roster, *a, *b, *witness;

static int setup(void **state)
{
	a = json_pack("{s:s, s:s, s:s}", "name", "a", "address", "10.0.0.1", "role", "storage");
	b = json_pack("{s:s, s:s, s:[s]}", "name", "b", "address", "10.0.0.2", "nodes", "b-0");
	witness = json_pack("{s:s, s:s}", "name", "w", "role", "witness");
	roster = json_pack("{s:[ooo], s:[{s:s}]}", "hosts", a, b, witness, "shut_out", "name",
			   "gone");
	return 0;
}

static int teardown(void **state)
{
	json_decref(roster);
	return 0;
}

static int rename_to(json_t *host, const char *name)
{
	return record_change(roster, host, &(struct host_change){.name = name}, NULL, 0);
}

static void a_name_belongs_to_one_host_until_no_list_has_it(void **state)
{
	assert_int_equal(rename_to(a, "b"), -XBD_EEXISTS);
	assert_int_equal(rename_to(a, "c"), 0);
	assert_int_equal(rename_to(a, "c"), 0);
	assert_int_equal(rename_to(b, "a"), -XBD_EEXISTS);
	assert_int_equal(rename_to(a, "d"), -EAGAIN);
	assert_int_equal(rename_to(a, "a"), 0);
	assert_string_equal(get_text(a, "former_name"), "c");
}

static void expect_moved(const char *text, const char *wanted)
{
	char *moved = record_move_addresses(a, text);

	assert_string_equal(moved ?: "", wanted);
	free(moved);
}

static void only_whole_addresses_move(void **state)
{
	assert_int_equal(record_move(roster, a, "10.0.0.2", NULL, 0), -XBD_EEXISTS);
	assert_int_equal(record_move(roster, a, "10.0.1.1", NULL, 0), 0);
	assert_int_equal(record_move(roster, a, "10.0.2.1", NULL, 0), 0);
	host_add_move(a, "fd00::1", "fd01::1");
	expect_moved("listen = \"10.0.0.1:7117,fd00::1\";", "listen = \"10.0.2.1:7117,fd01::1\";");
	expect_moved("[fd00::1]:7118,10.0.1.1", "[fd01::1]:7118,10.0.2.1");
	expect_moved("10.0.0.11:7117,110.0.0.1,[fd00::10]:1", "");
	assert_int_equal(record_move(roster, a, "fd02::1", NULL, 0), 0);
	expect_moved("10.0.0.1:7117", "[fd02::1]:7117");
	assert_int_equal(record_move(roster, a, "10.0.0.1", NULL, 0), 0);
	expect_moved("10.0.0.1:7117", "");
	expect_moved("[fd02::1]:7117", "10.0.0.1:7117");
}

static void follow(struct meta_node *n)
{
	record_claim_nodes(roster, a, n, 1);
	(void)record_label_node(roster, a, n);
	record_note_labels(a);
}

static void the_latest_rack_wins_whichever_command_gave_it(void **state)
{
	struct meta_node n = {.name = "a-0", .rack = "old"};

	follow(&n);
	assert_string_equal(n.host, "a");
	assert_string_equal(get_text(a, "rack"), "old");
	assert_int_equal(record_change(roster, a, &(struct host_change){.rack = "set"}, NULL, 0),
			 0);
	follow(&n);
	assert_string_equal(n.rack, "set");
	memcpy(n.rack, "added", sizeof("added"));
	follow(&n);
	assert_string_equal(get_text(a, "rack"), "added");
	assert_int_equal(record_change(roster, a, &(struct host_change){.rack = ""}, NULL, 0), 0);
	follow(&n);
	follow(&n);
	assert_string_equal(n.rack, "");
}

static void a_disk_from_another_host_leaves_its_labels_behind(void **state)
{
	struct meta_node n = {.name = "b-0", .host = "b", .rack = "theirs"};
	struct meta_node vm = {.name = "a-1", .host = "hypervisor"};

	follow(&n);
	assert_string_equal(n.host, "a");
	assert_string_equal(n.rack, "");
	assert_int_equal(json_array_size(json_object_get(b, "nodes")), 0);
	follow(&vm);
	assert_string_equal(vm.host, "hypervisor");
}

/* A letter for each host; 'x' is the one that was removed. */
static void expect_list(const json_t *host, bool has_all, const char *before, const char *after)
{
	struct meta_standbys list = {0};
	char result[META_STANDBYS_MAX + 1] = "";

	for (const char *c = before; *c; c++)
		memcpy(list.host[list.n++], *c == 'x' ? "gone" : c, *c == 'x' ? 4 : 1);
	assert_int_equal(record_follow_standbys(roster, host, has_all, &list),
			 strcmp(before, after) != 0);
	for (uint32_t i = 0; i < list.n; i++)
		result[i] = *list.host[i];
	assert_string_equal(result, after);
}

static void lists_of_standbys_follow_the_roster_and_keep_their_order(void **state)
{
	const bool plain = false, all = true;

	expect_list(a, plain, "bxau", "bau");
	expect_list(a, all, "b", "ba");
	expect_list(witness, all, "b", "b");
	expect_list(a, all, "0123456789ABCDEF", "0123456789ABCDEF");
	assert_int_equal(rename_to(a, "c"), 0);
	expect_list(a, plain, "ab", "cb");
	expect_list(a, plain, "acb", "cb");
	expect_list(a, plain, "a123456789ABCDEF", "c123456789ABCDEF");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_name_belongs_to_one_host_until_no_list_has_it),
		TEST(only_whole_addresses_move),
		TEST(the_latest_rack_wins_whichever_command_gave_it),
		TEST(a_disk_from_another_host_leaves_its_labels_behind),
		TEST(lists_of_standbys_follow_the_roster_and_keep_their_order),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
