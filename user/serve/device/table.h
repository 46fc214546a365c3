/* SPDX-License-Identifier: BSD-2-Clause */
/* Whether a partition table (MBR or GPT) was made for a disk's sector size. Sans-I/O. */
#ifndef XBD_DEVICE_TABLE_H
#define XBD_DEVICE_TABLE_H

#include <stddef.h>
#include <stdint.h>

#include "base/sector.h"

struct table_disk {
	uint64_t size; /* bytes */
	uint32_t sector_size;
	/* What cannot be read, also beyond the end, is left as it is in buf. */
	void (*read)(void *ctx, void *buf, size_t len, uint64_t offset);
	void *ctx;
};

enum table_fit {
	TABLE_FITS,	/* or there is none, or the other sector size fits no better */
	TABLE_DOUBTFUL, /* probably made for the other sector size */
	TABLE_MISFITS,
};

static inline uint32_t table_other_size(uint32_t sector_size)
{
	return sector_size == SECTOR_SMALL ? SECTOR_LARGE : SECTOR_SMALL;
}

enum table_fit table_check(const struct table_disk *d);

#endif
