/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Disks that hold stores already: whose they are, and when they are refused. They are files with
 * only a superblock. Mocks replace the network, except for sockets of this test on loopback.
 */
#include <arpa/inet.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>

#include <cmocka.h>

#include "control/meta/snapshot.h"
#include "engine/store/format.h"
#include "ops/host/content.h"
#include "ops/members/adopt.h"
#include "ops/members/registry.h"

#define MOCK(type, name, ...)                                                                      \
	__typeof__(name) __wrap_##name, __real_##name;                                             \
	type __wrap_##name(__VA_ARGS__)

#define HERE  "127.0.0.1"
#define THERE "192.0.2.2"
#define FILES "a", "b", "backup", "b-0.conf", "c-0.conf"

static char dir[32], why[CONF_WHY_MAX];
static struct site site;
static struct host host;
static struct meta_node node;
static struct node_live live;
static struct registry registry;

static struct {
	bool has_agent, has_node, has_caller;
	char disabled[64];
} mock;

MOCK(bool, addresses_find_absent, const char *list, char absent[XBD_ADDR_TEXT])
{
	return !strstr(list, HERE);
}

MOCK(int, channel_connect, struct channel *c, const char *from, const char *to, uint16_t port)
{
	return mock.has_agent && !strcmp(to, THERE) ? 0 : -ETIMEDOUT;
}

MOCK(void, wire_call_run, const struct xbd_keyring *kr, struct wire_call *calls, unsigned n,
     unsigned timeout_ms, struct meta *locks, const int *stop_fd)
{
	for (unsigned i = 0; i < n; i++)
		calls[i].err = mock.has_node ? 0 : -ECONNREFUSED;
}

MOCK(bool, ports_await_caller, const struct ports_held *p, const char *own, unsigned timeout_ms,
     char from[INET6_ADDRSTRLEN])
{
	snprintf(from, INET6_ADDRSTRLEN, THERE);
	return mock.has_caller;
}

/* The backup is empty, but for these two. */
MOCK(int, meta_cluster_get, struct meta *m, struct meta_cluster *out)
{
	*out = (struct meta_cluster){.uuid = registry.cluster};
	return 0;
}

MOCK(int, meta_node_list, struct meta *m, struct meta_node **out, size_t *n)
{
	*out = malloc(sizeof(node));
	**out = node;
	*n = 1;
	return 0;
}

static int run_systemctl(const char *const *words)
{
	snprintf(mock.disabled, sizeof(mock.disabled), "%s", words[2]);
	return 0;
}

static void put_text(const char *path, const char *text)
{
	FILE *f = fopen(path, "w");

	assert_non_null(f);
	fputs(text, f);
	fclose(f);
}

/* From engine/store/internal.h, whose names clash with those of control/. */
void page_seal(const struct fmt_super *sb, void *page, uint32_t magic);

static void put_store(const char *path, uint8_t store, uint8_t cluster, unsigned copy)
{
	struct fmt_super sb = {
		.version = FMT_VERSION, .seq = copy, .uuid = {{store}}, .cluster = {{cluster}}};
	int fd = open(path, O_WRONLY | O_CREAT, 0600);

	memcpy(&sb.uuid8, sb.uuid.b, sizeof(sb.uuid8));
	page_seal(&sb, &sb, FMT_SUPER_MAGIC);
	assert_int_equal(pwrite(fd, &sb, sizeof(sb), (off_t)copy * FMT_SUPER_STEP), sizeof(sb));
	assert_int_equal(ftruncate(fd, 128 << 20), 0);
	close(fd);
}

/* Cluster 1 has the node b-0, with store 7, on host b. The file "a" holds that store. */
static int start(void **state)
{
	json_auto_t *roster = json_pack("{s:[{s:s, s:s}, {s:s, s:s}]}", "hosts", "name", "b",
					"address", THERE, "name", "c", "address", HERE);

	snprintf(dir, sizeof(dir), "/tmp/xbd-disks-XXXXXX");
	if (!mkdtemp(dir) || chdir(dir))
		return -1;
	memset(&mock, 0, sizeof(mock));
	site.cl = (struct cluster){.conf = &site.conf};
	snprintf(site.conf.run_dir, sizeof(site.conf.run_dir), "%s", dir);
	node = (struct meta_node){.name = "b-0", .addr = THERE ":7117", .store = {{7}}};
	live = (struct node_live){.err = -ETIMEDOUT};
	registry = (struct registry){.cluster = {{1}}, .nodes = {&node, 1, &live}};
	host = (struct host){.dir = ".", .inv.name = "c"};
	put_store("a", 7, 1, 0);
	put_text("backup", "{\"xbd-records\": 1, \"records\": {}, \"crc32c\": 0}");
	return cluster_hosts_parse(roster, &registry.hosts);
}

static int end(void **state)
{
	for (const char *const *file = (const char *[]){FILES, NULL}; *file; file++)
		unlink(*file);
	cluster_hosts_free(&registry.hosts);
	inventory_free(&host.inv);
	return chdir("/") || rmdir(dir);
}

static void assert_keeping_comes_first(const char *way)
{
	const char *keeps = strstr(site.cl.why, way), *destroys = strstr(site.cl.why, "--force");

	assert_true(keeps && destroys && keeps < destroys);
}

static void a_foreign_store_is_offered_for_adoption(void **state)
{
	struct newcomer n = {.disks = (const char *[]){"b"}, .ndisks = 1};

	put_store("b", 8, 2, 1); /* the first superblock is lost */
	assert_int_equal(preflight_disks(&site, &n, &registry.cluster), -ERR_UNSAFE);
	assert_keeping_comes_first("--adopt");
	assert_int_equal(registry_check_disk(&site.cl, &registry, "b", NULL), -ERR_UNSAFE);
	assert_keeping_comes_first("--adopt");
	put_store("b", 8, 1, 2); /* the newest one counts */
	n.force = true;
	assert_int_equal(preflight_disks(&site, &n, &registry.cluster), 0);
	assert_false(n.overwrites[0]);
}

static int identify(unsigned disks, const char *backup, struct xbd_uuid *uuid)
{
	struct newcomer n = {
		.disks = (const char *[]){"b", "a"}, .ndisks = disks, .backup = backup};

	*uuid = (struct xbd_uuid){0};
	return adopt_identify(&site, &n, uuid);
}

static void only_stores_and_a_backup_of_one_cluster_are_adopted(void **state)
{
	struct xbd_uuid uuid;

	assert_int_equal(identify(1, NULL, &uuid), -EINVAL);
	put_store("b", 8, 0, 0);
	assert_int_equal(identify(2, "backup", &uuid), 0);
	assert_true(uuid_equal(&uuid, &registry.cluster));
	put_store("b", 8, 2, 0);
	assert_int_equal(identify(1, NULL, &uuid), 0);
	assert_int_equal(uuid.b[0], 2);
	assert_int_equal(identify(2, NULL, &uuid), -EINVAL);
	assert_int_equal(identify(1, "backup", &uuid), -EINVAL);
	assert_int_equal(identify(1, "a", &uuid), -XBD_EFORMAT);
}

static void any_sign_of_life_stops_an_adoption(void **state)
{
	bool *const signs[] = {&mock.has_agent, &mock.has_node, &mock.has_caller};
	const struct newcomer n = {.address = HERE, .backup = "backup"};

	for (unsigned i = 0; i < 3; i++) {
		assert_int_equal(adopt_check_gone(&site, &n, NULL), 0);
		*signs[i] = true;
		assert_int_equal(adopt_check_gone(&site, &n, NULL), -ERR_UNSAFE);
		assert_non_null(strstr(site.cl.why, THERE));
		*signs[i] = false;
	}
}

/* On loopback, the data has arrived when send() returns. */
static bool hears(int type, const char *data, const char *own)
{
	struct ports_held p = {{-1, -1, -1}, -1};
	int fd = socket_listen(type, HERE, 0), peer = socket(AF_INET, type, 0);
	char from[INET6_ADDRSTRLEN];
	struct sockaddr_in addr;
	socklen_t len = sizeof(addr);
	bool is_heard;

	*(type == SOCK_STREAM ? &p.tcp[1] : &p.udp) = fd;
	assert_false(getsockname(fd, (struct sockaddr *)&addr, &len) ||
		     connect(peer, (struct sockaddr *)&addr, len));
	assert_int_equal(send(peer, data, strlen(data), 0), strlen(data));
	is_heard = __real_ports_await_caller(&p, own, 200, from);
	close(peer);
	ports_release(&p);
	return is_heard;
}

static void only_xbd_or_etcd_on_another_host_is_a_caller(void **state)
{
	assert_true(hears(SOCK_STREAM, "\x16", THERE));
	assert_true(hears(SOCK_DGRAM, "\xbd", THERE));
	assert_false(hears(SOCK_STREAM, "", THERE));
	assert_false(hears(SOCK_DGRAM, "scan", THERE));
	assert_false(hears(SOCK_STREAM, "\x16", HERE));
}

static void a_store_moves_only_if_its_node_has_stopped(void **state)
{
	assert_int_equal(registry_check_disk(&site.cl, &registry, "a", NULL), 0);
	assert_int_equal(registry_check_disk(&site.cl, &registry, "a", "c-0"), -XBD_EEXISTS);
	assert_int_equal(registry_check_disk(&site.cl, &registry, NULL, "b-0"), -XBD_EEXISTS);
	live = (struct node_live){.answers = true, .here = true};
	assert_int_equal(registry_check_disk(&site.cl, &registry, "a", NULL), -XBD_EEXISTS);
	live.info.flags = XBD_INFO_FAILED;
	assert_int_equal(registry_check_disk(&site.cl, &registry, "a", NULL), -EBUSY);
	live = (struct node_live){.answers = true}; /* another store has its address */
	assert_int_equal(registry_check_disk(&site.cl, &registry, "a", NULL), 0);
}

static void add_seat(struct server_seat seat)
{
	char path[XBD_NAME_MAX + 8];

	snprintf(path, sizeof(path), "%s.conf", seat.name);
	put_text(path, "");
	host.known.seat[host.known.seats++] = seat;
}

static void a_moved_store_keeps_its_name_and_a_free_port(void **state)
{
	node.store.b[15] = 1; /* it has lost metadata since it was registered */
	inventory_add_file(&host.inv, "a");
	assert_int_equal(registry_name_stores(&registry, &host, HERE, why), 1);
	assert_string_equal(host.known.seat[0].name, "b-0");
	assert_int_equal(host.known.seat[0].port, 7117);
	assert_int_equal(registry_name_stores(&registry, &host, HERE, why), 0);
	host.known.seats = 0;
	add_seat((struct server_seat){"c-0", {{9}}, .port = 7117, .address = HERE});
	assert_int_equal(registry_name_stores(&registry, &host, HERE, why), 1);
	assert_int_equal(host.known.seat[1].port, 0);
	assert_string_equal(host.known.seat[1].address, HERE);
}

static void seats_that_contradict_the_metadata_are_released(void **state)
{
	add_seat((struct server_seat){"c-0", {{9}}});
	assert_false(registry_release_seats(&site.cl, &registry, &host, run_systemctl));
	add_seat((struct server_seat){"b-0", {{7}}}); /* its disk has left */
	assert_true(registry_release_seats(&site.cl, &registry, &host, run_systemctl));
	assert_string_equal(mock.disabled, "xbdd@b-0.service");
	assert_true(access("b-0.conf", F_OK) && !access("c-0.conf", F_OK));

	inventory_add_file(&host.inv, "a");
	put_text("b-0.conf", "");
	assert_false(registry_release_seats(&site.cl, &registry, &host, run_systemctl));
	host.known.seat[0].store = node.store; /* as 4f86350b names a moved disk */
	assert_true(registry_release_seats(&site.cl, &registry, &host, run_systemctl));
	assert_string_equal(mock.disabled, "xbdd@c-0.service");
}

static void a_new_disk_avoids_the_name_of_a_node_that_has_moved(void **state)
{
	const json_t *roster = registry.hosts.roster;

	snprintf(node.name, sizeof(node.name), "c-0");
	assert_true(host_keeps_node(roster, registry.hosts.at[0].record, &node));
	assert_false(host_keeps_node(roster, registry.hosts.at[1].record, &node));
	put_store("b", 8, 0, 0);
	inventory_add_file(&host.inv, "b");
	assert_int_equal(host_plan(&host, why, sizeof(why)), 0);
	assert_int_equal(registry_avoid_name(&registry, &host, why), 1);
	assert_int_equal(host_plan(&host, why, sizeof(why)), 0);
	assert_int_equal(registry_avoid_name(&registry, &host, why), 0);
	assert_string_equal(host.plan.seat[0].name, "c-1");
	assert_int_equal(host.plan.seat[0].port, 7117);
}

static void disks_are_told_apart_by_file_system_and_inode(void **state)
{
	put_text("a", "a");
	put_text("b", "b");
	assert_true(preflight_is_same_disk("a", "./a"));
	assert_false(preflight_is_same_disk("a", "b"));
	assert_false(preflight_is_same_disk("a", "missing"));
	assert_false(preflight_is_same_disk("/proc", "/sys")); /* both are inode 1 */
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, end)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_foreign_store_is_offered_for_adoption),
		TEST(only_stores_and_a_backup_of_one_cluster_are_adopted),
		TEST(any_sign_of_life_stops_an_adoption),
		TEST(only_xbd_or_etcd_on_another_host_is_a_caller),
		TEST(a_store_moves_only_if_its_node_has_stopped),
		TEST(a_moved_store_keeps_its_name_and_a_free_port),
		TEST(seats_that_contradict_the_metadata_are_released),
		TEST(a_new_disk_avoids_the_name_of_a_node_that_has_moved),
		TEST(disks_are_told_apart_by_file_system_and_inode),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
