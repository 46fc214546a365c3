/* SPDX-License-Identifier: BSD-2-Clause */
/* Text helpers. UUID_TEXT and SIZE_TEXT are for printf: they live until the end of the block. */
#ifndef XBD_CONTROL_TEXT_H
#define XBD_CONTROL_TEXT_H

#include <stdio.h>
#include <string.h>

#include "sys/config/text.h"
#include "sys/config/uuid.h"

#define SIZE_TEXT_MAX 24

#define UUID_TEXT(uuid)	 uuid_to_text(uuid, (char[XBD_UUID_TEXT]){0})
#define SIZE_TEXT(bytes) size_to_text(bytes, (char[SIZE_TEXT_MAX]){0})

static inline const char *uuid_to_text(const struct xbd_uuid *uuid, char buf[XBD_UUID_TEXT])
{
	xbd_uuid_text(uuid, buf);
	return buf;
}

static inline const char *size_to_text(uint64_t bytes, char buf[SIZE_TEXT_MAX])
{
	text_size_human(bytes, buf, SIZE_TEXT_MAX);
	return buf;
}

/* Copies the next item of a comma-separated list, which may be NULL. False at its end. */
static inline bool list_next(const char **list, char *item, size_t size)
{
	size_t len = *list ? strcspn(*list, ",") : 0;

	if (!*list || !**list)
		return false;
	snprintf(item, size, "%.*s", (int)len, *list);
	*list += len + ((*list)[len] == ',');
	return true;
}

#endif
