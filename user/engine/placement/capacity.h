/* SPDX-License-Identifier: BSD-2-Clause */
/* How much data fits into the free space of some stores if its replicas are spread (spread.h). */
#ifndef XBD_PLACEMENT_CAPACITY_H
#define XBD_PLACEMENT_CAPACITY_H

#include "engine/placement/spread.h"

struct place_room {
	uint64_t free;
	uint32_t host, disk; /* as in struct place_store */
};

/* In the unit of `free`. An upper bound, because shards are not split across stores. */
uint64_t place_count_usable(const struct place_room *stores, uint32_t count, uint32_t replicas);
/* How many of `wanted` copies fit on the allowed stores, by majority.h and with one on a disk. */
uint32_t place_count_fitting(const struct place_store *stores, uint32_t count, const bool *allowed,
			     uint32_t wanted);

#endif
