/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The first write to a preallocated extent of ext4 or XFS also commits the file system's journal.
 * A store walks through all its free space, so a new one would pay that for every write.
 */
#ifndef XBD_HOST_PREWRITE_H
#define XBD_HOST_PREWRITE_H

#include <stdbool.h>

/* Is the file on such a file system? */
bool prewrite_helps(const char *path);
/*
 * Writes zeroes to all parts of the file that were never written. Its contents do not change, but
 * nothing else may write to it meanwhile. Returns 0 or a negative errno.
 */
int prewrite_file(const char *path);

#endif
