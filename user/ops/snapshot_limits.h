/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The limits beyond which a volume gets no more snapshots. Each check is made on the record that is
 * about to be committed, so the commit fails if another command has changed it. A volume that is
 * beyond a limit already can still be changed in all other ways.
 */
#ifndef XBD_OPS_SNAPSHOT_LIMITS_H
#define XBD_OPS_SNAPSHOT_LIMITS_H

#include "ops/op.h"

/* The largest size at which it can have snapshots. */
uint64_t limits_max_size(const struct meta_volume *v);
/* Before the volume gets a snapshot, a schedule or a mirror: -E2BIG. */
int limits_check_shards(struct cluster *cl, const struct meta_volume *v);
/* Of a new volume that needs snapshots from the start: -EFBIG. */
int limits_check_new(struct cluster *cl, const struct meta_volume *v);
/* Before op->v grows to `size`: -EFBIG. ends_snapshots: its user accepts that none can follow. */
int limits_check_growth(struct op *op, uint64_t size, bool ends_snapshots);
/* Before a snapshot of a clone that has a base: readers have a limit of nodes, -E2BIG. */
int limits_check_nodes(struct op *op);
/* Notes that a volume of this size can have no snapshots, if so. */
void limits_note_size(struct cluster *cl, const struct meta_volume *v);

/* The number of snapshots that the schedules retain together. */
uint32_t limits_count_retained(const struct meta_schedules *all);
/* Schedules and mirrors take a snapshot before they delete one, so one must stay free: -E2BIG. */
int limits_check_retention(struct cluster *cl, const char *volume, uint32_t by_schedules,
			   uint32_t by_mirror);

#define RETAIN_TOO_SHORT                                                                           \
	"--retain: that is less than --every; m means minutes, so give months in days"

#endif
