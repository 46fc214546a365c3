/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What clones, flattening and deletions leave to be done: a clone that never got its base is
 * deleted, a pin that its clone no longer needs is removed, and a hidden volume goes with its last
 * pin. An INTENT_PINS says that a volume needs such a review. A pin is removed only on evidence,
 * never just because the metadata lacks its clone.
 */
#ifndef XBD_CLUSTER_PINS_H
#define XBD_CLUSTER_PINS_H

#include "cluster/step.h"

/* For all of these, r->nodes were queried. */

/*
 * Reviews the volume, which may have been deleted, and then its hidden ancestors. `force`: a hidden
 * volume also loses the pins of clones that neither the metadata nor any store has.
 */
int pins_review(struct stepper *r, const struct meta_volume *v, bool force);
/* Reviews what commands that are no longer running have left. Failures become notes. */
void pins_settle(struct stepper *r);
/* For the manager: also finishes the flattening of closed volumes. `all`: reviews every clone. */
void pins_maintain(struct stepper *r, bool all);
/* Has the owner flatten the volume, and waits for the end. */
int pins_flatten(struct stepper *r, const struct meta_volume *v);

#endif
