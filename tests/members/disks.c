/* SPDX-License-Identifier: BSD-2-Clause */
/* What "xbd node join" and "xbd cluster join" refuse, keep and report. Nothing is killed here. */
#include <unistd.h>

#include "joins.h"
#include "sys/config/paths.h"
#include "tests/control/seam/replace.h"

#define NODE_A	       "host2-0"
#define NODE_B	       "host2-1"
#define UNIT(node)     "xbdd@" node ".service"
#define SECOND_ADDRESS "198.18.9.9"

#define COMMAND(...)	    (&(struct join_command){__VA_ARGS__})
#define NODE_JOIN(...)	    COMMAND(.node = {__VA_ARGS__})
#define DIVIDE(parts, ...)  COMMAND(.node = {.store.path = DISK_D, __VA_ARGS__}, .stores = (parts))
#define EXPECT(condition)   expect(condition, #condition, __LINE__)
#define SUCCEEDS(command)   EXPECT(run_join(command, 0) && !*world.why)
#define FAILS(why, command) EXPECT(run_join(command, 0) && has_failed(why))
/* Before its first effect, at which it would be killed. */
#define REFUSED(why, command) EXPECT(run_join(command, 1) && has_failed(why))

static const char *scenario;

static void expect(bool holds, const char *text, int line)
{
	if (!holds)
		violation("%s, line %d: %s\n%s%s", scenario, line, text, world.output, world.why);
}

static bool has_failed(const char *why)
{
	return strstr(world.why, why);
}

static bool has_printed(const char *text)
{
	return strstr(world.output, text);
}

/* The first byte of its UUID is `id`. */
static void write_store(const char *path, uint8_t id)
{
	disk_write(path, CONTENT_STORE, &(struct content_label){.store.b = {id}});
}

static void write_disk(const char *path, enum content content)
{
	disk_write(path, content, &(struct content_label){0});
}

static struct xbd_uuid read_store(const char *path)
{
	struct content_label label;

	EXPECT(content_read_label(path, &label));
	return label.store;
}

static bool has_store(const char *path, struct xbd_uuid store)
{
	const struct xbd_uuid found = read_store(path);

	return uuid_equal(&found, &store);
}

static bool serves(const char *name, const char *path)
{
	const struct node *n = find_node(name);

	return n && node_serves(n, &n->record) && has_store(path, n->record.store);
}

static bool is_at(const char *name, const char *address)
{
	const char *registered = find_node(name)->record.addr;

	return !strncmp(registered, address, strlen(address)) && registered[strlen(address)] == ':';
}

static void stop(const char *unit)
{
	EXPECT(!newcomer_run_unit("stop", unit));
}

/* As "xbd node remove". */
static void remove_node(const char *name)
{
	struct node *n = find_node(name);

	*n = world.node[--world.nnodes];
}

/* --- a new disk --- */

static void a_disk_with_data_is_not_formatted(void)
{
	join_two_disks();
	write_disk(DISK_C, CONTENT_DATA);
	REFUSED("already contains data", NODE_JOIN({DISK_C}));
	REFUSED("--size applies only to new files", NODE_JOIN(NEW_FILE(DISK_C)));
}

static void nothing_is_formatted_for_a_node_that_cannot_start(void)
{
	join_two_disks();
	REFUSED("another store on this machine is node",
		NODE_JOIN(NEW_FILE(DISK_C), .name = NODE_A));
	REFUSED("is on host host0", NODE_JOIN(NEW_FILE(DISK_C), .name = "host0-0"));
	EXPECT(!rename(keys_path(""), "/key"));
	REFUSED("no key file", NODE_JOIN(NEW_FILE(DISK_C)));
	EXPECT(!rename("/key", keys_path("")));
	EXPECT(!site_write(&world.newcomer->site, "/etc/xbd/node/x.conf", "{", SITE_PUBLIC));
	REFUSED("x.conf", NODE_JOIN(NEW_FILE(DISK_C)));
}

static void a_repeat_keeps_the_store_and_its_daemon(void)
{
	join_two_disks();
	SUCCEEDS(NODE_JOIN({DISK_B}, .name = NODE_B));
	EXPECT(has_printed("keeping the existing store") && !has_printed("--size"));
	SUCCEEDS(NODE_JOIN(NEW_FILE(DISK_B)));
	EXPECT(!has_printed("--size") && !has_printed("outdated settings"));
	newcomer_set_opening(UNIT(NODE_B)); /* which a restart would begin again */
	SUCCEEDS(NODE_JOIN({DISK_B}));
	EXPECT(serves(NODE_B, DISK_B) && !newcomer_count_stops(UNIT(NODE_B)));
}

static void force_formats_only_a_store_that_is_not_in_use(void)
{
	const struct join_command *force = NODE_JOIN({DISK_B, .force = true}, .name = NODE_B);
	struct xbd_uuid old;

	join_two_disks();
	old = read_store(DISK_B);
	REFUSED("in use", force);
	stop(UNIT(NODE_B));
	remove_node(NODE_B);
	SUCCEEDS(force);
	EXPECT(serves(NODE_B, DISK_B) && !has_store(DISK_B, old));
}

static void a_clone_of_an_unregistered_store_becomes_no_node(void)
{
	join_two_disks();
	remove_node(NODE_B);
	disk_write(DISK_C, CONTENT_STORE, &(struct content_label){read_store(DISK_B)});
	FAILS("is a clone", NODE_JOIN({DISK_C}));
	EXPECT(!find_node(NODE_B));
}

static void a_clone_stops_a_host_before_any_disk_is_formatted(void)
{
	find_node("host0-0")->record.store.b[0] = 9;
	write_store(DISK_B, 9);
	FAILS("is a clone of the store of node host0-0", COMMAND(.disks = {DISK_A, DISK_B}));
	EXPECT(access(DISK_A, F_OK));
}

static void a_node_keeps_its_class_unless_another_is_given(void)
{
	join_two_disks();
	EXPECT(!strcmp(find_node(NODE_B)->record.class, "ssd"));
	SUCCEEDS(NODE_JOIN({DISK_B}, .class = "fast"));
	SUCCEEDS(NODE_JOIN({DISK_B}));
	EXPECT(!strcmp(find_node(NODE_B)->record.class, "fast"));
	SUCCEEDS(COMMAND({NEW_FILE(DISK_C), .name = "c"}, .is_unmanaged = true));
	EXPECT(!*find_node("c")->record.class);
}

static void a_node_is_registered_with_all_its_addresses(void)
{
	char listen[64];

	join_two_disks();
	snprintf(listen, sizeof(listen), "%.20s:7200," SECOND_ADDRESS, world.newcomer->address);
	SUCCEEDS(NODE_JOIN(NEW_FILE(DISK_C), .name = "c", .listen = listen));
	EXPECT(!strcmp(find_node("c")->record.more, SECOND_ADDRESS));
}

static void a_new_disk_does_not_take_the_name_of_a_node_on_another_host(void)
{
	join_two_disks();
	memcpy(find_node("host0-1")->record.name, "host2-2", sizeof("host2-2"));
	SUCCEEDS(NODE_JOIN(NEW_FILE(DISK_C)));
	EXPECT(is_at("host2-2", world.host->address) && serves("host2-3", DISK_C));
}

static void a_slow_flush_is_reported(void)
{
	join_two_disks();
	EXPECT(!has_printed("expect at most"));
	faults.flush_ns = 4000000;
	SUCCEEDS(NODE_JOIN(NEW_FILE(DISK_C)));
	EXPECT(has_printed("expect at most 250 writes/s"));
}

/* Only a machine that has never seen the metadata may leave it to another. */
static void a_failed_registration_fails_the_command(void)
{
	const struct join_command *managed = NODE_JOIN(NEW_FILE(DISK_C)),
				  *unmanaged = COMMAND({NEW_FILE(DISK_C)}, .is_unmanaged = true);

	join_two_disks();
	faults.register_error = META_EUNREACHABLE;
	FAILS("could not be registered", unmanaged);
	world.lacks_record = true;
	FAILS("could not be registered", managed);
	SUCCEEDS(unmanaged);
	EXPECT(has_printed("xbd node add host2-2") && !has_printed("is registered"));
	faults.register_error = -XBD_EEXISTS;
	FAILS("could not be registered", unmanaged);
}

/* --- a replaced disk --- */

/* It may hold the last replica of a shard. */
static void a_working_disk_is_not_replaced(void)
{
	join_two_disks();
	REFUSED("has not failed", NODE_JOIN(NEW_FILE(DISK_C), .replaces = NODE_B));
	REFUSED("has not failed", NODE_JOIN({DISK_B, .force = true}, .replaces = NODE_B));
	write_store(DISK_C, 9);
	REFUSED("has not failed", NODE_JOIN({DISK_C}, .replaces = NODE_B));
}

static void a_wrong_replacement_stops_no_node(void)
{
	join_two_disks();
	newcomer_fail_disk(DISK_B);
	REFUSED("not both", NODE_JOIN(NEW_FILE(DISK_C), .name = "x", .replaces = NODE_B));
	REFUSED("this machine has no node x", NODE_JOIN(NEW_FILE(DISK_C), .replaces = "x"));
	REFUSED("is on host host0", NODE_JOIN(NEW_FILE(DISK_C), .replaces = "host0-0"));
	REFUSED("which keeps its name", NODE_JOIN({DISK_A}, .replaces = NODE_B));
	write_disk(DISK_C, CONTENT_KNOWN);
	REFUSED("already contains", NODE_JOIN({DISK_C}, .replaces = NODE_B));
	EXPECT(!site_write(&world.newcomer->site, "/etc/xbd/node/x.conf",
			   "node = { name = \"x\"; transport = \"pigeon\"; };", SITE_PUBLIC));
	write_store(DISK_C, 9);
	REFUSED("this machine has no node x", NODE_JOIN({DISK_C}, .replaces = "x"));
}

static void the_name_of_a_missing_disk_is_free(void)
{
	join_two_disks();
	stop(UNIT(NODE_B));
	EXPECT(!unlink(DISK_B));
	SUCCEEDS(NODE_JOIN(NEW_FILE(DISK_C), .name = NODE_B));
	EXPECT(serves(NODE_A, DISK_A) && serves(NODE_B, DISK_C));
}

static void a_registered_store_gets_no_second_name(void)
{
	join_two_disks();
	stop(UNIT(NODE_B));
	faults.register_error = META_EUNREACHABLE;
	FAILS("could not be registered", NODE_JOIN(NEW_FILE(DISK_C), .replaces = NODE_B));
	faults.register_error = 0;
	stop(UNIT(NODE_B));
	REFUSED("holds the store of node " NODE_B, NODE_JOIN({DISK_B}));
}

/* --- a divided disk --- */

static void write_divided_disk(void)
{
	write_disk(DISK_D, CONTENT_KNOWN);
	write_store(PART(1), 8);
	write_store(PART(2), 9);
}

static void wrong_options_divide_no_disk(void)
{
	char name[XBD_NAME_MAX] = "";

	join_two_disks();
	write_disk(DISK_D, CONTENT_NONE);
	REFUSED("cannot be combined", DIVIDE(2, .replaces = NODE_B));
	REFUSED("cannot be combined", DIVIDE(2, .store.file_size = DISK_BYTES));
	REFUSED("at most", DIVIDE(2, .name = memset(name, 'x', XBD_NAME_MAX - 2)));
	snprintf(name, sizeof(name), "%.20s:7200", world.newcomer->address);
	REFUSED("leave out the port", DIVIDE(2, .listen = name));
	SUCCEEDS(DIVIDE(2, .listen = world.newcomer->address));
	EXPECT(serves("host2-2", PART(1)) && serves("host2-3", PART(2)));
}

static void only_force_divides_a_used_disk(void)
{
	join_two_disks();
	write_disk(DISK_D, CONTENT_DATA);
	REFUSED("already contains", DIVIDE(2));
	SUCCEEDS(DIVIDE(2, .store.force = true, .name = "d"));
	EXPECT(serves("d-1", PART(1)) && serves("d-2", PART(2)));
}

static void only_force_destroys_the_stores_of_a_divided_disk(void)
{
	join_two_disks();
	write_divided_disk();
	REFUSED("among 2 stores already", DIVIDE(3));
	REFUSED("add --stores 2", DIVIDE(0));
	REFUSED("add --stores 2", DIVIDE(0, .store.force = true));
	SUCCEEDS(DIVIDE(2, .store.force = true, .name = "d"));
	EXPECT(serves("d-1", PART(1)) && !has_store(PART(1), (struct xbd_uuid){{8}}));
	REFUSED("in use", DIVIDE(3, .store.force = true));
}

static void a_divided_disk_from_another_machine_keeps_its_stores(void)
{
	join_two_disks();
	write_divided_disk();
	SUCCEEDS(DIVIDE(2));
	EXPECT(serves("host2-2", PART(1)) && has_store(PART(1), (struct xbd_uuid){{8}}));
	EXPECT(serves("host2-3", PART(2)) && has_store(PART(2), (struct xbd_uuid){{9}}));
}

static void the_stores_of_a_divided_disk_take_no_used_name(void)
{
	join_two_disks();
	SUCCEEDS(NODE_JOIN(NEW_FILE(DISK_C), .name = "d-2"));
	write_divided_disk();
	REFUSED("another store on this machine is node d-2", DIVIDE(2, .name = "d"));
	SUCCEEDS(DIVIDE(2, .name = "e"));
	REFUSED("node e-1, which keeps its name", DIVIDE(2, .name = "f"));
	EXPECT(serves("d-2", DISK_C) && serves("e-1", PART(1)) && serves("e-2", PART(2)));
}

static void each_store_of_a_divided_disk_gets_the_class(void)
{
	join_two_disks();
	write_disk(DISK_D, CONTENT_NONE);
	SUCCEEDS(DIVIDE(2, .name = "d", .class = "fast"));
	EXPECT(!strcmp(find_node("d-1")->record.class, "fast"));
	EXPECT(!strcmp(find_node("d-2")->record.class, "fast"));
}

/* --- a host with a new address --- */

static void join_at_second_address(void)
{
	join_two_disks();
	snprintf(world.newcomer->second_address, INET6_ADDRSTRLEN, SECOND_ADDRESS);
	SUCCEEDS(NODE_JOIN(NEW_FILE(DISK_C), .name = "c", .listen = SECOND_ADDRESS));
}

/* Its NIC may only be down. */
static void only_replace_moves_a_node_whose_address_is_absent(void)
{
	join_at_second_address();
	*world.newcomer->second_address = 0;
	SUCCEEDS(COMMAND(.disks = {DISK_A, DISK_B}));
	EXPECT(is_at("c", SECOND_ADDRESS) && !newcomer_count_stops(UNIT("c")));
	SUCCEEDS(COMMAND(.replace = true));
	EXPECT(is_at("c", world.newcomer->address) && serves("c", DISK_C));
}

static void a_node_at_another_address_of_the_host_is_left_alone(void)
{
	join_at_second_address();
	stop(UNIT("c"));
	renumber(world.newcomer);
	invite();
	SUCCEEDS(COMMAND(.replace = true));
	EXPECT(serves(NODE_A, DISK_A) && serves(NODE_B, DISK_B));
	EXPECT(is_at("c", SECOND_ADDRESS) && !newcomer_runs(UNIT("c")));
}

static void a_host_does_not_take_back_a_node_that_has_moved(void)
{
	struct node *n;

	change_address();
	n = find_node(NODE_B);
	n->host = world.host;
	snprintf(n->record.addr, sizeof(n->record.addr), "%.20s:7200", n->host->address);
	SUCCEEDS(COMMAND(.replace = true));
	EXPECT(serves(NODE_A, DISK_A) && is_at(NODE_B, world.host->address));
}

static void a_host_that_moves_registers_no_removed_node(void)
{
	change_address();
	remove_node(NODE_B);
	SUCCEEDS(COMMAND(.replace = true));
	EXPECT(serves(NODE_A, DISK_A) && !find_node(NODE_B));
}

static void a_host_that_moves_formats_no_unlisted_disk(void)
{
	struct content_label label;

	change_address();
	EXPECT(content_read_label(DISK_B, &label));
	disk_write(DISK_B, CONTENT_NONE, &label);
	SUCCEEDS(COMMAND(.replace = true));
	EXPECT(serves(NODE_A, DISK_A) && !content_read_label(DISK_B, &label));
}

/* --- the units of a host --- */

static void a_witness_is_stopped_only_to_follow_its_host(void)
{
	const struct join_command *join = COMMAND(.is_witness = true, .replace = true);
	char unit[96];

	snprintf(unit, sizeof(unit), "xbd-witness@%s.service", world.newcomer->address);
	SUCCEEDS(join);
	SUCCEEDS(join);
	EXPECT(newcomer_runs(unit) && !newcomer_count_stops(unit));
	renumber(world.newcomer);
	invite();
	SUCCEEDS(join);
	EXPECT(!newcomer_runs(unit) && is_at(SITE_WITNESS, world.newcomer->address));
}

static void no_disk_is_formatted_without_the_agent(void)
{
	const struct join_command *join = COMMAND(.disks = {DISK_A});

	faults.failing_verb = "enable";
	FAILS(UNIT_AGENT " failed to start", join);
	faults.failing_verb = "start";
	FAILS(UNIT_AGENT " failed to start", join);
	EXPECT(access(DISK_A, F_OK));
}

static void a_host_without_etcd_learns_how_to_vote(void)
{
	faults.lacks_etcd = true;
	SUCCEEDS(COMMAND(.disks = {DISK_A}));
	EXPECT(has_printed("install the package xbd-cluster"));
	faults.lacks_etcd = false;
	SUCCEEDS(COMMAND(.disks = {DISK_A}));
	EXPECT(!has_printed("install the package xbd-cluster"));
}

static void play(const char *name, void (*run)(void))
{
	scenario = name;
	start_joins(name);
	run();
	end_joins();
}

#define PLAY(name) play(#name, name)

void play_disks(void)
{
	PLAY(a_disk_with_data_is_not_formatted);
	PLAY(nothing_is_formatted_for_a_node_that_cannot_start);
	PLAY(a_repeat_keeps_the_store_and_its_daemon);
	PLAY(force_formats_only_a_store_that_is_not_in_use);
	PLAY(a_clone_of_an_unregistered_store_becomes_no_node);
	PLAY(a_clone_stops_a_host_before_any_disk_is_formatted);
	PLAY(a_node_keeps_its_class_unless_another_is_given);
	PLAY(a_node_is_registered_with_all_its_addresses);
	PLAY(a_new_disk_does_not_take_the_name_of_a_node_on_another_host);
	PLAY(a_slow_flush_is_reported);
	PLAY(a_failed_registration_fails_the_command);
	PLAY(a_working_disk_is_not_replaced);
	PLAY(a_wrong_replacement_stops_no_node);
	PLAY(the_name_of_a_missing_disk_is_free);
	PLAY(a_registered_store_gets_no_second_name);
	PLAY(wrong_options_divide_no_disk);
	PLAY(only_force_divides_a_used_disk);
	PLAY(only_force_destroys_the_stores_of_a_divided_disk);
	PLAY(a_divided_disk_from_another_machine_keeps_its_stores);
	PLAY(the_stores_of_a_divided_disk_take_no_used_name);
	PLAY(each_store_of_a_divided_disk_gets_the_class);
	PLAY(only_replace_moves_a_node_whose_address_is_absent);
	PLAY(a_node_at_another_address_of_the_host_is_left_alone);
	PLAY(a_host_does_not_take_back_a_node_that_has_moved);
	PLAY(a_host_that_moves_registers_no_removed_node);
	PLAY(a_host_that_moves_formats_no_unlisted_disk);
	PLAY(a_witness_is_stopped_only_to_follow_its_host);
	PLAY(no_disk_is_formatted_without_the_agent);
	PLAY(a_host_without_etcd_learns_how_to_vote);
}
