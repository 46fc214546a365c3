/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * One coordinator with many shards on many stores, for what an idle volume costs. Stores hold no
 * data, and answer at once. A store can be silent, or of a version that takes no leases in lists.
 */
#ifndef XBD_TEST_CROWD_H
#define XBD_TEST_CROWD_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "engine/coordinator/coordinator.h"

#define MS		1000000ull
#define CROWD_REPLICAS	3u
#define CROWD_INTERVALS 10u /* between leases, in a second */

struct crowd_store {
	bool silent;
	bool has_lost;		 /* a lease, by `lost_first` */
	unsigned packets, lists; /* to it: all, and LEASES among them */
};

struct crowd_answer {
	uint32_t node;
	struct xbd_hdr h;
	uint8_t body[XBD_CONTROL_MAX];
};

struct crowd {
	struct co *co;
	uint32_t shards, nodes;
	uint64_t now;
	struct crowd_store store[CO_NODES_MAX];
	struct xbd_state *state; /* by shard and slot */
	struct crowd_answer *answers;
	uint32_t first, end; /* answers that are not handed in yet */
	uint32_t room;
	uint32_t burst; /* the most answers that came together */
	unsigned ticks; /* how often co_tick() was called */
	unsigned notes[CO_EVENT_END];
	bool lost_first;   /* stores do not answer leases of the first shard */
	unsigned writes;   /* messages */
	bool acknowledges; /* else they are not answered */
};

/* As crowd_new, but no store has answered yet. */
struct crowd *crowd_start(uint32_t shards, uint32_t nodes, uint32_t blocks);
/* The volume is open. Shards have `blocks` blocks, which hold nothing. */
struct crowd *crowd_new(uint32_t shards, uint32_t nodes, uint32_t blocks);
void crowd_free(struct crowd *c);
/* The node of a shard's replica. */
uint32_t crowd_node(const struct crowd *c, uint32_t shard, uint32_t slot);
/* Let time pass, with ticks when they are asked for. */
void crowd_run(struct crowd *c, uint64_t ns);
/* Packets to all stores while time passes. */
unsigned crowd_count(struct crowd *c, uint64_t ns);

#endif
