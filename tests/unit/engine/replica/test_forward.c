/* SPDX-License-Identifier: BSD-2-Clause */
/* The head of a relay: what it forwards, and to which addresses. The replica has slot 2. */
#include "rig.h"

#include "proto/relay.h"

#define SLOT 2u

static struct xbd_send peer(struct rig *g, uint32_t epoch, uint32_t slot, uint16_t port)
{
	struct xbd_send s = rig_ask(g, XBD_T_PEER, epoch);

	s.block = slot;
	s.count = port;
	s.ver2 = 0x01;
	s.commit = 0x02ull << 56;
	return s;
}

static void announce(struct rig *g, uint32_t epoch, uint32_t slot, uint16_t port)
{
	struct xbd_send s = peer(g, epoch, slot, port);

	rig_send(g, ALICE, &s);
	assert_int_equal(rig_sent(g, XBD_T_PEER_R, ALICE)->s.block, slot);
}

/* Is a write that names this head forwarded? It is stored and acknowledged either way. */
static bool is_forwarded(struct rig *g, uint32_t from, uint64_t ver, uint8_t head)
{
	struct xbd_send s = rig_write(ver, 3, 1);
	unsigned before = g->forwarded;

	s.commit = xbd_relay_make(head, 7 & ~(1u << head));
	rig_send(g, from, &s);
	fake_end_all(g->st);
	rig_flush(g);
	assert_int_equal(rig_sent(g, XBD_T_ACK, ALICE)->s.ver, ver);
	return g->forwarded > before;
}

static void only_the_head_forwards_and_only_what_the_owner_sent(void **state)
{
	struct rig *g = *state;

	rig_own(g, ALICE, 5, true);
	announce(g, 5, 0, 7117);
	assert_false(is_forwarded(g, ALICE, XBD_VER(5, 1), 0));
	assert_false(is_forwarded(g, BOB, XBD_VER(5, 2), SLOT));
	assert_true(is_forwarded(g, ALICE, XBD_VER(5, 3), SLOT));
	assert_int_equal(g->place.to[0].port, __builtin_bswap16(7117));
	assert_true(g->place.to[0].a.b[0] == 1 && g->place.to[0].a.b[15] == 2);
	assert_int_equal(g->place.to[1].port, 0);
}

static void a_late_address_does_not_replace_a_newer_one(void **state)
{
	struct rig *g = *state;
	struct xbd_send late, beyond;

	rig_own(g, ALICE, 5, true);
	late = peer(g, 5, 0, 1000);
	announce(g, 5, 0, 2000);
	beyond = peer(g, 5, XBD_REPLICAS_MAX, 3000);
	rig_send(g, ALICE, &late);
	rig_send(g, ALICE, &beyond);
	rig_silent(g);
	assert_true(is_forwarded(g, ALICE, XBD_VER(5, 1), SLOT));
	assert_int_equal(g->place.to[0].port, __builtin_bswap16(2000));
}

static void addresses_end_with_their_epoch(void **state)
{
	struct rig *g = *state;

	rig_own(g, ALICE, 5, true);
	announce(g, 5, 0, 7117);
	rig_own(g, ALICE, 6, true);
	assert_false(is_forwarded(g, ALICE, XBD_VER(6, 1), SLOT));
	announce(g, 6, 1, 7118);
	assert_true(is_forwarded(g, ALICE, XBD_VER(6, 2), SLOT));
	assert_int_equal(g->place.to[0].port, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)
		T(only_the_head_forwards_and_only_what_the_owner_sent),
		T(a_late_address_does_not_replace_a_newer_one),
		T(addresses_end_with_their_epoch),
#undef T
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
