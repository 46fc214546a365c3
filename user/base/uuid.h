/* SPDX-License-Identifier: BSD-2-Clause */
/* UUIDs as bytes: compared, never parsed. Text and random ones are in sys/config/uuid.h. */
#ifndef XBD_BASE_UUID_H
#define XBD_BASE_UUID_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "proto/wire.h"

static inline bool uuid_equal(const struct xbd_uuid *a, const struct xbd_uuid *b)
{
	return memcmp(a, b, sizeof(*a)) == 0;
}

static inline struct xbd_uuid uuid_xor(const struct xbd_uuid *a, const struct xbd_uuid *b)
{
	struct xbd_uuid x;

	for (unsigned i = 0; i < sizeof(x.b); i++)
		x.b[i] = a->b[i] ^ b->b[i];
	return x;
}

/* A store that loses metadata changes only the second half of its UUID. */
static inline bool uuid_same_store(const struct xbd_uuid *a, const struct xbd_uuid *b)
{
	return memcmp(a, b, sizeof(*a) / 2) == 0;
}

/* All zero: "none". */
static inline bool uuid_zero(const struct xbd_uuid *a)
{
	static const struct xbd_uuid zero;

	return uuid_equal(a, &zero);
}

/* The UUIDs of stores that were made on one disk end with the same bytes. */
#define UUID_TAG_BYTES 6u

static inline uint64_t uuid_get_tag(const struct xbd_uuid *a)
{
	uint64_t tag = 0;

	memcpy(&tag, a->b + sizeof(a->b) - UUID_TAG_BYTES, UUID_TAG_BYTES);
	return tag;
}

#endif
