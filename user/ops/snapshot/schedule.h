/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Snapshots by schedule. Each has the name of its period, as auto-1h-20260314-150000, so taking it
 * twice is harmless. Periods that were missed are not made up for.
 */
#ifndef XBD_OPS_SNAPSHOT_SCHEDULE_H
#define XBD_OPS_SNAPSHOT_SCHEDULE_H

#include "ops/snapshot/group.h"

#define SCHEDULE_TEXT_MAX      16
#define SCHEDULE_TEXT(seconds) schedule_format(seconds, (char[SCHEDULE_TEXT_MAX]){0})
/* An interval as "90s", "15m", "1h", "1d" or "2w". */
const char *schedule_format(uint32_t seconds, char text[SCHEDULE_TEXT_MAX]);
/* 0 = it is not valid. */
uint32_t schedule_parse(const char *text);

/*
 * Adds or replaces the schedule of this interval; several volumes form a group. retain 0 removes
 * it; with every_s 0, all. out: for each volume.
 */
int schedule_set(struct cluster *cl, const struct group_names *volumes, uint32_t every_s,
		 uint32_t retain, struct meta_schedules *out);
/* The volumes that share the schedule; none if it has no group. */
int schedule_list_group(struct cluster *cl, const struct meta_schedule *of,
			struct group_names *out);
uint64_t schedule_digest(const struct meta_schedules *all);
/* When the newest period of any of the volume's schedules began, or the next will; seconds. */
uint64_t schedule_last_due(const struct meta_volume *v, uint64_t now);
uint64_t schedule_next_due(const struct meta_volume *v, uint64_t now);
/* Takes the snapshots of the periods since `done`, and deletes those past retention. */
int schedule_run(struct cluster *cl, const char *volume, uint64_t done, uint64_t now);
/* Deletes the snapshot and logs that, unless a user or a reader holds it. */
int schedule_expire(struct op *op, const struct xbd_book_snapshot *old, const char *reason);
/* A schedule whose snapshot is more than a minute late, or NULL. */
const struct meta_schedule *schedule_find_overdue(const struct meta_volume *v,
						  const struct book_blocks *book, uint64_t now);

#endif
