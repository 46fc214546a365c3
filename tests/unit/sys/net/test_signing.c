/* SPDX-License-Identifier: BSD-2-Clause */
/* Which key a storage node answers with, and to whom it says what about its keys. */
#include "pair.h"

#include <sys/socket.h>
#include <unistd.h>

#define STORE_PORT  27217
#define CLIENT_PORT 27218

static const struct xbd_keyring one = {
	.key[1] = {{11, 12}}, .fingerprint[1] = 0x1111, .live = 2, .use = 1};
static const struct xbd_keyring both = {.key = {{{0}}, {{11, 12}}, {{21, 22}}},
					.fingerprint = {0, 0x1111, 0x2222},
					.live = 6,
					.use = 1};
static struct xbd_keyring two; /* both are known, the second signs */

static struct loop loop;
static struct end store, client;
static uint32_t to_store;

static int start(void **state)
{
	char why[256];

	two = both;
	two.use = 2;
	assert_int_equal(loop_init(&loop, 256, 8), 0);
	assert_int_equal(end_open(&store, &loop, XBD_SIDE_STORE, AF_INET, STORE_PORT, 0, why), 0);
	assert_int_equal(end_open(&client, &loop, XBD_SIDE_CLIENT, AF_INET, CLIENT_PORT, 0, why),
			 0);
	net_set_keyring(store.net, &one);
	net_set_keyring(client.net, &one);
	to_store = net_peer_add(client.net, (void *)&store.addr, sizeof(store.addr));
	return 0;
}

static int stop(void **state)
{
	net_close(client.net);
	net_close(store.net);
	for (int i = 0; i < 4; i++)
		assert_int_equal(loop_turn(&loop, false), 0);
	loop_free(&loop);
	return 0;
}

static void ask(unsigned packets)
{
	struct xbd_send s = {.type = XBD_T_INFO, .sender = XBD_SLOT_NONE};

	net_send(client.net, &to_store, 1, &s);
	run_until(&loop, &store, packets);
}

/* The store speaks to the client without being asked again. */
static void speak(unsigned packets, uint8_t key)
{
	struct xbd_send s = {.type = XBD_T_STALE, .sender = XBD_SLOT_NONE};

	net_send(store.net, &store.last.from, 1, &s);
	run_until(&loop, &client, packets);
	assert_int_equal(client.last.h.key, key);
}

static void a_node_answers_with_the_key_it_was_asked_with(void **state)
{
	ask(1);
	speak(1, 1);
	net_set_keyring(store.net, &both); /* the node knows the new key first */
	speak(2, 1);
	net_set_keyring(client.net, &both);
	ask(2);
	speak(3, 1);
	net_set_keyring(client.net,
			&two); /* the side that asks takes the new one, for answers too */
	speak(3, 1);
	ask(3);
	speak(4, 2);
}

/* Recorded before the new key was in use, sent again from where it came from. */
static void old_packets_do_not_bring_the_old_key_back(void **state)
{
	struct net_info info;

	net_set_keyring(store.net, &both);
	net_set_keyring(client.net, &two);
	ask(1);
	net_set_keyring(client.net, &both); /* signs with the old one */
	ask(2);
	net_set_keyring(client.net, &two);
	speak(1, 2);
	net_get_info(store.net, &info);
	assert_true(info.key[2].in_use && !info.key[1].in_use);
}

/* A question by a socket of its own: bytes of the answer's body, -1 = no answer. */
static int keys_of(const struct xbd_keyring *kr, struct xbd_msg *m, struct xbd_keys *keys,
		   int turns)
{
	struct xbd_send s = {.type = XBD_T_KEYS, .sender = XBD_SLOT_NONE, .stamp = 5};
	int fd = socket(AF_INET, SOCK_DGRAM, 0);
	uint8_t pkt[sizeof(struct xbd_hdr) + XBD_CONTROL_MAX];
	struct codec_iter it;
	const uint8_t *body;
	struct xbd_hdr h;
	uint32_t len;
	ssize_t n = -1;

	codec_begin(&it, &s, kr, 1024);
	assert_true(codec_next(&it, &h, &body, &len));
	assert_int_equal(connect(fd, (void *)&store.addr, sizeof(struct sockaddr_in)), 0);
	assert_int_equal(send(fd, &h, sizeof(h), 0), sizeof(h));
	for (int i = 0; i < turns && n < 0; i++) {
		assert_int_equal(loop_turn(&loop, false), 0);
		n = recv(fd, pkt, sizeof(pkt), MSG_DONTWAIT);
	}
	close(fd);
	if (n < 0)
		return -1;
	assert_int_equal(codec_decode(m, pkt, (size_t)n, kr, XBD_SIDE_CLIENT), XBD_V_ACCEPTED);
	assert_int_equal(m->h.key, kr->use);
	assert_int_equal(m->h.stamp & XBD_STAMP_MASK, 5);
	if (m->body_len)
		memcpy(keys, m->body, sizeof(*keys));
	return (int)m->body_len;
}

/* From many ports, while the client is silent: what is meant for him does not go to them. */
static void strangers_do_not_take_the_place_of_others(void **state)
{
	struct xbd_keyring none;
	struct xbd_keys keys;
	struct xbd_msg m;

	codec_keyring_public(&none);
	ask(1);
	for (int i = 0; i < 1500; i++)
		(void)keys_of(&none, &m, &keys, 1);
	speak(1, 1);
}

static void packets_with_other_keys_are_refused(void **state)
{
	struct net_info info;
	struct xbd_keyring kr;

	kr = one;
	kr.key[1].k[1]++;
	net_set_keyring(client.net, &kr);
	ask(0);
	codec_keyring_public(&kr);
	net_set_keyring(client.net, &kr);
	ask(0);
	for (int i = 0; i < 20; i++)
		assert_int_equal(loop_turn(&loop, false), 0);
	net_get_info(store.net, &info);
	assert_int_equal(store.packets, 0);
	assert_int_equal(info.unauthentic, 2);
}

static void who_has_a_key_learns_about_all(void **state)
{
	static const uint8_t here[16] = {[10] = 0xff, 0xff, 127, 0, 0, 1};
	struct xbd_keys keys;
	struct xbd_msg m;

	net_set_keyring(store.net, &both);
	ask(1);
	assert_int_equal(keys_of(&one, &m, &keys, 1000), sizeof(keys));
	assert_int_equal(keys.known, 6);
	assert_int_equal(keys.fingerprint[1], 0x1111);
	assert_int_equal(keys.fingerprint[2], 0x2222);
	assert_int_equal(keys.heard, 2);
	assert_memory_equal(keys.from[1], here, 16);
	assert_int_equal(keys_of(&two, &m, &keys, 1000), sizeof(keys));
	assert_int_equal(keys.heard, 2); /* this question is no use of a key */
}

static void a_stranger_learns_only_that_he_is_one(void **state)
{
	struct timespec pause = {.tv_nsec = 3000000};
	struct xbd_keyring none, wrong = one;
	struct xbd_keys keys;
	struct xbd_msg m;
	struct net_counters before, after;

	codec_keyring_public(&none);
	nanosleep(&pause, NULL);
	assert_int_equal(keys_of(&none, &m, &keys, 1000), 0);
	assert_int_equal(XBD_STATUS(m.h.stamp), XBD_S_INVALID);
	wrong.key[1].k[0]++;
	assert_int_equal(keys_of(&wrong, &m, &keys, 1000), -1);
	ask(1);
	net_set_keyring(client.net, &none); /* in the name of a friend: nothing changes for him */
	net_get_counters(store.net, &before);
	for (int i = 0; i < 100; i++) {
		struct xbd_send s = {.type = XBD_T_KEYS, .sender = XBD_SLOT_NONE};

		net_send(client.net, &to_store, 1, &s);
	}
	for (int i = 0; i < 20; i++)
		assert_int_equal(loop_turn(&loop, false), 0);
	net_get_counters(store.net, &after);
	assert_int_equal(after.rx_packets - before.rx_packets, 100);
	assert_in_range(after.tx_packets - before.tx_packets, 0, 50); /* answers are rare */
	net_set_keyring(client.net, &one);
	speak(1, 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_node_answers_with_the_key_it_was_asked_with,
						start, stop),
		cmocka_unit_test_setup_teardown(old_packets_do_not_bring_the_old_key_back, start,
						stop),
		cmocka_unit_test_setup_teardown(strangers_do_not_take_the_place_of_others, start,
						stop),
		cmocka_unit_test_setup_teardown(packets_with_other_keys_are_refused, start, stop),
		cmocka_unit_test_setup_teardown(who_has_a_key_learns_about_all, start, stop),
		cmocka_unit_test_setup_teardown(a_stranger_learns_only_that_he_is_one, start, stop),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
