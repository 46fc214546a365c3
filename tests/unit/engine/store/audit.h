/* SPDX-License-Identifier: BSD-2-Clause */
/* Looks inside an idle store: invariants of format.h that no operation shows. */
#ifndef XBD_TEST_AUDIT_H
#define XBD_TEST_AUDIT_H

#include "engine/store/store.h"

enum audit_bad {
	AUDIT_NO_BAD,
	AUDIT_BAD,	/* contents of blocks may be damaged */
	AUDIT_BAD_TABLE /* ... or what the tables said of them */
};

/* Reads a page of the store's disk at once; to be set where not all tables are in memory. */
extern void (*audit_peek)(const struct disk *disk, uint64_t offset, void *buf);
/*
 * Optional, if audit_peek hides writes that the disk has dropped: reads what the disk really holds.
 * A store that has lost its stamps demotes its shards, and takes such table pages as they are.
 */
extern void (*audit_peek_stale)(const struct disk *disk, uint64_t offset, void *buf);

/* Out: how many table pages had history in the last audit. */
extern uint32_t audit_pages_with_history;
/* ... and how many pages in the data zone had copies that are not apart. */
extern uint32_t audit_close_pairs;

/* NULL = all well, else what is wrong. Nothing may be in flight. */
const char *audit(const struct store *st, enum audit_bad bad);

#endif
