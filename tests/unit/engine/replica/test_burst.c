/* SPDX-License-Identifier: BSD-2-Clause */
/* When the journal waits for the other parts of a large write. */
#include "rig.h"

#define FLUSH (8 * MS)

static struct disk_watch watch;
static uint64_t seq;

static int setup(void **state)
{
	struct rig *g;

	rig_setup(state);
	g = *state;
	watch = (struct disk_watch){0};
	watch.kind[DISK_FLUSH].latency_ns = FLUSH;
	g->cfg.disk = &watch;
	g->cfg.data_bytes = 8u << 20;
	rig_restart(g);
	rig_pass(g, 100 * GRACE);
	rig_own(g, ALICE, 5, true);
	return 0;
}

/* Returns for how many writes the journal waits afterwards. */
static uint32_t send_part(struct rig *g)
{
	struct xbd_send w = rig_write(XBD_VER(5, ++seq), 0, XBD_OP_BLOCKS);

	rig_send(g, ALICE, &w);
	return g->st->held_for;
}

static void commit(struct rig *g)
{
	assert_int_equal(g->st->held_for, 0);
	fake_end_all(g->st);
	rig_flush(g);
}

static void send_without_wait(struct rig *g, unsigned parts)
{
	while (parts--)
		assert_int_equal(send_part(g), 0);
	commit(g);
}

static void the_journal_waits_for_as_many_parts_as_before(void **state)
{
	struct rig *g = *state;

	send_without_wait(g, 8);
	for (unsigned i = 1; i <= 8; i++) {
		assert_int_equal(send_part(g), i % 8);
		rig_pass(g, MS / 2);
	}
	commit(g);
}

static void single_parts_wait_only_once(void **state)
{
	struct rig *g = *state;

	send_without_wait(g, 8);
	send_part(g);
	rig_pass(g, FLUSH / 2 - 1);
	assert_int_equal(g->st->held_for, 1);
	rig_pass(g, 1);
	commit(g);
	send_without_wait(g, 1);
}

static void a_slow_burst_waits_one_flush_time_in_all(void **state)
{
	struct rig *g = *state;

	send_without_wait(g, 8);
	for (unsigned i = 1; i <= 4; i++) {
		assert_int_equal(send_part(g), i);
		rig_pass(g, FLUSH / 4);
	}
	send_without_wait(g, 4);
}

static void a_fast_disk_never_waits(void **state)
{
	watch.kind[DISK_FLUSH].latency_ns = MS / 2;
	watch.kind[DISK_READ].latency_ns = FLUSH;
	send_without_wait(*state, 8);
	send_without_wait(*state, 8);
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)

int main(void)
{
	static const struct CMUnitTest tests[] = {
		T(the_journal_waits_for_as_many_parts_as_before),
		T(single_parts_wait_only_once),
		T(a_slow_burst_waits_one_flush_time_in_all),
		T(a_fast_disk_never_waits),
	};

	return cmocka_run_group_tests_name("replica-burst", tests, NULL, NULL);
}
