/* SPDX-License-Identifier: BSD-2-Clause */
/* The way of resync data to a node: how much may be in flight, and which nodes reach it. */
#ifndef XBD_CO_ROUTE_H
#define XBD_CO_ROUTE_H

#include "engine/coordinator/state/state.h"

/* How many blocks a new run to this slot may have now. If that is 0 and only a matter of time,
 * co_runs.start_at is set. Clients wait for an urgent run. */
uint32_t co_route_room(struct co_shard *sh, uint8_t target, bool urgent);
uint64_t co_route_window_bytes(const struct co_shard *sh, uint8_t target);
/* The time after which a run is retransmitted. */
uint64_t co_route_timeout_ns(const struct co_shard *sh, const struct co_repair_run *run);

/* Sources, out of these, that are expected to reach the target; or, unless clients wait, one whose
 * failed path is due for a test. */
uint8_t co_route_best_sources(const struct co_shard *sh, uint8_t sources, uint8_t target,
			      bool urgent);
/* Decides whether a new run with data goes from node to node. Now and then one does although the
 * last one failed. */
void co_route_choose_way(struct co_shard *sh, struct co_repair_run *run, bool final);
/* A run has timed out: is it because its source does not reach its target? */
bool co_route_seems_cut(const struct co_shard *sh, const struct co_repair_run *run);
/* The run's source is given up, for direct runs or for all. */
void co_route_note_bad_source(struct co_shard *sh, const struct co_repair_run *run);

void co_route_note_start(struct co_shard *sh, const struct co_repair_run *run);
/* The target has replied for pending blocks. */
void co_route_note_reply(struct co_shard *sh, const struct co_repair_run *run,
			 const struct xbd_hdr *h);
void co_route_note_timeout(struct co_shard *sh, const struct co_repair_run *run);
/* The target is full or has failed: it gets no data for a moment. */
void co_route_note_refusal(struct co_shard *sh, uint8_t target);
/* These blocks are not in flight any more. */
void co_route_release(struct co_shard *sh, const struct co_repair_run *run, uint64_t blocks,
		      bool repaired);
void co_route_note_end(struct co_shard *sh, const struct co_repair_run *run);

#endif
