/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The messages of a run, which takes blocks from a source to a target:
 *
 *	directly:		COPY to the source, which sends the REPAIRs
 *	through this host:	READ from the source; each block that arrives leaves as a REPAIR
 *	zeroes:			only REPAIRs, without data; placeholders of lost blocks too
 *
 * In each case the target replies to this host.
 */
#ifndef XBD_CO_RUN_H
#define XBD_CO_RUN_H

#include "engine/coordinator/state/state.h"

/* What a run carries. */
struct co_run_plan {
	uint64_t blocks;
	uint8_t source, target, flags;
	bool final; /* the versions cannot be chosen otherwise any more: co_version_is_final() */
};

/* co_route_room() must have allowed it. */
void co_run_start(struct co_shard *sh, struct co_job *j, const struct co_run_plan *plan);
/* Frees the run, finished or not. */
void co_run_end(struct co_shard *sh, struct co_repair_run *run);
/* Retransmits what is pending. */
void co_run_time_out(struct co_shard *sh, struct co_repair_run *run);
/* These pending blocks are settled, repaired or not. */
void co_run_settle(struct co_shard *sh, struct co_repair_run *run, uint64_t blocks, bool repaired);
/* This run has a reply: older ones on the same way are retransmitted soon unless they get one. */
void co_run_note_overtaken(struct co_shard *sh, const struct co_repair_run *by);
/* A fragment of block `b`, which is unread and has a buffer, in the version wanted. */
void co_run_take_fragment(struct co_shard *sh, struct co_repair_run *run, unsigned b,
			  const struct xbd_msg *m);
/* NULL = no run has this request number. */
struct co_repair_run *co_run_find(struct co_shard *sh, uint64_t request_number);

/* The blocks that the source has yet to deliver. */
static inline uint64_t co_run_unread(const struct co_repair_run *run)
{
	return run->flags ? 0 : run->pending & ~run->buffered;
}

#endif
