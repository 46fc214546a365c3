/* SPDX-License-Identifier: BSD-2-Clause */
/* The steps that a replica can take in an epoch. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "engine/coordinator/state/state.h"

static struct co co = {.now = 5};
static struct co_shard sh = {.co = &co};
static struct co_replica *const replica = &sh.replica[1];

/* All `n` events are allowed, in this order. */
static void advance(const enum co_replica_event *events, unsigned n)
{
	co_replica_start_over(replica);
	for (unsigned i = 0; i < n; i++) {
		assert_true(co_replica_may(replica, events[i]));
		co_replica_advance(&sh, 1, events[i]);
	}
}

static void a_voter_is_synced_without_joining(void **state)
{
	advance((enum co_replica_event[]){REPLICA_HAS_PROMISED, REPLICA_IS_TO_VOTE}, 2);
	assert_false(co_replica_may(replica, REPLICA_HAS_JOINED));
	co_replica_advance(&sh, 1, REPLICA_HAS_SYNCED);
	assert_int_equal(replica->state, REPLICA_SYNCED_VOTER);
	assert_int_equal(replica->synced_at, 5);
}

static void a_learner_is_synced_only_after_it_has_joined(void **state)
{
	advance((enum co_replica_event[]){REPLICA_HAS_PROMISED, REPLICA_IS_TO_LEARN}, 2);
	assert_false(co_replica_may(replica, REPLICA_HAS_SYNCED));
	co_replica_advance(&sh, 1, REPLICA_HAS_JOINED);
	co_replica_advance(&sh, 1, REPLICA_HAS_SYNCED);
	assert_int_equal(replica->state, REPLICA_SYNCED_LEARNER);
}

static void a_blank_node_gets_the_shard_before_it_promises(void **state)
{
	advance((enum co_replica_event[]){REPLICA_HAS_NO_SHARD, REPLICA_HAS_CREATED,
					  REPLICA_HAS_PROMISED},
		3);
	assert_int_equal(replica->state, REPLICA_PROMISED);
}

/* A node that restarts, or says another thing, is not taken back by an event: only an epoch is. */
static void a_promise_is_given_once_in_an_epoch(void **state)
{
	for (unsigned s = REPLICA_PROMISED; s < REPLICA_STATES; s++) {
		replica->state = (enum co_replica_state)s;
		assert_false(co_replica_may(replica, REPLICA_HAS_PROMISED));
		assert_false(co_replica_may(replica, REPLICA_HAS_NO_SHARD));
		assert_false(co_replica_may(replica, REPLICA_HAS_CREATED));
	}
	co_replica_start_over(replica);
	assert_true(co_replica_may(replica, REPLICA_HAS_PROMISED));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_voter_is_synced_without_joining),
		cmocka_unit_test(a_learner_is_synced_only_after_it_has_joined),
		cmocka_unit_test(a_blank_node_gets_the_shard_before_it_promises),
		cmocka_unit_test(a_promise_is_given_once_in_an_epoch),
	};

	return cmocka_run_group_tests_name("coordinator-replica", tests, NULL, NULL);
}
