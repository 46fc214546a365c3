/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Thin storage: a store can lie on a sparse file, a thin volume or below a quota, which runs full
 * although the store has free slots. A write to a place that was written before goes on to work
 * there, one to a new place ends with -ENOSPC. Such a store is full, not broken: it reads, trims
 * and overwrites, refuses new data as when its own slots are all used, and goes on by itself when
 * there is space again.
 *
 * Rules
 *  1. What must always be writable is provisioned, that is, written once, before the store relies
 *     on it: the journal and shard pages by format, a table extent before a shard gets it, a
 *     slot before it is reserved for a table page. None of it is discarded while it is relied on.
 *  2. An operation whose data found no space ends with -ENOSPC only when a checkpoint covers its
 *     record. Before that, a part of the operation could come back after a crash. Until then no
 *     change is started, and no journal block calls this record or a later one durable (format.h,
 *     invariant 3).
 *  3. While the storage is full, free slots that are not provisioned are set aside, so that only
 *     those are taken that can be written. Some slots are provisioned from the start on, so that
 *     overwriting goes on.
 *  4. A write of the journal or of a page may find no space all the same, for instance because a
 *     snapshot below shares its place. It waits and is tried again; nothing is acknowledged
 *     meanwhile.
 *
 *   thin.c         the state "full", and what it means for writes and operations
 *   thin_space.c   provisioning, and the search for new space
 */
#ifndef XBD_STORE_THIN_H
#define XBD_STORE_THIN_H

#include <errno.h>

#include "base/list.h"
#include "engine/store/store.h"

#define SLOTS_READY 1024u /* free slots that are provisioned after the start */

struct txn;

struct thin {
	bool full;
	uint64_t first, last;	 /* journal blocks of records whose data found no space; 0 = none */
	struct list refused;	 /* their operations: wait for a checkpoint, to end with -ENOSPC */
	struct disk_op *stalled; /* writes to be tried again */
	struct disk_op io;	 /* writes zeroes to a place, to provision it */
	bool busy, extent;	 /* `io` is in flight; for a table extent */
	uint64_t slot;		 /* ... for slots from this one on, */
	uint32_t count;		 /* so many */
	uint64_t cursor;	 /* where the next slot is looked for */
	uint32_t provisioned;	 /* slots, since the start */
	uint32_t found;		 /* tries in a row that found space */
	uint32_t wait_kicks;	 /* until the next try */
};

static inline bool is_no_space(int err)
{
	return err == -ENOSPC || err == -EDQUOT;
}

/* --- thin.c --- */
/* A write that is not data has ended. True = it found no space, and is tried again later. */
bool thin_stall_write(struct store *st, struct disk_op *io);
void thin_retry_stalled(struct store *st);
void thin_set_full(struct store *st);
void thin_set_not_full(struct store *st);
/* The data of `t` found no space. */
void thin_refuse_txn(struct store *st, struct txn *t);
/* Must changes wait, because operations were refused and have not ended yet? */
bool thin_holds_changes(const struct store *st);
/* The highest journal block that a new one may call durable. */
uint64_t thin_durable_lsn(const struct store *st);

/* --- thin_space.c --- */
void thin_kick(struct store *st);
/* Is it being found out whether there is space again? */
bool thin_is_searching(const struct store *st);
/* Is there something to be done even if nothing else happens? */
bool thin_wants_kicks(const struct store *st);

#endif
