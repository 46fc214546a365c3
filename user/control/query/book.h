/* SPDX-License-Identifier: BSD-2-Clause */
/* Reads a volume's book (proto/book.h) from its stores, whoever owns the volume. */
#ifndef XBD_CONTROL_QUERY_BOOK_H
#define XBD_CONTROL_QUERY_BOOK_H

#include "control/query/nodes.h"
#include "proto/mirror.h"

struct book_query {
	uint32_t block;
	uint32_t part;		     /* or XBD_BOOK_LIST */
	const struct meta_volume *v; /* book_read() sets it */

	/* The newest that any store has. */
	union {
		uint8_t data[XBD_BOOK_PART];
		struct xbd_list_entry list[XBD_REGION_BLOCKS];
	};
	uint64_t version;
	uint32_t synced;
	uint32_t replies, damaged; /* stores that have sent it, and that cannot read it */
	bool is_refused;	   /* by a store that is not synced */
	bool has_crashed;	   /* a store that has sent it may have lost its last writes */
	bool is_in_sync;	   /* one reply is from a store that has every write */
};

/*
 * 0: so many stores have replied that no completed change is missing. 1: fewer have, but at least
 * one. -ENOTCONN: none has. -XBD_ECORRUPT: all that reply have it damaged. cl->why explains.
 */
int book_read(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
	      struct book_query *q, size_t n);
/* The same for the first `size` bytes of a block, at most one part. Zeroes without a book. */
int book_read_start(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		    uint32_t block, void *out, size_t size);
/* One quick attempt at queries of any volumes. Fails only for lack of memory. */
int book_read_quickly(struct cluster *cl, const struct nodes *nodes, struct book_query *q,
		      size_t n);
/* So many stores have replied that no completed change is missing. */
bool book_is_certain(const struct book_query *q);
/* All replicas have the block damaged. */
bool book_is_lost(const struct book_query *q);

/* book_records.c: the snapshots and bases in a volume's book, read from its stores, whoever owns
 * the volume. */

struct book_block {
	uint32_t block; /* in the book */
	uint64_t version;
	union {
		uint8_t data[XBD_BLOCK_SIZE];
		struct xbd_book_keyring keyring;
		struct xbd_book_head head;
		struct xbd_book_mirror mirror;
		struct xbd_book_snapshot snapshot;
		struct xbd_book_base base;
	};
};

struct book_blocks {
	struct book_block *at;
	size_t n;
	bool lacks_lost; /* records of snapshots that have no good copy are left out */
};

/* Also after an error. */
static inline void book_blocks_free(struct book_blocks *list)
{
	free(list->at);
}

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
/* A schedule took it, whether it has holds or not. */
static inline bool book_is_scheduled(const struct xbd_book_snapshot *s)
{
	return s->flags & XBD_SNAPSHOT_SCHEDULED || s->was_scheduled;
}
#define SCHEDULED_PREFIX "auto-" /* of the names of such snapshots */
/* The one of this name that is not hidden; NULL = none. */
const struct book_block *book_find_snapshot(const struct book_blocks *list, const char *name);
/*
 * -EBUSY: the snapshot, or with a NULL name any snapshot, has a named hold. -ENOTCONN: too few
 * nodes respond to rule that out.
 */
int book_check_unheld(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		      const char *name);

#endif
