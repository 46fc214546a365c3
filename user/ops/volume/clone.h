/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Creates a clone: the pin in the parent's book, the volume, and last the base in its book. Until
 * then it serves no request. A failure is undone, if need be later (pins.h).
 */
#ifndef XBD_OPS_VOLUME_CLONE_H
#define XBD_OPS_VOLUME_CLONE_H

#include "ops/volume/request.h"

/* *out gets the record without its shards. */
int volume_clone(struct cluster *cl, const char *parent, const char *snapshot,
		 const struct volume_request *r, struct meta_volume *out);
/* Notes that the volume has more replicas than a base, or fewer than its clones. */
void clone_note_redundancy(struct cluster *cl, const struct xbd_uuid *volume);
/* Makes a mirror's unwritten copy a clone. It gets no keys. -XBD_ENOTFOUND: no such snapshot. */
int volume_link(struct cluster *cl, const char *volume, const char *parent,
		const struct xbd_uuid *snapshot);

#endif
