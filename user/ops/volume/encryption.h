/* SPDX-License-Identifier: BSD-2-Clause */
/* The keys of encrypted volumes. They are in the volume's book, and nowhere in the metadata. */
#ifndef XBD_OPS_VOLUME_ENCRYPTION_H
#define XBD_OPS_VOLUME_ENCRYPTION_H

#include "control/query/unlock.h"
#include "ops/owner.h"

/* Gives a new volume its key. */
int encryption_init(struct owner *r, const struct meta_volume *v, const struct wrapping_key *by);
/*
 * The key from `path` or `command`, of which one is "", replaces all wrapping keys, or with
 * keep_old joins them. Returns how many there are.
 */
int volume_rekey(struct cluster *cl, const char *name, const char *path, const char *command,
		 bool keep_old);
/* Removes the keys that came with streams, except for those of the last stream. */
int volume_prune_keys(struct cluster *cl, const char *name);
/*
 * After a rename, clone or restore: a key that has the name of another volume would be lost when a
 * user replaces that file, so it gets a copy. Fails if this host's directory has no key that fits.
 */
int volume_keep_key(struct cluster *cl, const char *name);

#endif
