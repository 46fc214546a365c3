/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A shard has 2^24 epochs, and every opening uses one. They are spent more slowly the fewer are
 * left, and the last ones are kept for reading the data. See "Epochs" in proto/replication.md.
 */
#ifndef XBD_CORE_EPOCHS_H
#define XBD_CORE_EPOCHS_H

#include <stdint.h>

#include "proto/wire.h"

#define EPOCH_WARN	(1u << 23)			 /* status warns from here on */
#define EPOCH_READ_ONLY (XBD_EPOCH_MAX + 1 - (1u << 20)) /* writes fail from here on */

/* The least mean lifetime of an epoch: 8 s at the end, and two years for all of them. */
static inline uint64_t epoch_least_ns(uint32_t epoch)
{
	return epoch * 500ull;
}

#endif
