/* SPDX-License-Identifier: BSD-2-Clause */
/* What leaves the coordinator: messages, events, outcomes of requests. And its random numbers. */
#ifndef XBD_CO_EFFECTS_H
#define XBD_CO_EFFECTS_H

#include "engine/coordinator/state/state.h"

/* INFO: a request that any node replies to, and that claims nothing. */
void co_send_probe(struct co_shard *sh, uint32_t node);
/* Send a message to each of these slots. Each has to answer it, or counts as silent after a while.
 */
void co_send_to(struct co_shard *sh, uint8_t slots, const struct xbd_send *s);
/* The same for a message that a store may ignore. */
void co_send_optional(struct co_shard *sh, uint8_t slots, const struct xbd_send *s);
/* Something worth a log line; slot = XBD_SLOT_NONE if it is about none. */
void co_report(struct co_shard *sh, enum co_event what, uint8_t slot, uint64_t arg);
/* The outcome of a request; its `done` is called at the end of the next co_tick. */
void co_finish(struct co *co, struct co_req *req, int res);
void co_deliver_outcomes(struct co *co);
uint64_t co_random(struct co *co);
/* A number that no other question of this epoch has. */
uint64_t co_new_request_number(struct co_shard *sh);
/* Ask for a new epoch that can wait a little: it begins when leases are renewed the next time. */
void co_want_new_epoch(struct co_shard *sh);
void co_forget_wanted_epoch(struct co_shard *sh);

#endif
