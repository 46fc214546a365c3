/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Resync runs at the pace that clients leave. Their latency is the one signal that covers links,
 * disks and CPUs alike: the rate is adjusted so that the 99th percentile stays below twice that of
 * requests which meet no resync traffic. Without clients there is no limit.
 */
#ifndef XBD_CO_HEADROOM_H
#define XBD_CO_HEADROOM_H

#include "engine/coordinator/state/state.h"

/* Has a read or write of a client ended just now? */
bool co_has_clients(const struct co *co);
/* A read or write of a client has succeeded. */
void co_headroom_note_request(struct co *co, const struct co_req *req);
/* The earliest time for the next run. */
uint64_t co_headroom_next_at(const struct co *co);
/* The longest run that does not hold up a request noticeably. */
uint32_t co_headroom_run_blocks(const struct co *co);
/* A run starts. */
void co_headroom_use(struct co *co, uint32_t bytes);

#endif
