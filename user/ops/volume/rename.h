/* SPDX-License-Identifier: BSD-2-Clause */
/* Gives a locked volume another name. All functions need OP_STEP and OP_EDIT, except as noted. */
#ifndef XBD_OPS_VOLUME_RENAME_H
#define XBD_OPS_VOLUME_RENAME_H

#include "ops/op.h"

int rename_locked(struct op *op, const char *name, bool force);
/* In place of a deletion, for a closed volume that clones need. */
int rename_hide(struct op *op, bool force);
/* For the holder of the edit lock. op->v is the old record, or has version 0 if that is gone. */
int rename_settle(struct op *op, const struct meta_intent *i);

#endif
