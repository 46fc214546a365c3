/* SPDX-License-Identifier: BSD-2-Clause */
/* The daemon gives the replica the time at which a message was taken, not that of its loop. */
#include "rig.h"

#include "serve/node/private.h"

const struct net_ops node_opening_ops;

/* The sanitizers keep the daemon's table of callbacks, and with it these names. */
uint64_t background_charge_listing(struct background *b, uint64_t now_ns, uint64_t took_ns)
{
	fail();
	return 0;
}

void node_administer(void *ctx, const struct xbd_hdr *request, struct xbd_info *info)
{
	fail();
}

static void a_stall_backdates_no_lease(void **state)
{
	static struct node_daemon d;
	struct rig *g = *state;
	struct xbd_msg lease = {
		.h = {.type = XBD_T_LEASE,
		      .shard = SHARD,
		      .sender = XBD_SLOT_NONE,
		      .ver = XBD_VER(5, 1000)},
		.from = ALICE,
	};
	uint64_t arrived;

	rig_own(g, ALICE, 5, true);
	d.replica = g->r;
	d.serves = true;
	d.daemon.loop.now_ns = g->now; /* long ago */
	arrived = loop_clock();
	assert_true(arrived > g->now);
	node_net_ops.rx(&d, &lease);
	rig_sent(g, XBD_T_LEASED, ALICE);
	assert_true(replica_lease_left(g->r, SHARD, arrived) >= GRACE);
	g->now = loop_clock();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_stall_backdates_no_lease, rig_setup,
						rig_teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
