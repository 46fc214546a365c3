/* SPDX-License-Identifier: BSD-2-Clause */
/* The snapshots that keep a volume's content from before a restore or a rollback. */
#ifndef XBD_OPS_SNAPSHOT_UNDO_H
#define XBD_OPS_SNAPSHOT_UNDO_H

#include "ops/op.h"

/* More than one, because the search for a good state may take several attempts. */
#define UNDO_KEPT 3u

/* A name for the next one of op->v. */
int undo_choose_name(struct op *op, char name[XBD_NAME_MAX + 1]);
/*
 * Deletes all but the newest `kept`, those with a hold, and unless `kept` is 0 the first of the
 * last 24 hours. Returns their number, or an error.
 */
int undo_prune(struct op *op, unsigned kept);
/* Deletes all of them, with an event that names the lack of space. Returns likewise. */
int undo_release_space(struct cluster *cl, const char *volume);

#endif
