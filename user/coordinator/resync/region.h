/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * One job: a region is compared on several replicas and made equal, block by block. The same code
 * decides which version of a block is valid when a shard is opened (voters differ after a crash),
 * fills learners and replicas that were away, and replaces damaged copies. A REPAIR changes a block
 * only if it still has the version that the LIST has shown, so it never undoes a write that came in
 * between.
 *
 *   LIST -> for each block: [READ ->] REPAIR -> the region is clean
 *
 * The steps return true when the region is done, or can be worked on no more for now.
 */
#ifndef XBD_CO_REGION_H
#define XBD_CO_REGION_H

#include "coordinator/state/state.h"

/* Ask the job's slots for their lists. */
void co_region_begin(struct co_shard *sh, struct co_job *j);
/* Send the question of the job's step again. */
void co_region_ask(struct co_shard *sh, struct co_job *j);
/* Slots whose answer the job's step needs. */
uint8_t co_region_awaited_slots(const struct co_job *j);
/* No good copy of a block was found: ask again, since another replica may have come. */
void co_region_ask_anew(struct co_shard *sh, struct co_job *j);

/* Answers of the job's step. */
bool co_region_take_list(struct co_shard *sh, struct co_job *j, uint8_t slot,
			 const struct xbd_msg *m);
bool co_region_take_data(struct co_shard *sh, struct co_job *j, const struct xbd_msg *m);
bool co_region_take_repaired(struct co_shard *sh, struct co_job *j, const struct xbd_msg *m);

/* Go on without the replica that the job waits for. */
bool co_region_skip_source(struct co_shard *sh, struct co_job *j);
bool co_region_skip_target(struct co_shard *sh, struct co_job *j);

#endif
