/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Epochs of a shard. Each time it is opened anew a higher one begins: all that was known of the
 * replicas is forgotten, and what is under way starts over.
 */
#ifndef XBD_CO_EPOCH_H
#define XBD_CO_EPOCH_H

#include "engine/coordinator/state/state.h"

/* Begin an epoch whose number is higher than all that this host has heard of. If none is left, the
 * shard stays closed and its requests wait. */
void co_epoch_begin(struct co_shard *sh);
/* Another host owns the volume now: this one begins no more epochs. All operations must have
 * ended. */
void co_epoch_end_last(struct co_shard *sh);
/* Forget all that is known of the replica in this slot. */
void co_epoch_forget_replica(struct co_shard *sh, uint8_t slot);

/*
 * A restarted node refuses all messages of the epoch that it promised before. So a new epoch
 * begins, in which the node promises again, reports what it holds and receives what it missed.
 */
/* The node of this slot has started since it promised this epoch. May begin a new one. */
void co_restart_of_node(struct co_shard *sh, uint8_t slot);
/* While the shard is opened: must a new epoch begin because nodes have restarted, and may it? */
bool co_restart_needs_epoch(const struct co_shard *sh);
/* Has a majority promised this epoch, counting nodes that have restarted since? */
bool co_restart_has_majority(const struct co_shard *sh);

#endif
