/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What the coordinators and snapshot readers on one socket share: the congestion windows of each
 * node (core/window.h), the decision to relay, and which paths between nodes deliver. They run in
 * one thread, on one clock.
 *
 * Each of them numbers its nodes in its own way. The lane knows a node as a peer.
 */
#ifndef XBD_CO_LANE_H
#define XBD_CO_LANE_H

#include <stdint.h>

#define CO_NO_PEER UINT32_MAX

struct co;
struct co_lane;
struct window;

/* For peers below `npeers`; only those in use take memory. NULL = no memory. */
struct co_lane *co_lane_new(uint32_t npeers);
/* After all its users. NULL is fine. */
void co_lane_free(struct co_lane *l);
/* All messages have been passed to the kernel. Optional; needs the effects backlog and probe. */
void co_lane_note_flushed(struct co_lane *l);

/*
 * From now on the node is this peer of co_config.lane, and has the number `sender` in the table
 * co_config.ackagg. At first each node is CO_NO_PEER.
 */
void co_set_peer(struct co *co, uint32_t node, uint32_t peer, uint8_t sender);

/* The windows for the reads from one peer, and from all. */
struct window *co_lane_reads(struct co_lane *l, uint32_t peer);
struct window *co_lane_all_reads(struct co_lane *l);

#endif
