/* SPDX-License-Identifier: BSD-2-Clause */
/* Measures how long a disk takes to make a write durable. */
#ifndef XBD_HOST_FLUSH_TIME_H
#define XBD_HOST_FLUSH_TIME_H

#include <stdint.h>

/*
 * Rewrites one block with its own contents, so nothing else may use the disk. Returns the median
 * time of a write and its flush in ns, or a negative errno.
 */
int64_t flush_time_measure(const char *path);

#endif
