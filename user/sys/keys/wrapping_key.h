/* SPDX-License-Identifier: BSD-2-Clause */
/* The user's key for an encrypted volume, from a file or a command. It wraps the volume key. */
#ifndef XBD_KEYS_WRAPPING_KEY_H
#define XBD_KEYS_WRAPPING_KEY_H

#include <stddef.h>
#include <stdint.h>

#include "sys/config/config.h"

#define WRAPPING_KEY_MIN 32u /* bytes: it is not stretched, so a passphrase is too weak */
#define WRAPPING_KEY_MAX 4096u

struct wrapping_key {
	uint8_t b[WRAPPING_KEY_MAX + 1];
	size_t len;
	char origin[CONF_PATH_MAX + XBD_NAME_MAX + 32]; /* for messages */
};

struct key_source {
	const char *path;    /* a file, or a directory with a file for each volume */
	const char *command; /* takes precedence unless it is empty */
	const char *volume;
	struct xbd_uuid uuid;
	uint32_t timeout_ms; /* 0 = 30 s */
};

bool wrapping_key_is_in_directory(const struct key_source *s);
/* The path of a file in that directory. False: it is too long. */
bool wrapping_key_join(const struct key_source *s, const char *name, char *path, size_t size);
/* Is there a file with a key for this volume? */
bool wrapping_key_has_file(const struct key_source *s);
/* 0 or a negative errno with one line in why. */
int wrapping_key_load(struct wrapping_key *k, const struct key_source *s, char *why,
		      size_t why_size);
/*
 * A key is the bytes of its file. Editors add and drop a byte-order mark, blanks and carriage
 * returns, so a text key is also tried in these other forms. False = `k` has no form `index`.
 */
bool wrapping_key_respell(const struct wrapping_key *k, unsigned index, struct wrapping_key *out);
void wrapping_key_wipe(struct wrapping_key *k);

#endif
