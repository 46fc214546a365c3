/* SPDX-License-Identifier: BSD-2-Clause */
/* The progress of a backup or restore that takes long. */
#ifndef XBD_OPS_BACKUP_PROGRESS_H
#define XBD_OPS_BACKUP_PROGRESS_H

#include <stdint.h>

/* Starts zeroed, except for `total`. */
struct backup_progress {
	uint64_t total; /* bytes, perhaps an estimate; 0 = not known */
	int64_t since_ms, told_ms;
	char text[96];
};

/* "1GiB of 4GiB, 100MiB/s, about 0:00:31 left" every few seconds, and NULL in between. */
const char *backup_progress_update(struct backup_progress *p, uint64_t done);

#endif
