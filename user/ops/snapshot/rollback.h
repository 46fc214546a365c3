/* SPDX-License-Identifier: BSD-2-Clause */
/* Returns a volume to one of its snapshots. */
#ifndef XBD_OPS_SNAPSHOT_ROLLBACK_H
#define XBD_OPS_SNAPSHOT_ROLLBACK_H

#include "control/cluster.h"

struct rollback {
	const char *snapshot;
	bool force, keeps_nothing;
	char undo[XBD_NAME_MAX + 1]; /* out: the snapshot of the former content, or "" */
};

int volume_roll_back(struct cluster *cl, const char *name, struct rollback *r);

#endif
