/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The pace of changes while a checkpoint runs. Journal blocks and deltas are free again when it has
 * written its pages, so what is left of both must last until then. It is given out as the
 * checkpoint comes forward: a change waits for milliseconds now and then, instead of all changes
 * for the end of the checkpoint.
 */
#ifndef XBD_STORE_PACE_H
#define XBD_STORE_PACE_H

#include <stdbool.h>
#include <stdint.h>

struct store;

struct pace {
	uint64_t steps, done;  /* of the checkpoint */
	uint64_t first_block;  /* of the journal, that was free when it began */
	uint64_t first_change; /* the same of deltas: how many there had been */
};

/* A checkpoint of so many table pages begins; so many deltas there have been. */
void pace_start(struct store *st, uint64_t pages, uint64_t changes);
/* That many pages more are in memory, or one of their copies is written. */
void pace_step(struct store *st, uint64_t pages);
/* All pages are written. */
void pace_end(struct store *st);
uint64_t pace_count_pages_left(const struct store *st);
/* May the journal get the block `lsn` now? Only by the pace: the caller knows where the ring ends.
 */
bool pace_allows_block(const struct store *st, uint64_t lsn);
/* May there have been `changes` deltas now? `max`: so many find space. */
bool pace_allows_changes(const struct store *st, uint64_t changes, uint64_t max);

#endif
