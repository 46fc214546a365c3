/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Epochs of a shard. Each time it is opened anew a higher one begins: all that was known of the
 * replicas is forgotten, and what is under way starts over.
 */
#ifndef XBD_CO_EPOCH_H
#define XBD_CO_EPOCH_H

#include "coordinator/state/state.h"

/* Begin an epoch whose number is higher than all that this host has heard of. If none is left, the
 * shard stays closed and its requests wait. */
void co_epoch_begin(struct co_shard *sh);
/* Another host owns the volume now: this one begins no more epochs. All operations must have
 * ended. */
void co_epoch_end_last(struct co_shard *sh);
/* Forget all that is known of the replica in this slot. */
void co_epoch_forget_replica(struct co_shard *sh, uint8_t slot);

#endif
