/* SPDX-License-Identifier: BSD-2-Clause */
/* What coordinators share (lane.h), and how one joins and leaves. */
#ifndef XBD_CO_STATE_LANE_H
#define XBD_CO_STATE_LANE_H

#include "engine/coordinator/lane.h"
#include "engine/coordinator/state/relay.h"
#include "engine/core/window.h"

struct co_peer {
	struct window writes, reads;
	uint32_t generation; /* grows when it comes into use: it may be another node then */
	uint64_t report_at;  /* of its load. Owner: liveness/silence.c */
	bool writes_wait, reads_wait; /* seen since the last one. The same */
};

struct co_lane {
	uint32_t npeers, ncoordinators;
	struct window reads;
	struct co_relay_switch relay;
	uint64_t relayed_blocks;    /* chooses the head. Owner: write/relay.c */
	uint64_t write_bytes;	    /* of complete writes. Owner: write/ack.c */
	struct co_relay_path *path; /* see co_lane_path() */
	struct co_peer peer[];	    /* one more, for CO_NO_PEER */
};

/* Without co_config.lane it gets its own, whose peers are its nodes. 0 or -ENOMEM. */
int co_lane_join(struct co *co);
/* It has dropped all its requests. */
void co_lane_abandon(struct co *co);
void co_lane_leave(struct co *co);

struct co_peer *co_lane_peer(const struct co *co, uint32_t node);
/* From one of its nodes to another. */
struct co_relay_path *co_lane_path(const struct co *co, uint32_t from, uint32_t to);

#endif
