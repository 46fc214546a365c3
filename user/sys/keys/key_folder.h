/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The directory with the keys of volumes. A name outlives its volume, so any file there may be the
 * key. The files that xbd adds are named by the volume's UUID, and it never replaces one.
 */
#ifndef XBD_KEYS_KEY_FOLDER_H
#define XBD_KEYS_KEY_FOLDER_H

#include "sys/keys/wrapping_key.h"

#define KEY_FOLDER_DEFAULT "/etc/xbd/volume-keys/"

/* 0 = the key fits, -EKEYREJECTED = it does not; any other error ends the search. */
typedef int key_check_fn(void *ctx, const struct wrapping_key *k);

/*
 * Tries the key of the source, and then the other files of its directory. After -EKEYREJECTED, *k
 * is the source's key, and `why` is unchanged.
 */
int key_folder_search(struct wrapping_key *k, const struct key_source *s, key_check_fn *check,
		      void *ctx, char *why, size_t why_size);
/* The source is a directory without a file for this volume. */
bool key_folder_lacks(const struct key_source *s);
/* Adds a random key, after key_folder_lacks. */
int key_folder_generate(struct wrapping_key *k, const struct key_source *s, char *why,
			size_t why_size);
/* Copies a key that was found under another name. 1: k->origin is the copy; 0: it needs none. */
int key_folder_keep(struct wrapping_key *k, const struct key_source *s, char *why, size_t why_size);

#endif
