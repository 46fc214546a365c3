/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Where copies of a write go: the placement table, which nobody ever sees half changed, and
 * replicas whose way is not known.
 */
#include <bpf/bpf.h>
#include <pthread.h>

#include "fanout_tap.h"

#include "sys/net/offload/fanout.h"
#include "sys/net/peer/peers.h"

#define WRITES	  100000u
#define SWAPS	  2000u
#define SWAPPERS  16u
#define MORE_ROWS 1024u /* than the first table holds */

static struct fanout *fan;
static int placement, table[2];
static struct peers ends;
static struct net_place places[2];
static bool stop;
static unsigned swaps;

/* A change waits until no program uses the old table any more: many take turns at waiting. */
static void *swap(void *arg)
{
	while (!__atomic_load_n(&stop, __ATOMIC_RELAXED)) {
		unsigned n = __atomic_fetch_add(&swaps, 1, __ATOMIC_RELAXED);
		uint32_t zero = 0;

		if (bpf_map_update_elem(placement, &zero, &table[n % 2], BPF_ANY))
			return (void *)1;
	}
	return NULL;
}

/* The newest map of that name, which is of the program loaded last. */
static int find_map(const char *name)
{
	struct bpf_map_info info;
	uint32_t id = 0, len;
	int found = -1, fd;

	while (!bpf_map_get_next_id(id, &id)) {
		fd = bpf_map_get_fd_by_id(id);
		len = sizeof(info);
		memset(&info, 0, sizeof(info));
		if (fd < 0 || bpf_obj_get_info_by_fd(fd, &info, &len) || strcmp(info.name, name)) {
			close(fd);
			continue;
		}
		close(found);
		found = fd;
	}
	return found;
}

static void send_one(int fd, uint16_t port, uint64_t seq, uint32_t slots)
{
	struct xbd_hdr h = {
		.magic = XBD_MAGIC, .type = XBD_T_WRITE, .shard = SHARD, .ver = seq, .ver2 = slots};
	struct sockaddr_storage to = address(false, 2, port);

	assert_int_equal(sendto(fd, &h, sizeof(h), 0, (void *)&to, sizeof(struct sockaddr_in)),
			 sizeof(h));
}

/* Ports 7001..7003 in one table, 8001..8003 in the other. */
static void make_places(void)
{
	peers_free(&ends);
	assert_int_equal(peers_init(&ends, AF_INET, PEERS_MAX), 0);
	for (unsigned t = 0; t < 2; t++) {
		places[t].shard = SHARD;
		for (unsigned i = 0; i < XBD_REPLICAS_MAX; i++) {
			struct sockaddr_storage sa =
				address(false, 2, (uint16_t)(7001 + t * 1000 + i));
			struct peer_key key;

			peer_key_of(&key, (struct sockaddr *)&sa);
			places[t].peer[i] = i < 3 ? peers_get(&ends, &key, true) : PEER_NONE;
		}
	}
}

static uint8_t arrived[2][WRITES]; /* by table and packet: bit = slot */

static void note_arrivals(void)
{
	struct xbd_frame f;

	while (next_frame(&caught[0])) {
		const hdr_in_frame *h = packet_in(&caught[0], &f);
		unsigned port;

		if (!h || h->magic != XBD_MAGIC || !h->ver || h->ver >= WRITES)
			continue;
		port = XBD_NTOHS(f.dst_port);
		assert_true(port % 1000 >= 1 && port % 1000 <= 3);
		arrived[port > 8000][h->ver] |= (uint8_t)(1u << (port - 1) % 8);
	}
}

static int open_sender(void)
{
	struct offload_config hc = {.listen = address(false, 1, 4000)};
	socklen_t len = sizeof(hc.socket);
	struct reason why;
	int fd;

	assert_int_equal(setns(client_ns, CLONE_NEWNET), 0);
	fd = socket(AF_INET, SOCK_DGRAM, 0);
	assert_int_equal(bind(fd, (void *)&hc.listen, sizeof(struct sockaddr_in)), 0);
	assert_int_equal(getsockopt(fd, SOL_SOCKET, SO_COOKIE, &hc.socket, &len), 0);
	assert_true(ifaces_add(&hc.ifaces, if_nametoindex("c0")));
	assert_int_equal(fanout_open(&fan, &hc, &why), 0);
	assert_int_equal(setns(store_ns, CLONE_NEWNET), 0);
	return fd;
}

static bool has_row(uint32_t shard)
{
	struct xbd_place row;
	uint32_t zero = 0, id;
	bool is_found;
	int fd;

	assert_int_equal(bpf_map_lookup_elem(placement, &zero, &id), 0);
	fd = bpf_map_get_fd_by_id(id);
	is_found = !bpf_map_lookup_elem(fd, &shard, &row);
	close(fd);
	return is_found;
}

/* Both tables, made the way the daemon does, and ready to be put in again. */
static void make_tables(int fd)
{
	uint32_t zero = 0, id;

	placement = find_map("placement");
	assert_true(placement >= 0);
	for (unsigned t = 0; t < 2; t++) {
		struct net_place other = places[t];

		for (other.shard = SHARD + 1; other.shard <= SHARD + t * MORE_ROWS; other.shard++)
			assert_int_equal(fanout_set_places(fan, &ends, &other, 1), 0);
		if (t) /* the larger table has kept the row */
			assert_true(has_row(SHARD));
		assert_int_equal(fanout_set_places(fan, &ends, &places[t], 1), 0);
		assert_int_equal(bpf_map_lookup_elem(placement, &zero, &id), 0);
		table[t] = bpf_map_get_fd_by_id(id);
		assert_true(table[t] >= 0);
		for (uint16_t i = 0; i < 3; i++) /* the program learns the ways */
			send_one(fd, (uint16_t)(7001 + t * 1000 + i), 0, 0);
	}
}

static void nobody_sees_half_a_table(void **state)
{
	unsigned whole[2] = {0}, writes = 1;
	pthread_t thread[SWAPPERS];
	void *failed;
	int fd = open_sender();

	make_places();
	make_tables(fd);
	for (unsigned i = 0; i < SWAPPERS; i++)
		assert_int_equal(pthread_create(&thread[i], NULL, swap, NULL), 0);
	for (; writes < WRITES && (writes < 2000 || swaps < SWAPS); writes++) {
		struct timespec pause = {.tv_nsec = 200000};

		send_one(fd, 7001, writes, 7);
		note_arrivals();
		nanosleep(&pause, NULL);
	}
	stop = true;
	for (unsigned i = 0; i < SWAPPERS; i++) {
		pthread_join(thread[i], &failed);
		assert_null(failed);
	}
	note_arrivals();
	for (unsigned n = 1; n < writes; n++) {
		assert_int_equal(arrived[0][n] + arrived[1][n], 7);
		assert_true(!arrived[0][n] || !arrived[1][n]);
		whole[arrived[1][n] == 7]++;
	}
	print_message("%u swaps, %u writes by one table, %u by the other\n", swaps, whole[0],
		      whole[1]);
	assert_true(swaps >= SWAPS);
	assert_true(whole[0] && whole[1]);
	close(fd);
	fanout_close(fan);
}

static uint64_t counted(int fan_number)
{
	uint64_t n[XBD_FANOUT_END] = {0};

	fanout_counters(fan, n);
	return n[fan_number];
}

/* Ports that the next packets of the main socket go to, one bit each from 7001 on. */
static unsigned ports_reached(void)
{
	struct timespec pause = {.tv_nsec = 50000000};
	struct xbd_frame f;
	unsigned ports = 0;

	nanosleep(&pause, NULL);
	while (next_frame(&caught[0]))
		if (packet_in(&caught[0], &f) && XBD_NTOHS(f.src_port) == 4000)
			ports |= 1u << (XBD_NTOHS(f.dst_port) - 7001);
	return ports;
}

static void a_replica_that_is_not_reached_is_counted(void **state)
{
	int fd = open_sender();

	make_places();
	assert_int_equal(fanout_set_places(fan, &ends, &places[0], 1), 0);
	ports_reached();
	send_one(fd, 7001, 1, 7); /* no way is known yet */
	assert_int_equal(ports_reached(), 1);
	assert_int_equal(counted(XBD_FANOUT_UNREACHED), 2);
	send_one(fd, 7003, 1, 0);
	ports_reached();
	send_one(fd, 7001, 1, 7);
	assert_int_equal(ports_reached(), 5);
	assert_int_equal(counted(XBD_FANOUT_UNREACHED), 3);
	assert_int_equal(counted(XBD_FANOUT_COPIES), 1);
	memset(places[0].peer, 0xff, sizeof(places[0].peer));
	assert_int_equal(fanout_set_places(fan, &ends, &places[0], 1), 0);
	send_one(fd, 7001, 1, 7); /* a shard without a place */
	assert_int_equal(ports_reached(), 1);
	assert_int_equal(counted(XBD_FANOUT_ODD), 1);
	close(fd);
	fanout_close(fan);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(nobody_sees_half_a_table),
		cmocka_unit_test(a_replica_that_is_not_reached_is_counted),
	};
	int failed;

	if (!fan_set_up())
		return 1;
	failed = cmocka_run_group_tests_name("fan-out-table", tests, NULL, NULL);
	tear_down();
	return failed ? 1 : 0;
}
