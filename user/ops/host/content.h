/* SPDX-License-Identifier: BSD-2-Clause */
/* Detects what a disk contains before it is overwritten. */
#ifndef XBD_HOST_CONTENT_H
#define XBD_HOST_CONTENT_H

#include <stdbool.h>
#include <stddef.h>

#include "base/uuid.h"

enum content {
	CONTENT_NONE, /* no signature, and zeroes at the start */
	CONTENT_STORE,
	CONTENT_KNOWN,
	CONTENT_DATA,
};

/* Returns an enum content, which `what` describes ("ext4"), or a negative errno. */
int content_find(int fd, char *what, size_t size);

/* Is it a blank file of at most `size` bytes, as a format leaves it that was killed? */
bool content_is_unfinished(const char *path, uint64_t size);

/* Follows "DISK already contains WHAT". */
const char *content_advise(int content);

struct content_label {
	struct xbd_uuid store, cluster; /* cluster: zero = none */
};

/* From the newest superblock at the start of the disk. False = it holds no readable store. */
bool content_read_label(const char *path, struct content_label *out);

#endif
