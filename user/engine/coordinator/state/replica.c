/* SPDX-License-Identifier: BSD-2-Clause */
/* The steps that a replica can take, and no others. */
#include "engine/coordinator/state/replica.h"

#include "engine/coordinator/state/state.h"

/* X(from, event, to) */
#define TRANSITIONS(X)                                                                             \
	X(ASKED, HAS_NO_SHARD, BLANK)                                                              \
	X(CREATED, HAS_NO_SHARD, BLANK)                                                            \
	X(BLANK, HAS_OTHER_VOLUME, OTHER_VOLUME)                                                   \
	X(BLANK, HAS_CREATED, CREATED)                                                             \
	X(OTHER_VOLUME, HAS_CREATED, CREATED)                                                      \
	X(ASKED, HAS_PROMISED, PROMISED)                                                           \
	X(BLANK, HAS_PROMISED, PROMISED)                                                           \
	X(OTHER_VOLUME, HAS_PROMISED, PROMISED)                                                    \
	X(CREATED, HAS_PROMISED, PROMISED)                                                         \
	X(PROMISED, IS_TO_VOTE, VOTER)                                                             \
	X(PROMISED, IS_TO_LEARN, LEARNER)                                                          \
	X(LEARNER, HAS_JOINED, JOINED)                                                             \
	X(VOTER, HAS_SYNCED, SYNCED_VOTER)                                                         \
	X(JOINED, HAS_SYNCED, SYNCED_LEARNER)

/* REPLICA_ASKED = there is no such step: only a new epoch leads there. */
static const uint8_t next_state[REPLICA_STATES][REPLICA_EVENTS] = {
#define X(from, event, to) [REPLICA_##from][REPLICA_##event] = REPLICA_##to,
	TRANSITIONS(X)
#undef X
};

bool co_replica_may(const struct co_replica *r, enum co_replica_event event)
{
	XBD_ASSERT(r->state < REPLICA_STATES && event < REPLICA_EVENTS);
	return next_state[r->state][event] != REPLICA_ASKED;
}

void co_replica_advance(struct co_shard *sh, uint8_t slot, enum co_replica_event event)
{
	struct co_replica *r = &sh->replica[slot];

	XBD_ASSERT(co_replica_may(r, event));
	r->state = next_state[r->state][event];
	if (event == REPLICA_HAS_SYNCED)
		r->synced_at = sh->co->now;
}

void co_replica_start_over(struct co_replica *r)
{
	r->state = REPLICA_ASKED;
}
