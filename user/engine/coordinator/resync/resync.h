/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Resynchronisation: replicas that lack something are made equal to the others.
 *
 *	scan.c     asks which regions may differ
 *	pace.c     how fast new stores are filled
 *	resync.c   which regions are worked on next, by how many jobs at a time, and their timers
 *	region.c   the steps of one job
 *	version.c  ... which version of a block is the right one
 *	check.c    ... for the scrub: which replicas differ
 *	run.c      ... the messages that take a run of blocks to a target
 *	route.c    how much may be in flight to a node, and which nodes reach it
 */
#ifndef XBD_CO_RESYNC_H
#define XBD_CO_RESYNC_H

#include "engine/coordinator/state/state.h"

/* The epoch ends: all jobs are forgotten. */
void co_resync_end_epoch(struct co_shard *sh);
bool co_resync_works_on(const struct co_shard *sh, uint8_t slot);
/* Starts a job that checks these synced replicas. False = not now. */
bool co_resync_begin_check(struct co_shard *sh, uint32_t region, uint8_t slots);
/* Is there a job that cannot decide the version of a block? */
bool co_resync_is_stuck(const struct co_shard *sh);

/* Answers. False = it is not about a job. */
bool co_resync_receive_list(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);
bool co_resync_receive_data(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);
void co_resync_receive_unsent(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);
void co_resync_receive_repaired(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);

void co_resync_tick(struct co_shard *sh);
uint64_t co_resync_deadline(const struct co_shard *sh);
/* For all shards, since they share the windows: starts the runs for which there is room. */
void co_resync_start_runs(struct co *co);

static inline uint64_t co_resync_start_deadline(const struct co *co)
{
	return list_is_empty(&co->runs.waiting) ? UINT64_MAX : co->runs.start_at;
}

#endif
