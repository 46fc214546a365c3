/* SPDX-License-Identifier: BSD-2-Clause */
/* Operations on several volumes, and their snapshots of one instant (proto/snapshots.md). */
#ifndef XBD_OPS_SNAPSHOT_GROUP_H
#define XBD_OPS_SNAPSHOT_GROUP_H

#include "ops/snapshot/snapshot.h"

struct group_names {
	unsigned n;
	char at[XBD_GROUP_MAX][XBD_NAME_MAX + 1];
};

struct group {
	struct cluster *cl;
	unsigned n;
	struct op at[XBD_GROUP_MAX];
};

/* As op_begin, without locks. group_end follows in any case, and returns err. */
int group_begin(struct group *g, struct cluster *cl, const struct group_names *volumes,
		unsigned flags);
int group_end(struct group *g, int err);
/* Takes the edit locks, unless it has them. Owners are then kept until group_unlock. */
int group_lock(struct group *g);
void group_unlock(struct group *g);

#define GROUP_TRIES 3 /* a slow owner, a handover or a new epoch fails an attempt */

struct group_snapshot {
	struct group_names names;
	struct xbd_uuid id;
	uint64_t time_ns; /* not after the instant */
	bool is_scheduled;
	int sync_ms; /* group_take_snapshot() sets it; a round of a mirror does not sync */
};

/* One attempt, under the locks. After an error some volumes may have their snapshots. */
int group_try_snapshot(struct group *g, const struct group_snapshot *s);
/* All or nothing, under the locks. Sets the ID and the time. -XBD_EEXISTS: a name is taken. */
int group_take_snapshot(struct group *g, struct group_snapshot *s);
/* The whole operation. flags: 0 or OP_KEEP_OWNER. */
int group_create_snapshot(struct cluster *cl, const struct group_names *volumes, unsigned flags,
			  struct group_snapshot *s);

#endif
