/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The key file of a cluster, the same on all its machines. A line is `ID LEVEL SECRET`, the
 * secret as 64 hexadecimal digits: ids 1..3 are for level `mac` (headers are signed), 5..7 for
 * `aead` (and bodies sealed). The first key protects what this machine sends, both are accepted. `0
 * none` stands for the public key, while a cluster gets its first key of its own.
 */
#ifndef XBD_KEYS_H
#define XBD_KEYS_H

#include <stdbool.h>

#include "engine/core/codec.h"

#define KEYS_FILE     "/etc/xbd/key" /* read if it exists and no other file is named */
#define KEYS_LINES    2u	     /* the one in use, and the one before or after it */
#define KEYS_SECRET   32u	     /* bytes */
#define KEYS_PATH_MAX 256u

struct keys_line {
	uint8_t id;
	uint8_t secret[KEYS_SECRET]; /* not for id 0 */
};

struct keys_file {
	unsigned n; /* 1..KEYS_LINES */
	struct keys_line line[KEYS_LINES];
};

/* The file that `setting` means: the setting, or the usual one if it is empty. */
const char *keys_path(const char *setting);

/* 0, or negative errno and one line in why. -ENOENT: there is no file. */
int keys_read(const char *path, struct keys_file *f, char *why, size_t why_size);
/*
 * Write the file whole or not at all, mode 0600. Without `replace` a file that is there stays, and
 * the result is -EEXIST. What root writes belongs to the daemons' user afterwards, if there is one.
 */
[[nodiscard]] int keys_write(const char *path, const struct keys_file *f, bool replace, char *why,
			     size_t why_size);
/* The same for a file that root has copied here. */
void keys_give_to_daemons(const char *path);

/* A new random secret. 0 or negative errno. */
[[nodiscard]] int keys_line_new(struct keys_line *l, uint8_t id);
/* The id that follows in a rotation: 1, 2, 3, 1... or 5, 6, 7, 5... if it seals. */
uint8_t keys_next_id(uint8_t id, bool seals);
/* Is `next` the one that follows id, at any level? */
bool keys_follows(uint8_t id, uint8_t next);
/* The key that came last into the file: the one to rotate to, or that was rotated to. */
const struct keys_line *keys_newest(const struct keys_file *f);
/* "none", "mac" or "aead" */
const char *keys_level(uint8_t id);
/* What signs and checks packets. 0, or -EIO if libcrypto fails. */
int keys_ring(const struct keys_file *f, struct xbd_keyring *kr);
/*
 * From the setting `key_file` to a keyring. The usual file may be missing: then it is the public
 * one; a file that was named may not.
 */
int keys_load(const char *setting, struct xbd_keyring *kr, char *why, size_t why_size);

/* Is the public key accepted, and so every sender? */
static inline bool keys_public(const struct xbd_keyring *kr)
{
	return kr->live & 1;
}

#endif
