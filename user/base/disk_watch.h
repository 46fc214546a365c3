/* SPDX-License-Identifier: BSD-2-Clause */
/* Detects a slow or hung disk from the start and end of its requests. Pure. Starts zeroed. */
#ifndef XBD_DISK_WATCH_H
#define XBD_DISK_WATCH_H

#include <stdint.h>

#include "base/time.h"

#define DISK_HUNG_NS	 NS_S
#define DISK_WATCH_KINDS 3u /* reads, writes and flushes: each can hang by itself */

struct disk_watch {
	struct disk_watch_kind {
		uint32_t pending, samples;
		uint64_t progress_at;		  /* last completion, or first start after idle */
		uint64_t window_at, least_ns;	  /* of the samples */
		uint64_t measured_at, latency_ns; /* least_ns of the last window */
	} kind[DISK_WATCH_KINDS];
	uint64_t tick_at;
	uint64_t suspect_ns; /* for how long the running process has seen overdue requests */
};

void disk_watch_begin(struct disk_watch *w, unsigned kind, uint64_t now_ns);
void disk_watch_end(struct disk_watch *w, unsigned kind, uint64_t now_ns, uint64_t took_ns);
/* Once per loop iteration, after the completions. */
void disk_watch_tick(struct disk_watch *w, uint64_t now_ns);
/* For how long no pending request of some kind has completed; 0 until about DISK_HUNG_NS. */
uint64_t disk_watch_hung_ns(const struct disk_watch *w, uint64_t now_ns);
/*
 * The least recent latency of the slowest kind; 0 = too few requests. Unlike a mean, the least
 * hardly grows with the load, so it can be compared between disks.
 */
uint64_t disk_watch_latency_ns(const struct disk_watch *w, uint64_t now_ns);

#endif
