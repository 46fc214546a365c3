/* SPDX-License-Identifier: BSD-2-Clause */
/* Reads the keys of an encrypted volume from its stores. */
#ifndef XBD_CONTROL_QUERY_UNLOCK_H
#define XBD_CONTROL_QUERY_UNLOCK_H

#include "control/query/nodes.h"
#include "sys/keys/cipher.h"

/* The source that the settings name. */
struct key_source encryption_key_source(const struct cluster *cl, const struct meta_volume *v);
/*
 * Gets the key of an encrypted volume, without disturbing its owner. Fails for a plain volume that
 * has a key file, because its user expects encryption. -ENOTCONN: try again when more nodes reply.
 */
int encryption_unlock(struct cluster *cl, const struct meta_volume *v, struct volume_key *key);
/* This host's key that opens the volume. After -EKEYREJECTED, *by is the one that does not. */
int encryption_find_key(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
			struct wrapping_key *by);
/* 1 = the creation of the volume was interrupted before it had a key, 0, or an error. */
int encryption_lacks_keys(struct cluster *cl, const struct nodes *nodes,
			  const struct meta_volume *v);
/* -ENOTCONN: nodes that do not respond may have its keys. */
int encryption_check_quorum(struct cluster *cl, const struct nodes *nodes,
			    const struct meta_volume *v);
int encryption_fail_keyless(struct cluster *cl, const struct meta_volume *v);
/* Also returns all of the volume's wrapped keys. */
int encryption_open_slot(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
			 const struct wrapping_key *by, struct xbd_book_keyring *keys,
			 struct volume_key *key);

#endif
