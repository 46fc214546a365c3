/* SPDX-License-Identifier: BSD-2-Clause */
/* Servers that do not exist, and what their stores get. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "engine/placement/server.h"

#define DISKS 130
#define CPUS  128

static struct server_disk disk[DISKS];
static struct server_card card[2];
static struct server_address address[2];
static struct server_cpu cpu[CPUS];
static struct server_seat known[SERVER_SEATS_MAX];
static struct server server;
static struct server_plan plan;

static void plug_in(unsigned i, uint8_t store, int32_t numa)
{
	struct server_disk *d = &disk[i];

	memset(d, 0, sizeof(*d));
	d->kind = SERVER_STORE;
	d->store.b[0] = store;
	d->numa = numa;
	snprintf(d->device, sizeof(d->device), "nvme%un1", i);
	snprintf(d->place, sizeof(d->place), "pci-0000:%02x:00.0-nvme-1", i);
}

/* Disks and cores are spread evenly over the NUMA nodes; one network card per NUMA node. */
static void build(unsigned disks, unsigned cpus, unsigned queues, unsigned nodes)
{
	server = (struct server){.name = "s1",
				 .disk = disk,
				 .card = card,
				 .address = address,
				 .cpu = cpu,
				 .known = known,
				 .disks = disks,
				 .cards = nodes,
				 .addresses = nodes,
				 .cpus = cpus};
	for (unsigned i = 0; i < disks; i++)
		plug_in(i, (uint8_t)(i + 1), nodes > 1 ? (int32_t)(i * nodes / disks) : -1);
	for (unsigned i = 0; i < cpus; i++)
		cpu[i] = (struct server_cpu){i, i, nodes > 1 ? (int32_t)(i * nodes / cpus) : -1};
	for (unsigned i = 0; i < nodes; i++) {
		card[i] = (struct server_card){.queues = queues,
					       .speed = 100000,
					       .numa = nodes > 1 ? (int32_t)i : -1,
					       .steers = true};
		address[i] = (struct server_address){.card = {i}, .cards = 1};
		snprintf(card[i].name, sizeof(card[i].name), "eth%u", i);
		snprintf(address[i].text, sizeof(address[i].text), "10.0.%u.1", i);
	}
}

static void make_plan(void)
{
	assert_int_equal(server_plan(&server, &plan), 0);
}

/* What was planned is applied: it is known from now on. */
static void apply(void)
{
	make_plan();
	memcpy(known, plan.seat, sizeof(known));
	server.knowns = plan.seats;
}

static bool has_note(unsigned seat, enum server_note note)
{
	return plan.seat[seat].notes >> note & 1;
}

static void each_store_has_its_own(unsigned kernel_queues)
{
	uint64_t queues[2] = {0};

	for (unsigned i = 0; i < plan.seats; i++) {
		const struct server_seat *s = &plan.seat[i];
		int at = server_find_address(&server, s->address);

		assert_int_equal(s->port, 7117 + i);
		assert_in_range(at, 0, 1);
		assert_int_equal(__builtin_popcountll(s->queues), 1);
		assert_false(s->queues & queues[at]);
		assert_true(s->queues >> kernel_queues);
		queues[at] |= s->queues;
		assert_true(s->cpu >= 0);
		for (unsigned k = 0; k < i; k++)
			assert_int_not_equal(s->cpu, plan.seat[k].cpu);
		assert_int_equal(s->notes, 0);
	}
}

static void test_disks_get_port_queue_and_core_of_their_own(void **state)
{
	build(4, 16, 16, 1);
	make_plan();
	assert_int_equal(plan.seats, 4);
	each_store_has_its_own(12);
	assert_string_equal(plan.seat[0].name, "s1-0");
	assert_int_equal(plan.seat[0].queues, 1 << 15);
	assert_int_equal(plan.seat[3].queues, 1 << 12);
	assert_int_equal(plan.kernel_queues[0], 12);
	build(12, 64, 64, 1);
	make_plan();
	assert_int_equal(plan.seats, 12);
	each_store_has_its_own(16);
	build(24, 128, 64, 1);
	make_plan();
	assert_int_equal(plan.seats, 24);
	each_store_has_its_own(16);
	assert_int_equal(plan.kernel_queues[0], 64 - 24);
}

static void test_core_and_card_are_near_the_disk(void **state)
{
	build(24, 64, 64, 2);
	make_plan();
	each_store_has_its_own(16);
	for (unsigned i = 0; i < 24; i++) {
		int32_t numa = disk[plan.seat[i].disk].numa;

		assert_int_equal(cpu[plan.seat[i].cpu].numa, numa);
		assert_string_equal(plan.seat[i].address, numa ? "10.0.1.1" : "10.0.0.1");
		assert_int_not_equal(plan.seat[i].cpu % 32, 0); /* the first is the kernel's */
	}
}

static void test_queues_near_the_card_are_given_first(void **state)
{
	build(18, 64, 64, 2);
	server.addresses = 1;
	make_plan();
	each_store_has_its_own(16);
	assert_int_equal(plan.seat[0].queues, 1ull << 31);
	assert_int_equal(plan.seat[15].queues, 1ull << 16);
	assert_int_equal(plan.seat[16].queues, 1ull << 63);
	assert_int_equal(plan.kernel_queues[0], 16);
}

static void test_cards_below_one_address_give_the_same_queue(void **state)
{
	build(4, 32, 32, 2);
	card[1].queues = 16;
	address[0] = (struct server_address){.text = "10.0.0.1", .card = {0, 1}, .cards = 2};
	server.addresses = 1;
	make_plan();
	assert_int_equal(plan.seat[0].queues, 1 << 15);
	assert_int_equal(plan.seat[3].queues, 1 << 12);
	assert_int_equal(plan.kernel_queues[0], 12);
	assert_int_equal(plan.kernel_queues[1], 12);
}

static void test_only_the_fastest_cards_are_used(void **state)
{
	build(4, 16, 32, 2);
	card[0].speed = 1000;
	make_plan();
	for (unsigned i = 0; i < 4; i++)
		assert_string_equal(plan.seat[i].address, "10.0.1.1");
	assert_int_equal(plan.kernel_queues[0], 0);
}

static void test_without_queues_left_udp_sockets_serve(void **state)
{
	build(12, 64, 8, 1);
	make_plan();
	for (unsigned i = 0; i < 12; i++) {
		assert_int_equal(plan.seat[i].queues, i < 6 ? 1 << (7 - i) : 0);
		assert_int_equal(has_note(i, SERVER_NOTE_NO_QUEUE), i >= 6);
	}
	build(2, 4, 1, 1);
	make_plan();
	assert_true(has_note(0, SERVER_NOTE_NO_QUEUE));
	assert_int_equal(plan.kernel_queues[0], 0);
}

static void test_a_restore_assigns_nothing_that_a_removed_node_had(void **state)
{
	build(3, 2, 2, 1); /* a queue and a CPU for one store */
	apply();
	server.known++;
	server.knowns--;
	server.restore = true;
	make_plan();
	assert_int_equal(plan.seats, 2);
	assert_int_equal(plan.seat[0].queues, 0);
	assert_int_equal(plan.seat[0].cpu, -1);
}

static void test_without_cores_left_stores_run_anywhere(void **state)
{
	build(12, 4, 64, 1);
	make_plan();
	for (unsigned i = 0; i < 12; i++) {
		assert_int_equal(plan.seat[i].cpu, i < 3 ? (int)i + 1 : -1);
		assert_int_equal(has_note(i, SERVER_NOTE_NO_CORE), i >= 3);
	}
}

static void test_whole_cores_are_taken_before_halves_of_them(void **state)
{
	build(5, 8, 64, 1);
	for (unsigned i = 0; i < 8; i++)
		cpu[i].core = i % 4; /* threads 0 and 4 are one core */
	make_plan();
	for (unsigned i = 0; i < 3; i++)
		assert_int_equal(plan.seat[i].cpu, i + 1);
	assert_int_equal(plan.seat[3].cpu, 5);
	assert_int_equal(plan.seat[4].cpu, 6);
	assert_true(has_note(0, SERVER_NOTE_SHARED_CORE));
	assert_false(has_note(2, SERVER_NOTE_SHARED_CORE));
}

static void test_without_flow_rules_nothing_is_steered(void **state)
{
	build(4, 16, 16, 1);
	card[0].steers = false;
	make_plan();
	for (unsigned i = 0; i < 4; i++) {
		assert_int_equal(plan.seat[i].queues, 0);
		assert_int_equal(plan.seat[i].port, 7117 + i);
		assert_true(has_note(i, SERVER_NOTE_NO_RULES));
	}
	assert_int_equal(plan.kernel_queues[0], 0);
}

static void test_without_an_address_the_rest_is_planned(void **state)
{
	build(2, 4, 16, 1);
	server.addresses = 0;
	make_plan();
	assert_true(has_note(1, SERVER_NOTE_NO_ADDRESS));
	assert_string_equal(plan.seat[1].address, "");
	assert_int_equal(plan.seat[1].cpu, 2);
}

static void test_a_single_store_keeps_all_of_a_few_queues(void **state)
{
	build(1, 16, 4, 1);
	make_plan();
	assert_int_equal(plan.seats, 1);
	assert_int_equal(plan.seat[0].queues, 0);
	assert_int_equal(plan.seat[0].notes, 0);
	assert_int_equal(plan.kernel_queues[0], 0);
}

static void test_blank_disks_and_those_of_others_get_nothing(void **state)
{
	build(4, 16, 64, 1);
	disk[1].kind = SERVER_BLANK;
	disk[2].kind = SERVER_OTHER;
	make_plan();
	assert_int_equal(plan.seats, 2);
	assert_int_equal(plan.seat[0].disk, 0);
	assert_int_equal(plan.seat[1].disk, 3);
}

static void test_a_second_run_changes_nothing(void **state)
{
	static struct server_plan first;

	build(12, 8, 8, 2); /* too few of everything */
	apply();
	first = plan;
	make_plan();
	assert_memory_equal(&plan, &first, sizeof(plan));
}

static void test_a_new_disk_changes_nothing_for_the_others(void **state)
{
	build(5, 16, 16, 1);
	disk[1].kind = SERVER_BLANK;
	apply();
	disk[1].kind = SERVER_STORE;
	make_plan();
	assert_int_equal(plan.seats, 5);
	for (unsigned i = 0; i < 4; i++) {
		assert_memory_equal(&plan.seat[i].store, &known[i].store, 16);
		assert_string_equal(plan.seat[i].name, known[i].name);
		assert_int_equal(plan.seat[i].queues, known[i].queues);
		assert_int_equal(plan.seat[i].cpu, known[i].cpu);
	}
	assert_int_equal(plan.seat[4].disk, 1);
	assert_string_equal(plan.seat[4].name, "s1-4");
	assert_int_equal(plan.seat[4].queues, 1 << 11);
}

static void test_a_replaced_disk_gets_what_the_old_one_had(void **state)
{
	build(4, 16, 16, 1);
	apply();
	plug_in(2, 99, -1);
	make_plan();
	assert_int_equal(plan.seats, 4);
	assert_int_equal(plan.seat[2].store.b[0], 99);
	assert_string_equal(plan.seat[2].name, "s1-2");
	assert_int_equal(plan.seat[2].queues, known[2].queues);
	assert_int_equal(plan.seat[2].cpu, known[2].cpu);
	assert_int_equal(plan.seat[2].notes, 1 << SERVER_NOTE_REPLACED);
}

static void test_what_a_missing_disk_had_stays_reserved(void **state)
{
	build(4, 16, 16, 1);
	apply();
	plug_in(0, 77, -1); /* elsewhere */
	snprintf(disk[0].place, sizeof(disk[0].place), "pci-0000:40:00.0-nvme-1");
	make_plan();
	assert_int_equal(plan.seats, 5);
	assert_int_equal(plan.seat[0].disk, -1);
	assert_int_equal(plan.seat[0].queues, known[0].queues);
	assert_true(has_note(0, SERVER_NOTE_GONE));
	assert_int_equal(plan.seat[4].disk, 0);
}

static void test_a_disk_that_is_moved_keeps_its_own(void **state)
{
	build(4, 16, 16, 1);
	apply();
	plug_in(0, 2, -1);
	plug_in(1, 1, -1);
	make_plan();
	assert_int_equal(plan.seats, 4);
	assert_int_equal(plan.seat[0].disk, 1);
	assert_int_equal(plan.seat[1].disk, 0);
	assert_int_equal(plan.seat[0].queues, known[0].queues);
}

static void test_fewer_queues_than_before_move_only_who_has_to(void **state)
{
	build(4, 16, 16, 1);
	apply();
	card[0].queues = 15; /* 12, 13 and 14 are left of 12 .. 15 */
	make_plan();
	for (unsigned i = 1; i < 4; i++)
		assert_int_equal(plan.seat[i].queues, known[i].queues);
	assert_int_equal(plan.seat[0].queues, 1 << 11);
	assert_int_equal(plan.kernel_queues[0], 11);
}

static void test_what_the_settings_say_is_respected(void **state)
{
	build(3, 16, 16, 1);
	server.knowns = 1;
	known[0] = (struct server_seat){.name = "gold",
					.store = disk[1].store,
					.port = 7118,
					.address = "10.0.0.1",
					.queues = 0x30,
					.cpu = 0};
	make_plan();
	assert_string_equal(plan.seat[1].name, "gold");
	assert_int_equal(plan.seat[1].queues, 0x30);
	assert_int_equal(plan.seat[1].cpu, 0);
	assert_string_equal(plan.seat[0].name, "s1-0");
	assert_string_equal(plan.seat[2].name, "s1-2");
	assert_int_equal(plan.seat[0].queues, 1 << 15);
}

static void test_too_many_stores_are_refused(void **state)
{
	build(SERVER_SEATS_MAX, 16, 16, 1);
	make_plan();
	assert_int_equal(plan.seats, SERVER_SEATS_MAX);
	build(SERVER_SEATS_MAX + 1, 16, 16, 1);
	assert_int_equal(server_plan(&server, &plan), -E2BIG);
}

static void test_a_single_store_is_steered_to_one_of_many_queues(void **state)
{
	build(1, 16, 96, 1);
	make_plan();
	assert_int_equal(plan.seat[0].queues, 1ull << 63);
	assert_int_equal(plan.kernel_queues[0], 63);
	card[0].steers = false;
	make_plan();
	assert_int_equal(plan.seat[0].queues, 0);
	assert_int_equal(plan.seat[0].notes, 0);
}

static void test_no_two_stores_get_one_name(void **state)
{
	build(2, 16, 16, 1);
	server.knowns = 1;
	known[0] = (struct server_seat){.name = "s1-1", .store = disk[0].store, .port = 7117};
	make_plan();
	assert_string_equal(plan.seat[0].name, "s1-1");
	assert_string_equal(plan.seat[1].name, "s1-2");
}

static void test_a_copy_of_a_disk_does_not_displace_the_first(void **state)
{
	build(1, 16, 16, 1);
	apply();
	plug_in(1, 1, -1);
	server.disks = 2;
	make_plan();
	assert_int_equal(plan.seats, 1);
	assert_int_equal(plan.seat[0].disk, 0);
}

static void test_the_further_address_of_a_store_goes_to_no_other(void **state)
{
	build(2, 16, 16, 2);
	address[1].further = true;
	for (card[1].speed = card[0].speed; card[1].speed <= 2 * card[0].speed;
	     card[1].speed *= 2) {
		make_plan();
		assert_string_equal(plan.seat[1].address, address[0].text);
	}
}

static void test_an_address_that_is_away_is_kept_on_request(void **state)
{
	build(1, 16, 16, 1);
	apply();
	snprintf(address[0].text, sizeof(address[0].text), "10.9.9.9");
	server.keep = true;
	make_plan();
	assert_string_equal(plan.seat[0].address, "10.0.0.1");
	server.keep = false;
	make_plan();
	assert_string_equal(plan.seat[0].address, "10.9.9.9");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_disks_get_port_queue_and_core_of_their_own),
		cmocka_unit_test(test_core_and_card_are_near_the_disk),
		cmocka_unit_test(test_queues_near_the_card_are_given_first),
		cmocka_unit_test(test_cards_below_one_address_give_the_same_queue),
		cmocka_unit_test(test_only_the_fastest_cards_are_used),
		cmocka_unit_test(test_without_queues_left_udp_sockets_serve),
		cmocka_unit_test(test_a_restore_assigns_nothing_that_a_removed_node_had),
		cmocka_unit_test(test_without_cores_left_stores_run_anywhere),
		cmocka_unit_test(test_whole_cores_are_taken_before_halves_of_them),
		cmocka_unit_test(test_without_flow_rules_nothing_is_steered),
		cmocka_unit_test(test_without_an_address_the_rest_is_planned),
		cmocka_unit_test(test_a_single_store_keeps_all_of_a_few_queues),
		cmocka_unit_test(test_blank_disks_and_those_of_others_get_nothing),
		cmocka_unit_test(test_a_second_run_changes_nothing),
		cmocka_unit_test(test_a_new_disk_changes_nothing_for_the_others),
		cmocka_unit_test(test_a_replaced_disk_gets_what_the_old_one_had),
		cmocka_unit_test(test_what_a_missing_disk_had_stays_reserved),
		cmocka_unit_test(test_a_disk_that_is_moved_keeps_its_own),
		cmocka_unit_test(test_fewer_queues_than_before_move_only_who_has_to),
		cmocka_unit_test(test_what_the_settings_say_is_respected),
		cmocka_unit_test(test_no_two_stores_get_one_name),
		cmocka_unit_test(test_a_copy_of_a_disk_does_not_displace_the_first),
		cmocka_unit_test(test_the_further_address_of_a_store_goes_to_no_other),
		cmocka_unit_test(test_an_address_that_is_away_is_kept_on_request),
		cmocka_unit_test(test_too_many_stores_are_refused),
		cmocka_unit_test(test_a_single_store_is_steered_to_one_of_many_queues),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
