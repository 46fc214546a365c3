/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Finds stores that were replaced by an older copy of themselves, such as a snapshot that was
 * restored or a file that was copied back. Every start of a store has a number (XBD_BOOT). Each
 * member of a shard remembers its own starts, and the last start of every other member: that table
 * is accepted together with the record. A store that does not know a start which others remember is
 * an old copy. It may have acknowledged writes that it does not hold any more, so it counts in no
 * quorum: it gets a new name (UUID) and is filled like a blank store.
 *
 * A witness holds nothing but promise and record: it counts again once it has accepted the new one.
 */
#ifndef XBD_CO_STARTS_H
#define XBD_CO_STARTS_H

#include "engine/coordinator/state/state.h"

/* Promises came: which stores are old copies of themselves? */
void co_starts_find_old_copies(struct co_shard *sh);
/* Bring the table of last starts up to date. If it has changed, all members must accept it again.
 */
void co_starts_update(struct co_shard *sh);
/* The store has taken the name it was given, or, as a witness, the record. */
void co_starts_end_old_copy(struct co_shard *sh, uint8_t slot);
/* Has the store that promised started again since it last accepted a record? */
bool co_starts_has_restarted(const struct co_shard *sh, uint8_t slot);

#endif
