/* SPDX-License-Identifier: BSD-2-Clause */
/* A relayed write from an owner through a head's daemon to two targets. */
#include "pair.h"

#include "sys/net/private.h"
#include "proto/relay.h"

#define BLOCKS 20u /* more packets than one GSO send takes */

static struct end owner, node[3];
static struct xbd_place place;

static void head_rx(void *ctx, const struct xbd_msg *m)
{
	end_rx(ctx, m);
	net_forward(node[0].net, m, &place);
}

static uint32_t open_end(struct end *e, struct loop *l, uint8_t key)
{
	static const struct net_ops head_ops = {.rx = head_rx};
	struct xbd_keyring kr = {.live = 1u << key, .use = key};
	struct net_config cfg = {.transport = NET_UDP,
				 .side = e == &owner ? XBD_SIDE_CLIENT : XBD_SIDE_STORE,
				 .listen = loopback(AF_INET, 0),
				 .frag_len = XBD_FRAG_MIN,
				 .keys = &kr};
	char why[NET_WHY];

	memset(e, 0, sizeof(*e));
	assert_int_equal(net_open(&e->net, l, &cfg, e == node ? &head_ops : &end_ops, e, why), 0);
	udp_address(e->net->udp, 0, &e->addr);
	return net_peer_add(owner.net, (struct sockaddr *)&e->addr, sizeof(e->addr));
}

static void relay(uint8_t key)
{
	static uint8_t data[BLOCKS * XBD_BLOCK_SIZE];
	static const uint32_t crc[BLOCKS] = {[BLOCKS - 1] = 0xc0ffee};
	struct xbd_send s = {.type = XBD_T_WRITE,
			     .sender = XBD_SLOT_NONE,
			     .count = BLOCKS,
			     .ver = XBD_VER(2, 1),
			     .body = data,
			     .body_len = sizeof(data),
			     .crc = crc,
			     .relayed = true};
	uint32_t peer[3];
	struct loop l;

	for (size_t i = 0; i < sizeof(data); i++)
		data[i] = (uint8_t)(i % 251);
	assert_int_equal(loop_init(&l, 64, 16), 0);
	open_end(&owner, &l, key);
	for (unsigned i = 0; i < 3; i++) {
		peer[i] = open_end(&node[i], &l, key);
		place.to[i] = peer_endpoint(&owner.net->peers.peer[peer[i]].key);
		assert_int_equal(net_remote_address(owner.net, peer[i]).port, 0);
	}
	s.commit = xbd_relay_make(0, 0x6);
	net_send(owner.net, peer, 3, &s);
	for (unsigned i = 0; i < 3; i++) {
		run_until(&l, &node[i], 4 * BLOCKS);
		assert_memory_equal(node[i].data, data, sizeof(data));
		assert_int_equal(node[i].last.h.crc, 0xc0ffee);
	}
	assert_int_equal(owner.net->count.tx_packets, 4 * BLOCKS);
	for (unsigned i = 0; i < 3; i++)
		net_close(node[i].net);
	net_close(owner.net);
	loop_free(&l);
}

static void a_write_is_sent_once_and_reaches_all(void **state)
{
	relay(1);
}

static void a_sealed_write_is_sealed_again_by_the_head(void **state)
{
	relay(1 | XBD_KEY_SEALS);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_write_is_sent_once_and_reaches_all),
		cmocka_unit_test(a_sealed_write_is_sealed_again_by_the_head),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
