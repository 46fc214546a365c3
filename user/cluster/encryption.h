/* SPDX-License-Identifier: BSD-2-Clause */
/* The keys of encrypted volumes. They are in the volume's book, and nowhere in the metadata. */
#ifndef XBD_CLUSTER_ENCRYPTION_H
#define XBD_CLUSTER_ENCRYPTION_H

#include "cluster/step.h"
#include "keys/cipher.h"

/* The source that the settings name. */
struct key_source encryption_key_source(const struct cluster *cl, const struct meta_volume *v);
/*
 * Gets the key of an encrypted volume, without disturbing its owner. Fails for a plain volume that
 * has a key file, because its user expects encryption. -ENOTCONN: try again when more nodes reply.
 */
int encryption_unlock(struct cluster *cl, const struct meta_volume *v, struct volume_key *key);
/* 1 = the creation of the volume was interrupted before it had a key, 0, or an error. */
int encryption_lacks_keys(struct cluster *cl, const struct nodes *nodes,
			  const struct meta_volume *v);
/* Gives a new volume its key. */
int encryption_init(struct stepper *r, const struct meta_volume *v, const struct wrapping_key *by);
/* `new` replaces all wrapping keys, or with keep_old joins them. Returns how many there are. */
int encryption_rekey(struct stepper *r, const struct meta_volume *v, const struct wrapping_key *old,
		     const struct wrapping_key *new, bool keep_old);

#endif
