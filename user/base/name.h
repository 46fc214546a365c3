/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Names of nodes, volumes and exports, and how a node sends its own name in INFO_R. That message
 * has 32 bytes for it. Older versions know names of up to 31 bytes, which end with a zero there. Of
 * a longer name the first 32 bytes are sent, without a zero, so that older versions never take it
 * for a name that they know. A checksum of the whole name distinguishes names that begin alike.
 */
#ifndef XBD_BASE_NAME_H
#define XBD_BASE_NAME_H

#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "proto/wire.h"

#define XBD_NAME_MAX 63 /* bytes of a node's, volume's or export's name without NUL */

/* Classes of disks are stored as they were typed, but "HDD" is "hdd". */
static inline bool class_equal(const char *a, const char *b)
{
	return !strcasecmp(a, b);
}

static inline void info_set_name(struct xbd_info *info, const char *name)
{
	size_t len = strlen(name), fits = sizeof(info->name);

	XBD_ASSERT(len <= XBD_NAME_MAX);
	memset(info->name, 0, fits);
	memcpy(info->name, name, len < fits ? len : fits);
	info->name_crc = len < fits ? 0 : crc32c(0, name, len);
}

static inline bool info_has_name(const struct xbd_info *info, const char *name)
{
	size_t len = strlen(name), fits = sizeof(info->name);

	XBD_ASSERT(len <= XBD_NAME_MAX);
	if (len < fits)
		return !strncmp(info->name, name, fits);
	return !memcmp(info->name, name, fits) && info->name_crc == crc32c(0, name, len);
}

/* For people: a name that did not fit ends with "...". */
static inline void info_name_text(const struct xbd_info *info, char text[XBD_NAME_MAX + 1])
{
	int fits = sizeof(info->name);

	_Static_assert(sizeof(info->name) + sizeof("...") <= XBD_NAME_MAX + 1, "it fits");
	snprintf(text, XBD_NAME_MAX + 1, "%.*s%s", fits, info->name,
		 memchr(info->name, 0, sizeof(info->name)) ? "" : "...");
}

#endif
