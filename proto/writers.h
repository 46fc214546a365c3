/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/*
 * The remote NBD writers of a volume, in the unused part of its book's head. Older owners ignore
 * them, and drop them when they write the head. See "Remote writers" in replication.md.
 */
#ifndef XBD_WRITERS_H
#define XBD_WRITERS_H

#include "book.h"

#define XBD_WRITERS_AT	XBD_BOOK_PART /* bytes */
#define XBD_WRITERS_MAX 128u

#define XBD_WRITER_CURRENT 1u /* it is the last one that has begun to write */
#define XBD_WRITER_OLD	   2u /* another client has begun since, or the volume was rolled back */
#define XBD_WRITER_REFUSED 3u /* ... and it has closed a connection on which it was refused */

struct xbd_writer {
	__u8 address[16]; /* IPv6, or IPv4 followed by zeroes */
	__u32 epoch;	  /* of the first shard, in which it was last admitted */
	__u32 state;	  /* XBD_WRITER_*; 0 = the entry is unused */
};

struct xbd_book_writers {
	struct xbd_writer entry[XBD_WRITERS_MAX];
};

_Static_assert(sizeof(struct xbd_book_head) <= XBD_WRITERS_AT, "head");
_Static_assert(XBD_WRITERS_AT + sizeof(struct xbd_book_writers) == XBD_BLOCK_SIZE, "writers");

#endif
