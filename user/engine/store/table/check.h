/* SPDX-License-Identifier: BSD-2-Clause */
/* Verifies both copies of table pages on the disk: for the scrub. */
#ifndef XBD_STORE_TABLE_CHECK_H
#define XBD_STORE_TABLE_CHECK_H

#include <stdbool.h>

#include "engine/store/disk.h"
#include "engine/store/format.h"

struct store;
struct shard;

#define TABLE_CHECK_PAGES XBD_OP_BLOCKS /* in one read */
#define TABLE_CHECK_PARTS (2 * FMT_EXT_PAGES / TABLE_CHECK_PAGES)
_Static_assert(FMT_EXT_PAGES % TABLE_CHECK_PAGES == 0, "a read is of one copy");

struct table_check {
	void *buf; /* caller's: TABLE_CHECK_PAGES pages */
	void (*done)(struct table_check *c);
	bool has_damage; /* set by any check that finds some */

	/* private */
	struct disk_op io;
	uint64_t checkpoints;	  /* when it began: a later one may have replaced the pages */
	uint32_t ext, first, end; /* pages, those of both copies counted */
};

/* Reads part number `part` of the table extent that has the block; there must be one. What is
 * damaged becomes a finding, and is written anew by the next checkpoint. Returns how many pages
 * are read; 0 = the part has none on the disk, and `done` is not called. */
uint32_t table_check_start(struct store *st, const struct shard *sh, uint32_t block, uint32_t part,
			   struct table_check *c);

#endif
