/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A disk divided among several stores: GPT partitions of equal size, all named "xbd-TAG". The UUID
 * of a store on such a partition ends with the tag, by which placement knows that they share a
 * disk.
 */
#ifndef XBD_HOST_DIVIDE_H
#define XBD_HOST_DIVIDE_H

#include "base/uuid.h"

#define DIVIDE_PARTS_MAX 16u

struct divided {
	unsigned n;
	char path[DIVIDE_PARTS_MAX][80];
};

/* None unless all partitions of the disk are such ones. */
void divide_list(const char *disk, struct divided *out);
/*
 * Refuses a disk that is in use, and with -EEXIST one that has content, unless `overwrites`.
 * 0, or a negative error with one line in `why`.
 */
int divide_disk(const char *disk, unsigned parts, bool overwrites, char *why, size_t why_size);
/* Leaves it unchanged if `path` is no such partition. */
void divide_tag_uuid(const char *path, struct xbd_uuid *store);

#endif
