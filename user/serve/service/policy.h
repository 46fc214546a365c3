/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Which worker gets a volume. Volumes are fastest together, so there is one common worker until
 * that fills its core. Volumes that were in repeated crashes get workers of their own. Pure.
 */
#ifndef XBD_SERVICE_POLICY_H
#define XBD_SERVICE_POLICY_H

#include <stdbool.h>
#include <stdint.h>

#include "base/time.h"

#define POLICY_NEW_WORKER (-1)
#define POLICY_NO_WORKER  (-2)
#define POLICY_MEMORY_NS  (600 * NS_S) /* for crashes */
#define POLICY_PARTS	  4u	       /* into which a crash divides its suspects */

/* Of a common worker. Starts zeroed. */
struct worker_load {
	unsigned percent;      /* of a core */
	unsigned busy_reports; /* in a row */
};

/* Once a second. active: its volumes that have requests. */
void policy_note_load(struct worker_load *l, unsigned percent, unsigned active);
/* For a volume that opens: an index, or POLICY_NEW_WORKER if n is 0. */
int policy_choose_worker(const struct worker_load *all, unsigned n);

struct host_cpus {
	unsigned count;
	unsigned idle_percent; /* of one CPU, summed over all */
};

/* The worker that takes half of the active volumes of all[busy]: an index, or POLICY_*_WORKER. */
int policy_choose_relief(const struct worker_load *all, unsigned n, unsigned busy,
			 struct host_cpus cpus);

/* Of a volume. Starts zeroed. */
struct crash_record {
	unsigned count;
	unsigned group;
	unsigned solo_count; /* crashes of a worker that had no other volume */
	uint64_t last_ns;
};

/* A worker has crashed with these volumes. Numbers of new groups follow *last_group. */
void policy_note_crash(struct crash_record *const *volumes, unsigned n, uint64_t now_ns,
		       unsigned *last_group);
/* Volumes share a worker only within their group; 0 = the common workers. */
unsigned policy_find_group(const struct crash_record *r, uint64_t now_ns);
/* It is not opened before this time. */
uint64_t policy_find_pause_end(const struct crash_record *r);

#endif
