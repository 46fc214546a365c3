/* SPDX-License-Identifier: BSD-2-Clause */
/* A node with two addresses, at one of which another daemon replies. Time and replies are scripted.
 */
#include <unistd.h>

#include "pair.h"
#include "sys/net/path_switch.h"

struct fixture {
	struct loop loop;
	struct net *net;
	struct peer_paths *paths;
	int sink[2]; /* take the probes */
};

static const struct xbd_uuid own = {{1}}, other = {{2}};

static void ignore_change(void *ctx, uint32_t peer, bool has_new_address)
{
}

static int start(void **state)
{
	static const struct net_ops ops = {.rx = end_rx, .path_changed = ignore_change};
	static struct fixture f;
	struct net_config cfg = {.transport = NET_UDP, .side = XBD_SIDE_CLIENT};
	struct addresses list = {.n = 2};
	char why[256];
	uint32_t peer;

	for (unsigned a = 0; a < list.n; a++) {
		socklen_t len = sizeof(struct sockaddr_in);

		list.at[a] = loopback(AF_INET, 0);
		f.sink[a] = socket(AF_INET, SOCK_DGRAM, 0);
		assert_int_equal(bind(f.sink[a], (struct sockaddr *)&list.at[a], len), 0);
		assert_int_equal(getsockname(f.sink[a], (struct sockaddr *)&list.at[a], &len), 0);
	}
	cfg.listen = loopback(AF_INET, 0);
	assert_int_equal(loop_init(&f.loop, 256, 16), 0);
	assert_int_equal(net_open(&f.net, &f.loop, &cfg, &ops, NULL, why), 0);
	peer = net_peer_add(f.net, (struct sockaddr *)list.at, sizeof(*list.at));
	net_peer_set_addresses(f.net, peer, &list, &own);
	f.paths = f.net->peers.peer[peer].paths;
	*state = &f;
	return 0;
}

static int stop(void **state)
{
	struct fixture *f = *state;

	net_close(f->net);
	for (int i = 0; i < 4; i++)
		loop_turn(&f->loop, false);
	loop_free(&f->loop);
	close(f->sink[0]);
	close(f->sink[1]);
	return 0;
}

static void survey(struct fixture *f, const struct xbd_uuid *first, const struct xbd_uuid *second)
{
	for (unsigned round = 0; round < 3; round++) {
		path_note_request(&f->paths->choice, loop_now(&f->loop));
		for (unsigned a = 0; a < 2; a++) {
			const struct xbd_info info = {.store = a ? *second : *first};
			struct xbd_msg m = {.h = {.type = XBD_T_INFO_R,
						  .ver = PROBE_VER,
						  .stamp = loop_now(&f->loop) & XBD_STAMP_MASK},
					    .body = (const uint8_t *)&info,
					    .body_len = sizeof(info),
					    .from = f->paths->handle[a]};

			assert_true(path_switch_take_message(f->net, &m, 0));
		}
		f->loop.now_ns += NS_S / 2;
		paths_tick(&f->net->paths, loop_now(&f->loop));
	}
}

static bool accepts_ack(struct fixture *f, unsigned address)
{
	struct xbd_msg m = {.h.type = XBD_T_ACK, .from = f->paths->handle[address]};

	return !path_switch_take_message(f->net, &m, 0) && m.from == f->paths->peer;
}

static void one_daemon_is_heard_at_both_addresses(void **state)
{
	survey(*state, &own, &own);
	assert_true(accepts_ack(*state, 0) && accepts_ack(*state, 1));
}

static void another_daemon_at_a_further_address_is_not_heard(void **state)
{
	survey(*state, &own, &other);
	assert_true(accepts_ack(*state, 0));
	assert_false(accepts_ack(*state, 1));
}

static void another_store_at_the_first_address_is_left(void **state)
{
	struct fixture *f = *state;

	survey(f, &other, &own);
	assert_int_equal(f->paths->choice.active.address, 1);
	assert_true(accepts_ack(f, 1));
	assert_false(accepts_ack(f, 0));
}

static void a_foreign_address_that_is_still_active_is_not_heard(void **state)
{
	struct fixture *f = *state;

	f->paths->choice.address[0].is_foreign = true;
	assert_false(accepts_ack(f, 0));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(one_daemon_is_heard_at_both_addresses, start, stop),
		cmocka_unit_test_setup_teardown(another_daemon_at_a_further_address_is_not_heard,
						start, stop),
		cmocka_unit_test_setup_teardown(another_store_at_the_first_address_is_left, start,
						stop),
		cmocka_unit_test_setup_teardown(a_foreign_address_that_is_still_active_is_not_heard,
						start, stop),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
