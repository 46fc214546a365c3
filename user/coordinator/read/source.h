/* SPDX-License-Identifier: BSD-2-Clause */
/* Which replica a read is sent to, of those that hold the current version, and for how long. */
#ifndef XBD_CO_SOURCE_H
#define XBD_CO_SOURCE_H

#include "coordinator/state/operation.h"
#include "coordinator/state/state.h"

/* Slots that could be asked. */
uint8_t co_source_candidates(const struct co_op *op, const struct co_overlap *o);
/* `slots` without those that are much slower than the fastest: it pays to wait for the others. */
uint8_t co_source_fast(const struct co_shard *sh, uint8_t slots);
/* The one of `slots` that is expected to reply first; XBD_SLOT_NONE = there is none. */
uint8_t co_source_choose(struct co_shard *sh, uint8_t slots);
/* The same for a read, which may follow those just before it. */
uint8_t co_source_choose_for(const struct co_op *op, uint8_t slots);
/* A read of data begins. Now and then, idle ones of `slots` get an extra read, to be measured. */
void co_source_probe(const struct co_op *op, uint8_t slots);
/* How long to wait for the reply, and the next step of that backoff. */
uint64_t co_source_timeout_ns(const struct co_op *op);
void co_source_back_off(struct co_op *op, bool new_source);
/* After this time the reply to the read is late. */
uint64_t co_source_late_ns(const struct co_op *op);
/* No reply has come: the node is at least that slow. */
void co_source_note_late(const struct co_op *op);
/* May the late read move to one of `slots`? If so, it is charged to the budget. */
bool co_source_try_hedge(const struct co_op *op, uint8_t slots);
/* Is one of the blocks still to come damaged on each of these slots? */
bool co_source_is_damaged(const struct co_op *op, uint8_t slots);

#endif
