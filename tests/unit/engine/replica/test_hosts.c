/* SPDX-License-Identifier: BSD-2-Clause */
/* The hosts that use a store, and their shutdown notices. */
#include "rig.h"

#include <stdlib.h>

#include "engine/replica/hosts.h"

#define CUT XBD_VER(1, 1u << 20)

static struct replica_hosts hosts;

static unsigned list_hosts(struct rig *g)
{
	replica_list_hosts(g->r, g->now, &hosts);
	return hosts.n;
}

static void assert_host(const struct replica_host *h, uint32_t peer, enum host_state state)
{
	assert_int_equal(h->address_len, sizeof(peer));
	assert_memory_equal(h->address, &peer, sizeof(peer));
	assert_int_equal(h->state, state);
}

static void notify(struct rig *g, uint32_t from, enum host_state state, const char *name)
{
	struct xbd_send s = host_encode_notice(state, name);

	s.shard = SHARD; /* the rig expects it in every reply */
	rig_send(g, from, &s);
	rig_sent(g, XBD_T_INFO_R, from);
}

static void ask_view(struct rig *g, uint64_t cut)
{
	struct xbd_send s = rig_ask(g, XBD_T_VIEW, 0);

	s.ver2 = cut;
	rig_send(g, BOB, &s);
	rig_sent(g, XBD_T_VIEW_R, BOB);
}

static void an_owner_uses_the_store_until_it_releases_or_stays_away(void **state)
{
	struct rig *g = *state;
	struct xbd_send release;

	assert_int_equal(list_hosts(g), 0);
	rig_own(g, ALICE, 2, true);
	rig_pass(g, 29000 * MS);
	assert_int_equal(list_hosts(g), 1);
	assert_host(hosts.at, ALICE, HOST_USES_NODE);
	rig_pass(g, 1000 * MS);
	assert_int_equal(list_hosts(g), 0);
	rig_lease(g, ALICE, 2, 0);
	assert_int_equal(list_hosts(g), 1);
	release = rig_ask(g, XBD_T_RELEASE, 2);
	rig_send(g, ALICE, &release);
	fake_end_all(g->st);
	assert_int_equal(list_hosts(g), 0);
	g->taken = g->nsent;
}

static void a_reader_of_a_snapshot_uses_it_until_its_host_has_shut_down(void **state)
{
	struct rig *g = *state;

	ask_view(g, 0);
	ask_view(g, CUT);
	assert_int_equal(list_hosts(g), 0);
	g->st->cut[g->st->ncuts++] = (struct xbd_cut){.ver = CUT, .flags = XBD_CUT_F_WHOLE};
	ask_view(g, CUT);
	notify(g, BOB, HOST_STOPPING, "");
	notify(g, ALICE, HOST_RELEASED, "");
	assert_int_equal(list_hosts(g), 3);
	assert_host(hosts.at, BOB, HOST_USES_NODE);
	notify(g, BOB, HOST_RELEASED, "");
	assert_int_equal(list_hosts(g), 2);
	assert_true(hosts.at[0].state == HOST_RELEASED && hosts.at[1].state == HOST_RELEASED);
}

static void the_last_notice_of_each_host_is_kept(void **state)
{
	struct rig *g = *state;

	notify(g, BOB, HOST_STOPPING_CLIENTS, "bob");
	notify(g, BOB, HOST_STOPPING_CLIENTS, "a-long-name-behind-the-same-nat");
	rig_pass(g, 1000 * MS);
	notify(g, BOB, HOST_RELEASED, "bob");
	assert_int_equal(list_hosts(g), 2);
	assert_host(&hosts.at[0], BOB, HOST_RELEASED);
	assert_string_equal(hosts.at[0].name, "bob");
	assert_int_equal(hosts.at[0].heard_at, g->now);
	assert_host(&hosts.at[1], BOB, HOST_STOPPING_CLIENTS);
	assert_string_equal(hosts.at[1].name, "a-long-name-behind-the-s");
}

static void a_full_table_keeps_the_hosts_that_still_send(void **state)
{
	struct rig *g = *state;

	for (uint32_t i = 0; i < 2 * REPLICA_HOSTS_MAX; i++) {
		notify(g, BOB, HOST_STOPPING_CLIENTS, "bob");
		rig_pass(g, MS);
		notify(g, 1000 + i, HOST_RELEASED, "");
		while (g->nsent)
			free(g->sent[--g->nsent].body);
		g->taken = 0;
	}
	assert_int_equal(list_hosts(g), REPLICA_HOSTS_MAX);
	assert_host(hosts.at, BOB, HOST_STOPPING_CLIENTS);
}

static void no_host_needs_a_store_without_shards(void **state)
{
	struct rig *g = *state;

	notify(g, BOB, HOST_STOPPING_CLIENTS, "bob");
	g->st->state[SHARD].retired = true;
	assert_int_equal(list_hosts(g), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(an_owner_uses_the_store_until_it_releases_or_stays_away),
		TEST(a_reader_of_a_snapshot_uses_it_until_its_host_has_shut_down),
		TEST(the_last_notice_of_each_host_is_kept),
		TEST(a_full_table_keeps_the_hosts_that_still_send),
		TEST(no_host_needs_a_store_without_shards),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
