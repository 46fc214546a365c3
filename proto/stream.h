/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/*
 * The stream of `xbd send` and `xbd receive` (stream.md): a header, runs of blocks, and an end.
 * Each of these is followed by the SHA-256 of all bytes before it: in full after the end, else cut
 * to XBD_STREAM_CHECK bytes. Little endian.
 */
#ifndef XBD_STREAM_H
#define XBD_STREAM_H

#include "book.h"

#define XBD_STREAM_MAGIC   "XBDSEND\n"
#define XBD_STREAM_VERSION 1u
#define XBD_STREAM_CHECK   16u /* bytes */
#define XBD_STREAM_SUM	   32u /* bytes */

struct xbd_stream_header {
	char magic[8];
	__u32 version;
	__u32 flags; /* none is defined */
	struct xbd_uuid snapshot;
	struct xbd_uuid from; /* the older snapshot; zero in a full stream */
	__u64 time_ns;	      /* of the snapshot, since 1970 */
	__u64 size;	      /* of the snapshot, bytes */
	__u64 start;	      /* bytes: a resumed stream leaves out what is below */
	char name[64];	      /* NUL-terminated, like the next */
	union {
		char from_name[64];
		struct {
			char no_name;
			__u8 sector_shift; /* log2 of the volume's sector size; 0 = it has none */
			__u8 padding;	   /* sectors of 512 bytes at the end of `size` */
		} full;
	};
	struct xbd_book_keys keys; /* zero unless the data is ciphertext */
};

#define XBD_STREAM_DATA 1u /* the blocks follow */
#define XBD_STREAM_ZERO 2u /* the blocks read as zeroes, and take no space */
#define XBD_STREAM_END	3u

#define XBD_STREAM_DATA_MAX (128u << 10) /* bytes in one record */

struct xbd_stream_record {
	__u32 crc; /* CRC32C of the other fields */
	__u32 type;
	__u64 offset; /* bytes, a multiple of XBD_BLOCK_SIZE like `len`; END: the size */
	__u64 len;    /* END: 0 */
};

/* Book block XBD_BOOK_RECEIVE. While it is not zero, the volume serves no clients. */
#define XBD_BOOK_RECEIVE_MAGIC 0x31524258u /* "XBR1" */
struct xbd_book_receive {
	__u32 magic;
	__u32 is_unwritten;	  /* 1: a mirror's new copy, which may become a clone */
	struct xbd_uuid snapshot; /* this and the others as in the header */
	struct xbd_uuid from;
	__u64 done; /* bytes: the volume equals the snapshot below this offset */
	char name[64];
	char from_name[64];
	__u64 is_replacing; /* 1: of a restore; any other owner returns the volume to `from` */
};

_Static_assert(sizeof(struct xbd_stream_header) == 664, "header");
_Static_assert(sizeof(struct xbd_stream_record) == 24, "record");

#endif
