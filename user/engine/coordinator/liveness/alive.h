/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Which replicas answer. A replica that is silent for too long is taken for down: reads and writes
 * go on without it, and repair gives it what it has missed when it is back.
 */
#ifndef XBD_CO_ALIVE_H
#define XBD_CO_ALIVE_H

#include "engine/coordinator/state/state.h"

/* A message came from the replica in this slot. */
void co_alive_note_answer(struct co_shard *sh, uint8_t slot, const struct xbd_hdr *answer);
/* Take the replica for down if it is silent for too long. If its disk has failed, use it again
 * after FAILED_NS. */
void co_alive_check(struct co_shard *sh, uint8_t slot);
/* Query the hosts of silent replicas, and report those that no longer reply. */
void co_alive_tick(struct co *co);

#endif
