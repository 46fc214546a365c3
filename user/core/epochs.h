/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A shard has 2^24 epochs, and every opening uses one. They are spent more slowly the fewer are
 * left, and the last ones are kept for reading the data. See "Epochs" in proto/replication.md.
 */
#ifndef XBD_CORE_EPOCHS_H
#define XBD_CORE_EPOCHS_H

#include <stddef.h>
#include <stdint.h>

#include "proto/wire.h"

#define EPOCH_WARN	(1u << 23)			 /* status warns from here on */
#define EPOCH_READ_ONLY (XBD_EPOCH_MAX + 1 - (1u << 20)) /* writes fail from here on */

/* The least mean lifetime of an epoch: 8 s at the end, and two years for all of them. */
static inline uint64_t epoch_least_ns(uint32_t epoch)
{
	return epoch * 500ull;
}

/* State and remedy for an operator; NULL = enough epochs are left. */
static inline const char *epoch_warning(uint64_t epoch)
{
	if (epoch >= XBD_EPOCH_MAX)
		return "its last epoch is in use, so it cannot be opened again: if it is "
		       "still serving, copy its data to a new volume now";
	if (epoch >= EPOCH_READ_ONLY)
		return "its epochs are nearly exhausted, so it is read-only: copy its data to a "
		       "new volume";
	if (epoch >= EPOCH_WARN)
		return "over half of its epochs are used; it becomes read-only when they run out: "
		       "stop whatever reopens it so often (see the export's log), and plan to "
		       "copy its data to a new volume";
	return NULL;
}

#endif
