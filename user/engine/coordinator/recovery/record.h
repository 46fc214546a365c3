/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The membership record of this epoch: which stores hold the shard, and how many of them must have
 * a write before it is acknowledged. In in-sync mode these are all that were synced when the record
 * was made; if one of them goes away, the next epoch makes a record without it (check_record() in
 * liveness/lease.c).
 */
#ifndef XBD_CO_RECORD_H
#define XBD_CO_RECORD_H

#include "engine/coordinator/state/state.h"

/* Make this epoch's record: from the one that the opening has found valid (recovery.from), and the
 * replicas that are synced now. */
void co_record_make(struct co_shard *sh);
/* The last epoch before this one in which clients could write: openings for maintenance are left
 * out. */
uint32_t co_record_last_used(const struct co_shard *sh);
/* Does the record name other members than the one before it? */
bool co_record_changes_members(const struct xbd_record *rec);

#endif
