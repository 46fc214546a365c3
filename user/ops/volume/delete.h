/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Deletes a locked volume. The intent is recorded first, so that any command can finish
 * it. -XBD_EINUSE: the volume is exported on this host; -EBUSY: on another one; -EHOSTDOWN: its
 * last user has not closed it.
 */
#ifndef XBD_OPS_VOLUME_DELETE_H
#define XBD_OPS_VOLUME_DELETE_H

#include "ops/volume/intents.h"

enum delete_flags {
	DELETE_FORCE = 1, /* also without a majority, or a close by its last user */
	DELETE_SNAPSHOTS = 2,
	DELETE_ROUNDS = 4,   /* only the snapshots that a mirror has taken */
	DELETE_MIRRORED = 8, /* it could not leave its mirror */
};

/* -ERR_HAS_SNAPSHOTS; -ENOTCONN if too few nodes respond to rule that out. */
int delete_check_snapshots(struct op *op, unsigned flags);
/* Fails where delete_locked would refuse. */
int delete_check(struct op *op, unsigned flags);
/*
 * Needs OP_STEP and OP_EDIT. After an error the volume stays in the metadata. *is_hidden: clones
 * need it, so it was only hidden. Then, and after the deletion of a clone, pins_review does the
 * rest.
 */
int delete_locked(struct op *op, unsigned flags, bool *is_hidden);

/* For the holder of the edit lock: finishes or withdraws a deletion, a rename or a scratch volume.
 */
int delete_finish_intent(struct cluster *cl, const struct meta_intent *i);

#endif
