/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * One job: a region is compared on several replicas and made equal. The same code decides which
 * version of a block is valid when a shard is opened (voters differ after a crash), fills learners
 * and replicas that were away, and replaces damaged copies. A REPAIR changes a block only if it
 * still has the version that the LIST has shown, so it never undoes a write that came in between.
 *
 *   LIST -> a version for each block -> runs, as there is room for them -> the region is clean
 *
 * A block is in one run at a time. A job is done when it has neither ready blocks nor runs.
 */
#ifndef XBD_CO_REGION_H
#define XBD_CO_REGION_H

#include "engine/coordinator/state/state.h"

/* Ask the job's slots for their lists. */
void co_region_begin(struct co_shard *sh, struct co_job *j);
void co_region_begin_check(struct co_shard *sh, struct co_job *j, uint8_t slots);
/* Retransmit the LISTs that were not answered. */
void co_region_ask(struct co_shard *sh, struct co_job *j);
/* No good copy of a block was found: ask again, since another replica may have come. */
void co_region_ask_anew(struct co_shard *sh, struct co_job *j);
/* Starts runs for the ready blocks. Returns the target (a bit) that has no room for more, or 0. */
uint8_t co_region_start_runs(struct co_shard *sh, struct co_job *j);

void co_region_take_list(struct co_shard *sh, struct co_job *j, uint8_t slot,
			 const struct xbd_msg *m);
/* Replies of the run's source or target. They may end the run, and others of its job. */
void co_region_take_data(struct co_shard *sh, struct co_repair_run *run, const struct xbd_msg *m);
void co_region_take_unsent(struct co_shard *sh, struct co_repair_run *run, const struct xbd_msg *m);
void co_region_take_repaired(struct co_shard *sh, struct co_repair_run *run,
			     const struct xbd_msg *m);

/* The unread blocks of the run come from another source, or else through this host. */
void co_region_skip_source(struct co_shard *sh, struct co_repair_run *run);
/* Continues without these targets. Their region stays marked. */
void co_region_skip_targets(struct co_shard *sh, struct co_job *j, uint8_t slots);

#endif
