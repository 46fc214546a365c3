/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What clones, flattening and deletions leave to be done: a clone that never got its base is
 * deleted, a pin that its clone no longer needs is removed, and a hidden volume shrinks with each
 * pin and goes with the last. An INTENT_PINS says that a volume needs such a review. A pin is
 * removed only on evidence, never just because the metadata lacks its clone.
 */
#ifndef XBD_OPS_VOLUME_PINS_H
#define XBD_OPS_VOLUME_PINS_H

#include "ops/owner.h"

/* The caller holds no lock of a volume. */

/*
 * Reviews the volume, which may have been deleted, and then its hidden ancestors. `force`: a hidden
 * volume also loses the pins of clones that neither the metadata nor any store has.
 */
int pins_review(struct owner *r, const struct meta_volume *v, bool force);
/*
 * Reviews what ended commands have left, and with `all` every clone. Failures become notes. The
 * manager also finishes the flattening of closed volumes. Commands skip volumes that they would
 * have to wait for.
 */
void pins_maintain(struct owner *r, bool all);
/* Before snapshots of v are freed: brings back pins that only lost disks had. v may be locked. */
int pins_restore(struct owner *r, const struct meta_volume *v);

/* flatten.c */

/* Has the owner free the data of a hidden volume that no pin needs, and waits for the end. */
int pins_free_unpinned(struct owner *r, const struct meta_volume *v);
/*
 * Before flattening that no user has asked for. Without the last owner it counts as writing, after
 * which that owner's clients could not continue: -EHOSTDOWN.
 */
int pins_check_no_client_waits(struct owner *r, const struct meta_volume *v);
/* Has the owner flatten the volume, and waits for the end. */
int pins_flatten(struct owner *r, const struct meta_volume *v, bool zeroes_lost);
/* Only waits for flattening that has started, as after a rollback. */
int pins_await_copy(struct owner *r, const struct meta_volume *v);

/*
 * pin_queue.c: commands take turns at a volume's owner, and each turn may have to open the volume
 * or go through etcd. So a clone that has to wait says so in its INTENT_PINS, and the command whose
 * turn it is pins all those clones at once.
 */

/* The caller holds the clone's edit claim, and has recorded its intent. */
int pin_queue_pin(struct owner *r, const struct meta_volume *parent,
		  const struct xbd_uuid *snapshot, const struct meta_volume *clone);

#endif
