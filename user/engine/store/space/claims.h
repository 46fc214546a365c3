/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Which slots are in use, found out while the tables are read after a crash, and kept true while
 * the journal is replayed and merged into them: so they need not be read once more.
 *
 * Pages on the disk may be older than the journal. So for a while a slot may be named twice: by an
 * entry that was replaced since, and by the block that got the slot then. When all changes are
 * merged, each slot is named once.
 *
 * In formats 4 and 5 the checkpoint takes free slots, so it needs the exact count. There the claims
 * are deferred: replay only adds deltas, and history/recount.c then counts the changed pages and
 * the history, before anything is written.
 *
 * What cannot be followed this way, such as damage or a shard that was dropped, ends the counting:
 * the tables are read again when they are complete (rebuild.c). The same holds for a store that is
 * only looked at, because it merges nothing, and for one that keeps all its tables in memory.
 */
#ifndef XBD_STORE_CLAIMS_H
#define XBD_STORE_CLAIMS_H

#include <stdbool.h>
#include <stdint.h>

#include "engine/store/format.h"

struct store;

/* The chain that a table page names. */
struct claimed_chain {
	struct fmt_link link;
	uint32_t ext, page;
};

struct claims {
	bool counting;
	uint64_t *more; /* hash table: a slot for each name beyond its first; 0 = free place */
	uint32_t size, used;
	struct claimed_chain *chains;
	uint64_t nchains, max_chains;
};

/* The tables are about to be read; `count`: not all of them stay in memory. */
void claims_start(struct store *st, bool count);
bool claims_are_counted(const struct store *st);
bool claims_are_deferred(const struct store *st);
/* A page was read. */
void claims_add_page(struct store *st, const struct fmt_table *t);
void claims_add_chain(struct store *st, uint32_t ext, uint32_t page, const struct fmt_link *link);
/* An entry or a change names the slot, or does so no more. No effect once counting has ended. */
void claims_name(struct store *st, uint64_t slot);
void claims_forget(struct store *st, uint64_t slot);
/* They cannot be followed any more. */
void claims_give_up(struct store *st);
void claims_free_memory(struct store *st);
/* All is merged. False = the tables must be read again. */
bool claims_end(struct store *st);

#endif
