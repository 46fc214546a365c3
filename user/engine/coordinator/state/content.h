/* SPDX-License-Identifier: BSD-2-Clause */
/* What is known of the shard's blocks in this epoch: their versions, which regions were written,
 * and which hold no data. */
#ifndef XBD_CO_CONTENT_H
#define XBD_CO_CONTENT_H

#include "engine/coordinator/state/state.h"

/* A new epoch: nothing is known. */
void co_content_clear(struct co_shard *sh);
/* A write, trim or zero is sent. */
void co_content_note_sent(const struct co_op *op);
/* The operation is complete: its blocks have this version now. */
void co_content_note_complete(const struct co_op *op);
/* The opening has found out which version the block has; the slots `holders` list it. False = it
 * may have acted on another one, which only a new epoch can revoke. */
bool co_content_decide(struct co_shard *sh, uint32_t block, uint64_t version, uint8_t holders);
/* A REPAIR or COPY is sent for these blocks of the region. */
void co_content_note_repair(struct co_shard *sh, uint32_t region, uint64_t blocks);
/* Is `version` the one that block `idx` of the operation must have? */
bool co_content_is_current(const struct co_op *op, uint32_t idx, uint64_t version);

/* A synced store says that the regions from..to - 1 hold no data, but for those that are named by
 * co_content_note_data() next. It cannot know of writes that it lacks, so this does not count for
 * regions that were written in this epoch. */
void co_content_note_empty(struct co_shard *sh, uint32_t from, uint32_t to);
void co_content_note_data(struct co_shard *sh, uint32_t region);
/* Is it known of each of the regions from..to - 1 whether it may hold data? */
bool co_content_is_known(const struct co_shard *sh, uint32_t from, uint32_t to);

static inline bool co_content_is_empty(const struct co_shard *sh, uint32_t region)
{
	return bitmap_test(sh->content.empty, region);
}

#endif
