/* SPDX-License-Identifier: BSD-2-Clause */
/* Messages over loopback UDP sockets: all sizes, both families, refusals, errors. */
#include "pair.h"

#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "sys/net/private.h"

#define STORE_PORT  27117
#define CLIENT_PORT 27118
#define OTHER_PORT  27116

struct fixture {
	struct loop loop;
	struct end store, client;
	uint32_t to_store;
};

static uint8_t data[DATA_MAX];
static uint32_t crc[XBD_OP_BLOCKS];

static bool start(struct fixture *f, int family, uint32_t frag_len)
{
	char why[256];
	int err;

	memset(f, 0, sizeof(*f));
	assert_int_equal(loop_init(&f->loop, 256, 8), 0);
	err = end_open(&f->store, &f->loop, XBD_SIDE_STORE, family, STORE_PORT, frag_len, why);
	if (err) {
		print_message("%s\n", why);
		loop_free(&f->loop);
		return false;
	}
	assert_int_equal(
		end_open(&f->client, &f->loop, XBD_SIDE_CLIENT, family, CLIENT_PORT, frag_len, why),
		0);
	f->to_store = net_peer_add(f->client.net, (void *)&f->store.addr, sizeof(f->store.addr));
	assert_int_not_equal(f->to_store, UINT32_MAX);
	return true;
}

static void stop(struct fixture *f)
{
	net_close(f->client.net);
	net_close(f->store.net);
	for (int i = 0; i < 4; i++)
		assert_int_equal(loop_turn(&f->loop, false), 0);
	loop_free(&f->loop);
}

static struct xbd_send info_request(void)
{
	return (struct xbd_send){.type = XBD_T_INFO, .sender = XBD_SLOT_NONE, .stamp = 77};
}

static struct xbd_send write_request(unsigned blocks)
{
	struct xbd_send s = {.type = XBD_T_WRITE,
			     .sender = XBD_SLOT_NONE,
			     .count = (uint16_t)blocks,
			     .shard = 3,
			     .ver = XBD_VER(1, 5),
			     .body = data,
			     .body_len = blocks * XBD_BLOCK_SIZE,
			     .crc = crc};

	for (unsigned i = 0; i < sizeof(data); i++)
		data[i] = (uint8_t)(i * 7 + i / 256);
	return s;
}

static void answer(struct fixture *f)
{
	struct xbd_info body = {.boot = 9};
	struct xbd_send s = {.type = XBD_T_INFO_R,
			     .body = &body,
			     .body_len = sizeof(body),
			     .stamp = XBD_STAMP(f->store.last.h.stamp, 0)};

	net_send(f->store.net, &f->store.last.from, 1, &s);
	memset(&body, 0xee, sizeof(body)); /* not needed any more */
}

static void a_question_is_answered_to_its_sender(int family)
{
	struct fixture f;
	struct xbd_send s = info_request();
	const struct xbd_info *got = (const void *)f.client.data;

	if (!start(&f, family, 0))
		return;
	net_send(f.client.net, &f.to_store, 1, &s);
	run_until(&f.loop, &f.store, 1);
	answer(&f);
	run_until(&f.loop, &f.client, 1);
	assert_int_equal(f.client.last.h.type, XBD_T_INFO_R);
	assert_int_equal(f.client.last.h.stamp, 77);
	assert_int_equal(f.client.last.from, f.to_store);
	assert_int_equal(got->boot, 9);
	assert_int_equal(f.store.ends, 1);
	stop(&f);
}

static void ipv4(void **state)
{
	a_question_is_answered_to_its_sender(AF_INET);
}

static void ipv6(void **state)
{
	a_question_is_answered_to_its_sender(AF_INET6);
}

static void operations_of_all_sizes_arrive_whole(void **state)
{
	static const uint32_t lens[] = {1024, 2048, 4096};
	struct fixture f;

	for (unsigned k = 0; k < 3; k++) {
		unsigned want = 0;

		assert_true(start(&f, AF_INET, lens[k]));
		for (unsigned blocks = 1; blocks <= XBD_OP_BLOCKS; blocks = blocks * 2 + (k & 1)) {
			struct xbd_send s = write_request(blocks);

			memset(f.store.data, 0, sizeof(f.store.data));
			net_send(f.client.net, &f.to_store, 1, &s);
			want += s.body_len / lens[k];
			run_until(&f.loop, &f.store, want);
			assert_memory_equal(f.store.data, data, s.body_len);
		}
		stop(&f);
	}
}

static void fragments_that_are_there_already_are_not_sent(void **state)
{
	struct xbd_units have = {{0x0f, 0}};
	struct xbd_send s = write_request(2);
	struct fixture f;

	assert_true(start(&f, AF_INET, 1024));
	s.skip = &have;
	net_send(f.client.net, &f.to_store, 1, &s);
	run_until(&f.loop, &f.store, 4);
	assert_memory_equal(f.store.data + 4096, data + 4096, 4096);
	stop(&f);
}

static void many_messages_of_one_turn_leave_in_few_calls(void **state)
{
	struct xbd_send s = info_request();
	struct net_counters c;
	struct fixture f;

	assert_true(start(&f, AF_INET, 0));
	for (unsigned i = 0; i < 200; i++)
		net_send(f.client.net, &f.to_store, 1, &s);
	run_until(&f.loop, &f.store, 200);
	net_get_counters(f.client.net, &c);
	assert_int_equal(c.tx_packets, 200);
	assert_int_equal(c.tx_bytes, 200 * 64);
	assert_true(c.tx_calls <= 2);
	net_get_counters(f.store.net, &c);
	assert_int_equal(c.verdict[XBD_V_ACCEPTED], 200);
	stop(&f);
}

static void start_two_stores(struct fixture *f, struct end *other, uint32_t to[2])
{
	char why[256];

	assert_true(start(f, AF_INET, 4096));
	assert_int_equal(end_open(other, &f->loop, XBD_SIDE_STORE, AF_INET, OTHER_PORT, 4096, why),
			 0);
	to[0] = f->to_store;
	to[1] = net_peer_add(f->client.net, (void *)&other->addr, sizeof(other->addr));
}

/* On the loopback interface a GSO send stays one datagram. */
static void small_writes_of_one_turn_are_one_send_to_each_peer(void **state)
{
	static struct end other;
	struct xbd_send s = write_request(1), ask = info_request();
	struct net_counters c;
	struct fixture f;
	uint32_t to[2];

	start_two_stores(&f, &other, to);
	for (unsigned i = 0; i < 12; i++)
		net_send(f.client.net, to, 2, &s);
	net_send(f.client.net, &to[1], 1, &ask);
	net_send(f.client.net, &to[1], 1, &s); /* not for the first peer, nor behind a question */
	run_until(&f.loop, &other, 14);
	run_until(&f.loop, &f.store, 12);
	assert_memory_equal(f.store.data, data, s.body_len);
	assert_memory_equal(other.data, data, s.body_len);
	net_get_counters(f.store.net, &c);
	assert_int_equal(c.wakeups, 1);
	net_close(other.net);
	stop(&f);
}

static void only_a_short_queue_is_deferred_and_its_data_is_copied(void **state)
{
	struct xbd_send s = write_request(1);
	uint8_t reused[XBD_BLOCK_SIZE];
	struct fixture f;

	assert_true(start(&f, AF_INET, 1024));
	s.body = memcpy(reused, data, sizeof(reused));
	s.body_stays = true;
	net_send(f.client.net, &f.to_store, 1, &s);
	assert_true(net_defer_flush(f.client.net));
	memset(reused, 0, sizeof(reused));
	run_until(&f.loop, &f.store, 4);
	assert_memory_equal(f.store.data, data, sizeof(reused));
	for (unsigned i = 0; i < 16; i++)
		net_send(f.client.net, &f.to_store, 1, &s);
	assert_false(net_defer_flush(f.client.net));
	stop(&f);
}

/* Fan-out and the relay send to the remote replicas first, and then to the local one. */
static void writes_to_a_local_and_a_remote_peer_are_one_send_to_each(void **state)
{
	static struct end other;
	struct xbd_send s = write_request(1);
	struct net_counters c;
	struct fixture f;
	uint32_t to[2];

	start_two_stores(&f, &other, to);
	assert_true(f.client.net->peers.peer[to[1]].is_local);
	f.client.net->peers.peer[to[0]].is_local = false;
	for (unsigned i = 0; i < 6; i++) {
		net_send(f.client.net, &to[0], 1, &s);
		net_send(f.client.net, &to[1], 1, &s);
		net_send(f.client.net, to, 2, &s);
	}
	run_until(&f.loop, &other, 12);
	run_until(&f.loop, &f.store, 12);
	assert_memory_equal(f.store.data, data, s.body_len);
	assert_memory_equal(other.data, data, s.body_len);
	net_get_counters(f.store.net, &c);
	assert_int_equal(c.wakeups, 1);
	net_get_counters(other.net, &c);
	assert_int_equal(c.wakeups, 1);
	net_close(other.net);
	stop(&f);
}

static void reads_of_one_turn_are_few_sends_to_each_peer(void **state)
{
	static struct end other;
	struct xbd_send s = {.type = XBD_T_READ,
			     .sender = XBD_SLOT_NONE,
			     .shard = 3,
			     .count = 1,
			     .ver = XBD_VER(1, 1)};
	struct net_counters c;
	struct fixture f;
	uint32_t to[2];

	start_two_stores(&f, &other, to);
	for (s.block = 0; s.block < 80; s.block++)
		net_send(f.client.net, &to[s.block % 2], 1, &s);
	run_until(&f.loop, &other, 40);
	run_until(&f.loop, &f.store, 40);
	assert_int_equal(f.store.last.h.block, 78);
	assert_int_equal(other.last.h.block, 79);
	net_get_counters(f.client.net, &c);
	assert_int_equal(c.tx_packets, 80);
	net_get_counters(f.store.net, &c);
	assert_int_equal(c.wakeups, 2);
	net_close(other.net);
	stop(&f);
}

static void acks_of_several_shards_are_one_send(void **state)
{
	struct xbd_send s = {.type = XBD_T_ACK, .count = 1, .ver = XBD_VER(1, 1)};
	struct net_counters c;
	struct fixture f;
	uint32_t to;

	assert_true(start(&f, AF_INET, 0));
	to = net_peer_add(f.store.net, (void *)&f.client.addr, sizeof(f.client.addr));
	for (s.shard = 1; s.shard <= 16; s.shard++)
		net_send(f.store.net, &to, 1, &s);
	run_until(&f.loop, &f.client, 16);
	assert_int_equal(f.client.last.h.shard, 16);
	net_get_counters(f.client.net, &c);
	assert_int_equal(c.wakeups, 1);
	stop(&f);
}

static void refused_packets_are_counted_by_reason(void **state)
{
	uint8_t junk[64] = {XBD_MAGIC, XBD_VERSION + 1};
	struct net_counters c;
	struct fixture f;
	struct xbd_send s = info_request();
	int fd = socket(AF_INET, SOCK_DGRAM, 0);

	assert_true(start(&f, AF_INET, 0));
	sendto(fd, junk, sizeof(junk), 0, (void *)&f.store.addr, sizeof(struct sockaddr_in));
	sendto(fd, junk, 10, 0, (void *)&f.store.addr, sizeof(struct sockaddr_in));
	sendto(fd, junk, 0, 0, (void *)&f.store.addr, sizeof(struct sockaddr_in));
	net_send(f.client.net, &f.to_store, 1, &s);
	run_until(&f.loop, &f.store, 1);
	net_get_counters(f.store.net, &c);
	assert_int_equal(c.verdict[XBD_V_VERSION], 1);
	assert_int_equal(c.verdict[XBD_V_SHORT], 2);
	close(fd);
	stop(&f);
}

/* They are more than the buffers that the kernel has for them at first, and than there can be. */
static void datagrams_that_come_all_at_once_are_all_received(void **state)
{
	uint8_t junk[10] = {0};
	struct net_counters c;
	struct fixture f;
	int fd = socket(AF_INET, SOCK_DGRAM, 0);

	assert_true(start(&f, AF_INET, 0));
	for (unsigned round = 1; round <= 2; round++) {
		for (unsigned i = 0; i < 500; i++)
			assert_int_equal(sendto(fd, junk, sizeof(junk), 0, (void *)&f.store.addr,
						sizeof(struct sockaddr_in)),
					 sizeof(junk));
		for (unsigned i = 0; i < 1000; i++)
			assert_int_equal(loop_turn(&f.loop, false), 0);
		net_get_counters(f.store.net, &c);
		assert_int_equal(c.verdict[XBD_V_SHORT], 500 * round);
	}
	close(fd);
	stop(&f);
}

static void another_key_is_refused(void **state)
{
	struct xbd_keyring kr = {.live = 1 << 1, .use = 1, .key[1] = {{1, 2}}};
	struct xbd_send s = info_request();
	struct net_counters c;
	struct fixture f;

	assert_true(start(&f, AF_INET, 0));
	net_set_keyring(f.store.net, &kr);
	net_send(f.client.net, &f.to_store, 1, &s);
	net_flush(f.client.net);
	net_set_keyring(f.client.net, &kr);
	net_send(f.client.net, &f.to_store, 1, &s);
	run_until(&f.loop, &f.store, 1);
	net_get_counters(f.store.net, &c);
	assert_int_equal(c.verdict[XBD_V_KEY], 1);
	stop(&f);
}

static void errors_name_what_to_do(void **state)
{
	struct net_config cfg = {.side = XBD_SIDE_STORE, .interface = "no-such-if"};
	struct fixture f;
	struct end second;
	struct net *n;
	char why[256];

	assert_true(start(&f, AF_INET, 0));
	assert_int_equal(end_open(&second, &f.loop, XBD_SIDE_STORE, AF_INET, STORE_PORT, 0, why),
			 -EADDRINUSE);
	assert_non_null(strstr(why, " is in use"));
	cfg.listen = loopback(AF_INET, STORE_PORT);
	assert_true(net_open(&n, &f.loop, &cfg, &end_ops, NULL, why) < 0);
	assert_non_null(strstr(why, "no-such-if"));
	cfg.interface = NULL;
	cfg.frag_len = 1000;
	assert_int_equal(net_open(&n, &f.loop, &cfg, &end_ops, NULL, why), -EINVAL);
	stop(&f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(ipv4),
		cmocka_unit_test(ipv6),
		cmocka_unit_test(operations_of_all_sizes_arrive_whole),
		cmocka_unit_test(fragments_that_are_there_already_are_not_sent),
		cmocka_unit_test(many_messages_of_one_turn_leave_in_few_calls),
		cmocka_unit_test(small_writes_of_one_turn_are_one_send_to_each_peer),
		cmocka_unit_test(only_a_short_queue_is_deferred_and_its_data_is_copied),
		cmocka_unit_test(writes_to_a_local_and_a_remote_peer_are_one_send_to_each),
		cmocka_unit_test(reads_of_one_turn_are_few_sends_to_each_peer),
		cmocka_unit_test(acks_of_several_shards_are_one_send),
		cmocka_unit_test(refused_packets_are_counted_by_reason),
		cmocka_unit_test(datagrams_that_come_all_at_once_are_all_received),
		cmocka_unit_test(another_key_is_refused),
		cmocka_unit_test(errors_name_what_to_do),
	};

	return cmocka_run_group_tests_name("net-udp", tests, NULL, NULL);
}
