/* SPDX-License-Identifier: BSD-2-Clause */
/* The intents of the volume that an operation works on. */
#ifndef XBD_OPS_VOLUME_INTENTS_H
#define XBD_OPS_VOLUME_INTENTS_H

#include "ops/op.h"

struct meta_intent intent_for(const struct op *op, enum intent_kind kind);
/* -EAGAIN: a command that held the lock before has left a rename or a deletion unfinished. */
int intent_check_none(struct op *op, enum intent_kind kind);

/* The intent to look at the volume's pins: see pins.h. */
struct meta_intent intent_for_review(const struct meta_volume *v);
int intent_request_review(struct cluster *cl, const struct meta_volume *v);

/* pending.c: what a command that was killed has begun is finished or undone by the next one, or the
 * manager.
 */

/*
 * Failures are only noted: the caller has its own work. deleting: a volume whose deletion is left
 * to the caller, or NULL.
 */
void pending_settle(struct cluster *cl, const char *deleting);
/* That, and then op_begin(). It refuses while a rename has left two records of the volume. */
int pending_begin(struct op *op, struct cluster *cl, const char *name, unsigned flags);

#endif
