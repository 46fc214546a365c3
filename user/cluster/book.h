/* SPDX-License-Identifier: BSD-2-Clause */
/* Reads a volume's book (proto/book.h) from its stores, whoever owns the volume. */
#ifndef XBD_CLUSTER_BOOK_H
#define XBD_CLUSTER_BOOK_H

#include "cluster/nodes.h"

struct book_query {
	uint32_t block;
	uint32_t part; /* or XBD_BOOK_LIST */

	/* The newest that any store has. */
	union {
		uint8_t data[XBD_BOOK_PART];
		struct xbd_list_entry list[XBD_REGION_BLOCKS];
	};
	uint64_t version;
	uint32_t synced;
	uint32_t replies;
};

/*
 * 0: so many stores have replied that no completed change is missing. 1: fewer have, but at least
 * one. -ENOTCONN: none has. cl->why explains the last two.
 */
int book_read(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
	      struct book_query *q, size_t n);

#endif
