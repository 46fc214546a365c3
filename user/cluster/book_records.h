/* SPDX-License-Identifier: BSD-2-Clause */
/* The snapshots and bases in a volume's book, read from its stores, whoever owns the volume. */
#ifndef XBD_CLUSTER_BOOK_RECORDS_H
#define XBD_CLUSTER_BOOK_RECORDS_H

#include "cluster/book.h"

struct book_block {
	uint32_t block; /* in the book */
	uint64_t version;
	union {
		uint8_t data[XBD_BLOCK_SIZE];
		struct xbd_book_head head;
		struct xbd_book_snapshot snapshot;
		struct xbd_book_base base;
	};
};

struct book_blocks {
	struct book_block *at; /* free() it, also after an error */
	size_t n;
};

/*
 * All of these return as book_read does: 0, or 1 if too few stores have replied to be sure that no
 * recent change is missing, or an error with cl->why. All parts of a block are of one version.
 */

/* Reads the blocks that b[i].block name. */
int book_read_blocks(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		     struct book_block *b, size_t n);
/* Those of `count` blocks from `first` on that are not zeroes, in ascending order. */
int book_read_range(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		    uint32_t first, uint32_t count, struct book_blocks *out);
/* All valid snapshot records, hidden ones too, oldest first. None if the volume has no book. */
int book_read_snapshots(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
			struct book_blocks *out);
bool book_is_snapshot(const struct book_block *b);
/* The one of this name that is not hidden; NULL = none. */
const struct book_block *book_find_snapshot(const struct book_blocks *list, const char *name);

#endif
