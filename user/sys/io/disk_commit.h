/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * How small commits become durable on a device with a write cache: by RWF_DSYNC, or by a flush
 * after the writes. The first saves a round trip, but a device without FUA then gets a flush for
 * each write. So both are measured, again and again. Only speed depends on the choice. Pure.
 */
#ifndef XBD_IO_DISK_COMMIT_H
#define XBD_IO_DISK_COMMIT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/minmax.h"

#define COMMIT_SMALL_WRITES 4u	/* the data and the journal of two clients */
#define COMMIT_ROUND	    32u /* commits */
#define COMMIT_ROUNDS	    64u /* the second of them tries the other way */

/* Starts zeroed. */
struct commit_choice {
	bool prefers_sync;
	bool was_large;	 /* the last commit */
	uint32_t writes; /* begun since the last flush */
	uint32_t round, samples;
	uint64_t sum_ns, mean_ns; /* of this round; of the last one in the preferred way */
};

static inline bool commit_round_syncs(const struct commit_choice *c)
{
	return c->prefers_sync != (c->round == 1);
}

/* A write begins. Is it to have RWF_DSYNC? */
static inline bool commit_begin_write(struct commit_choice *c)
{
	return ++c->writes <= COMMIT_SMALL_WRITES && !c->was_large && commit_round_syncs(c);
}

/* A flush begins. Does its commit count as a sample? */
static inline bool commit_begin_flush(struct commit_choice *c, bool is_skipped)
{
	const uint32_t writes = c->writes;

	c->writes = 0;
	c->was_large = writes > COMMIT_SMALL_WRITES;
	return writes && !c->was_large && is_skipped == commit_round_syncs(c);
}

/* took_ns: its last write and its flush. */
static inline void commit_add_sample(struct commit_choice *c, uint64_t took_ns)
{
	/* One stall must not decide. */
	c->sum_ns += c->mean_ns ? min_u64(took_ns, 4 * c->mean_ns) : took_ns;
	if (++c->samples < COMMIT_ROUND)
		return;
	if (c->round != 1)
		c->mean_ns = c->sum_ns / COMMIT_ROUND;
	else if (c->sum_ns / COMMIT_ROUND < c->mean_ns - c->mean_ns / 16)
		c->prefers_sync = !c->prefers_sync;
	c->round = (c->round + 1) % COMMIT_ROUNDS;
	c->sum_ns = c->samples = 0;
}

#endif
