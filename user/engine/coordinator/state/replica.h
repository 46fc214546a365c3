/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * How far a replica has come in this epoch. If its node restarts, a new epoch begins, and every
 * replica of the shard starts over:
 *
 *	ASKED -> PROMISED -> VOTER --------------> SYNCED_VOTER
 *	                 \-> LEARNER -> JOINED --> SYNCED_LEARNER
 *
 * A replica that does not hold the shard is told to create it before it can promise. The table in
 * replica.c has all steps.
 */
#ifndef XBD_CO_REPLICA_H
#define XBD_CO_REPLICA_H

#include <stdbool.h>
#include <stdint.h>

struct co_replica;
struct co_shard;

/* The order matters: later ones can do all that earlier ones can. */
enum co_replica_state {
	REPLICA_ASKED,		/* was asked for its promise */
	REPLICA_BLANK,		/* does not hold the shard: it is to be created there */
	REPLICA_OTHER_VOLUME,	/* holds a shard of another volume under this number */
	REPLICA_CREATED,	/* has created the shard, and is asked for its promise again */
	REPLICA_PROMISED,	/* a witness, or one that is no member any more, stays like that */
	REPLICA_LEARNER,	/* may lack acknowledged writes: is told to JOIN, and then filled */
	REPLICA_VOTER,		/* was synced last: decides with the others what the volume holds */
	REPLICA_JOINED,		/* is being filled */
	REPLICA_SYNCED_VOTER,	/* holds every acknowledged write */
	REPLICA_SYNCED_LEARNER, /* holds every acknowledged write now, too */
	REPLICA_STATES
};

enum co_replica_event {
	REPLICA_HAS_NO_SHARD,
	REPLICA_HAS_OTHER_VOLUME,
	REPLICA_HAS_CREATED,
	REPLICA_HAS_PROMISED,
	REPLICA_IS_TO_VOTE,
	REPLICA_IS_TO_LEARN,
	REPLICA_HAS_JOINED,
	REPLICA_HAS_SYNCED,
	REPLICA_EVENTS
};

/* The event must be allowed in the state that the replica is in. */
void co_replica_advance(struct co_shard *sh, uint8_t slot, enum co_replica_event event);
bool co_replica_may(const struct co_replica *r, enum co_replica_event event);
/* A new epoch: nothing is known of it. */
void co_replica_start_over(struct co_replica *r);

#endif
