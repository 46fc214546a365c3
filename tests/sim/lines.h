/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The block device of a host outlives the coordinator that it writes through, and holds data that
 * it has not written yet. It goes on with the next coordinator on its host if control/admin/line.h
 * says that both are of one line. This checks that it never writes again after another host has
 * written. Clients of a standby go on by co_last_written(), which is checked here, too.
 */
#ifndef SIM_LINES_H
#define SIM_LINES_H

#include "checker.h"
#include "control/admin/line.h"
#include "volume/handover.h"

#define LINES_MAX 6u /* hosts with coordinators */

struct host;

struct lines {
	struct {
		struct line line;
		uint64_t connected_at; /* the host has a device of this line since; 0 = none */
		uint64_t open_at;      /* its coordinator serves all shards since; 0 = not yet */
		uint64_t written_at;   /* when its newest acknowledged write was issued */
		uint32_t first_epoch[CHECKER_SHARDS]; /* of its coordinator; 0 = not served yet */
		bool is_mapped;			      /* the device takes part in handovers */
		bool has_guest;			      /* ... or a shared one does */
		uint32_t served[CHECKER_SHARDS];      /* as in struct line_served */
	} at[LINES_MAX];
	uint32_t written_in[CHECKER_SHARDS]; /* last epoch in which a write was completed */
};

/* A coordinator starts on the host. */
void lines_start(struct host *h);
/* Before the first coordinator of a process opens the volume or stands by. */
void lines_adopt_device(struct host *h);
/* After each handover_step. */
void lines_follow_device(struct host *h, enum handover_event event);
/* It owns the shard; `before` is the last epoch in which a store was synced. */
void lines_owned(struct host *h, unsigned shard, uint32_t before);
/* It serves one more shard. */
void lines_serving(struct host *h, unsigned shard, uint32_t epoch);
/* It has completed a write of data to the shard. */
void lines_completed(struct host *h, unsigned shard);
/* A write that a client issued at this time was acknowledged. */
void lines_written(struct host *h, uint64_t issued_at);

#endif
