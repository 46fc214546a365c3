/* SPDX-License-Identifier: BSD-2-Clause */
/* What the block layer counts for a front end. X(name, text) */
#ifndef XBD_BLOCK_COUNTERS_H
#define XBD_BLOCK_COUNTERS_H

#include <stdint.h>

#define BLK_COUNTERS(X)                                                                            \
	X(reads, "reads completed")                                                                \
	X(writes, "writes completed")                                                              \
	X(trims, "discards completed")                                                             \
	X(zeroes, "write-zeroes requests completed")                                               \
	X(flushes, "flushes completed")                                                            \
	X(read_bytes, "bytes read")                                                                \
	X(write_bytes, "bytes written")                                                            \
	X(errors, "requests that failed")

struct blk_counters {
#define X(name, text) uint64_t name;
	BLK_COUNTERS(X)
#undef X
};

#endif
