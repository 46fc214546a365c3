/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A store that has dropped torn writes (core/torn.h) may have acknowledged them. So its lack of a
 * write does not prove that the write was incomplete.
 */
#ifndef XBD_CO_TORN_H
#define XBD_CO_TORN_H

#include "engine/coordinator/state/state.h"

/* The stores outside of `here` that may have the only good copies of a write under `rec`. */
uint8_t co_torn_find_needed(const struct co_shard *sh, const struct xbd_record *rec, uint8_t here);
/* The same for writes that a crash may have cost without a note. The opening waits for these. */
uint8_t co_torn_find_awaited(const struct co_shard *sh, const struct xbd_record *rec, uint8_t here);
/* The opening decides with the stores in `here`. */
void co_torn_note_resolved(struct co_shard *sh, uint8_t here);
void co_torn_note_synced(struct co_shard *sh, uint8_t slot);
/* A commit point, lowered so that it covers no write that a store has dropped. */
uint64_t co_torn_limit_commit_point(const struct co_shard *sh, uint64_t point);
/* Before these blocks of the job are repaired on `slot`. */
void co_torn_report_erasure(struct co_shard *sh, const struct co_job *j, uint8_t slot,
			    uint64_t blocks);

#endif
