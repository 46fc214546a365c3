/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The coordinator's part in snapshots (proto/snapshots.md): it takes cuts, and makes every replica
 * hold exactly the cuts that co_effects.next_cut names. The book is its caller's business.
 */
#ifndef XBD_CO_HISTORY_H
#define XBD_CO_HISTORY_H

#include "engine/coordinator/coordinator.h"

/*
 * Marks all shards as having a book, without stopping I/O. -EINPROGRESS: call again after the next
 * co_tick. -XBD_EFENCED.
 */
int co_add_book(struct co *co, uint64_t now_ns);
/* 1 = the volume has a book, 0 = it has none, -EAGAIN = the shards are not all owned yet. */
int co_find_book(const struct co *co);

/*
 * co_effects.next_cut has new answers. The first call says that the book was read: before it no cut
 * is dropped or filled, and no move of a volume with a book ends.
 */
void co_cuts_changed(struct co *co, uint64_t now_ns);
/* While the record of a snapshot is lost, any cut that next_cut does not name may be its own. */
void co_keep_stray_cuts(struct co *co, bool keeps);
/* A replica that is not known to be down has yet to list, add, seal or drop a cut. */
bool co_is_syncing_cuts(const struct co *co);

struct co_take {
	uint64_t cut[XBD_BOOK_SHARDS]; /* out, by shard index */
	uint32_t nshards;	       /* out */
	uint64_t size;		       /* out: of the volume at the instant */
	/* -EINPROGRESS until a co_tick ends it. -ETIMEDOUT after 10 s; -ENOSPC: a store has less
	 * than a tenth free; -E2BIG: too many shards; -XBD_EFENCED; -EAGAIN: the group must start
	 * again. */
	int res;
	bool in_group;	    /* in: it waits for co_take_jump and co_take_release */
	bool ignores_space; /* in: also a store with less than a tenth free takes the cut */
	bool is_announced;  /* out: co_take_jump can succeed */
};

/*
 * Takes a cut of all shards at one instant between now and its end; I/O continues. One at a time,
 * after co_add_book and co_cuts_changed. With res 0, enough stores of each shard are whole. The
 * cuts then stay until the next co_cuts_changed, and after that only if next_cut names them.
 */
void co_take_cuts(struct co *co, uint64_t now_ns, struct co_take *take);

#define CO_PAUSE_MS 800u

/*
 * For a running take of a group. Takes the cut now, or ends the take. No request of a client gets
 * its outcome until co_take_release; after CO_PAUSE_MS without that, the take fails.
 */
void co_take_jump(struct co *co, uint64_t now_ns);
/* All volumes of the group have jumped; or, without `is_valid`, the take is to fail. */
void co_take_release(struct co *co, bool is_valid);

#endif
