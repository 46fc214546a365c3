/* SPDX-License-Identifier: BSD-2-Clause */
/* Which device a node opens at its start. The devices are a table in place of search.c. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/error.h"
#include "serve/node/locate.h"
#include "serve/node/search.h"

#define LINK "/dev/disk/by-id/nvme-none"

enum { BLANK, OURS, SIBLING, UNCLAIMED };

static struct candidate devices[3]; /* the first is node.store */
static const char *places[3];
static struct server_seat recorded[2];
static struct conf_node node;
static const char *name, *prefix; /* of node.store; of the other devices */
static char why[CONF_WHY_MAX];

struct candidate *search_add(struct candidate **list, struct loop *l, const char *path)
{
	snprintf(devices[0].path, sizeof(devices[0].path), "%s", path);
	return *list = devices;
}

void search_add_devices(struct candidate **list, struct loop *l, uint64_t bytes, const char *known)
{
	devices[0].next = &devices[1];
	devices[1].next = &devices[2];
}

bool search_is_at(const struct candidate *c, const char *place)
{
	const char *is = places[c - devices];

	return is && (!place || !strcmp(is, place));
}

bool search_is_reading(const struct candidate *list)
{
	return false;
}

void search_clear(struct candidate **list)
{
	*list = NULL;
}

static int setup(void **state)
{
	recorded[0] = (struct server_seat){"n0", .store.b[0] = OURS};
	recorded[1] = (struct server_seat){"n1", .store.b[0] = SIBLING};
	memset(places, 0, sizeof(places));
	name = LINK;
	prefix = "/dev/none";
	return 0;
}

/* For each device its store, or a negative error. */
static int locate(int named, int first, int second)
{
	const int content[] = {named, first, second};

	node = (struct conf_node){.name = "n0"};
	snprintf(node.store, sizeof(node.store), "%s", name);
	for (int i = 0; i < 3; i++) {
		devices[i] = (struct candidate){.uuid.b = {[0] = (uint8_t)content[i], [15] = 9}};
		if (content[i] <= 0)
			devices[i].err = content[i] ?: -XBD_EFORMAT;
		snprintf(devices[i].path, sizeof(devices[i].path), "%s%d", prefix, i);
	}
	return node_locate_store(&node, recorded, 2, why, sizeof(why));
}

static void the_store_is_found_wherever_its_name_leads(void **state)
{
	static const int named[] = {BLANK, SIBLING, UNCLAIMED, -ENOENT, -EACCES, -EIO};

	for (size_t i = 0; i < sizeof(named) / sizeof(*named); i++) {
		assert_int_equal(locate(named[i], SIBLING, OURS), 0);
		assert_string_equal(node.store, "/dev/none2");
	}
	assert_int_equal(locate(OURS, OURS, BLANK), 0);
	assert_string_equal(node.store, LINK);
}

static void a_missing_store_is_not_replaced_by_that_of_another_node(void **state)
{
	assert_int_equal(locate(SIBLING, BLANK, BLANK), -ENODEV);
	assert_non_null(strstr(why, "the store of node n1"));
	assert_int_equal(locate(BLANK, SIBLING, UNCLAIMED), -ENODEV);
	assert_null(strstr(why, "format"));
}

static void a_replaced_or_failing_disk_is_left_to_the_daemon(void **state)
{
	assert_int_equal(locate(UNCLAIMED, BLANK, BLANK), 0);
	assert_int_equal(locate(-EIO, BLANK, BLANK), 0);
	assert_string_equal(node.store, LINK);
}

static void of_two_copies_only_the_one_in_the_recorded_bay_is_taken(void **state)
{
	assert_int_equal(locate(BLANK, OURS, OURS), -EEXIST);
	snprintf(recorded[0].place, sizeof(recorded[0].place), "bay 2");
	places[2] = "bay 2";
	assert_int_equal(locate(BLANK, OURS, OURS), 0);
	assert_string_equal(node.store, "/dev/none2");
}

static void a_clone_does_not_stand_in_for_a_dead_disk(void **state)
{
	places[1] = "bay 1";
	assert_int_equal(locate(-ENOENT, OURS, BLANK), -EEXIST); /* the disk was virtual */
	snprintf(recorded[0].place, sizeof(recorded[0].place), "bay 0");
	assert_int_equal(locate(-ENOENT, OURS, BLANK), -EEXIST);
	assert_int_equal(locate(BLANK, OURS, BLANK), 0); /* the bays have new names */
	places[0] = "bay 0";
	assert_int_equal(locate(-EIO, OURS, BLANK), -EEXIST);
	name = "/dev/disk/by-path/none";
	assert_int_equal(locate(-EIO, OURS, BLANK), -EEXIST);
}

static void a_snapshot_does_not_stand_in_for_a_logical_volume(void **state)
{
	prefix = "/dev/dm-";
	assert_int_equal(locate(-ENOENT, OURS, BLANK), -EEXIST);
	prefix = "/dev/zd";
	assert_int_equal(locate(-ENOENT, OURS, BLANK), -EEXIST);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(the_store_is_found_wherever_its_name_leads, setup),
		cmocka_unit_test_setup(a_missing_store_is_not_replaced_by_that_of_another_node,
				       setup),
		cmocka_unit_test_setup(a_replaced_or_failing_disk_is_left_to_the_daemon, setup),
		cmocka_unit_test_setup(of_two_copies_only_the_one_in_the_recorded_bay_is_taken,
				       setup),
		cmocka_unit_test_setup(a_clone_does_not_stand_in_for_a_dead_disk, setup),
		cmocka_unit_test_setup(a_snapshot_does_not_stand_in_for_a_logical_volume, setup),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
