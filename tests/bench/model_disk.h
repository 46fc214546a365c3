/* SPDX-License-Identifier: BSD-2-Clause */
/* A disk with its own clock, which serves one request at a time and keeps only metadata. */
#ifndef XBD_BENCH_MODEL_DISK_H
#define XBD_BENCH_MODEL_DISK_H

#include <stdbool.h>

#include "engine/store/disk.h"

struct disk_speed {
	uint64_t request_ns; /* at least; on a hard disk, the seek of one that does not follow the
				last */
	uint64_t bytes_per_us;
	uint64_t flush_ns;
	bool rotational;
};

extern const struct disk_speed sata_speed, hard_disk_speed;

struct model_disk {
	struct disk disk;
	struct disk_speed speed;
	uint64_t now_ns, busy_ns, head;
	struct disk_op *first, *last; /* in flight; `begin_ns` is when each ends */
	uint64_t ops[DISK_DISCARD + 1], bytes[DISK_DISCARD + 1];
	uint64_t data_at; /* from here on only pages with a magic number are kept */
	void **pages;
};

void model_disk_init(struct model_disk *m, uint64_t bytes);
void model_disk_set_speed(struct model_disk *m, const struct disk_speed *speed);
/* Advances the clock to the next completion, or to `until_ns`. */
void model_disk_step(struct model_disk *m, uint64_t until_ns);
/* The requests in flight are lost. */
void model_disk_crash(struct model_disk *m);

#endif
