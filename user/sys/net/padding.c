/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/padding.h"

#include <string.h>

#define MARK_BYTES 8u

/* As proto/wire.md specifies: no byte is 0, and the period is no power of two. */
static uint8_t pattern[XBD_FRAG_MAX];

__attribute__((constructor)) static void make_pattern(void)
{
	for (unsigned i = 0; i < sizeof(pattern); i++)
		pattern[i] = (uint8_t)(i % 251 + 1);
}

const uint8_t *padding_get(void)
{
	return pattern;
}

enum padding padding_check(const struct xbd_msg *m)
{
	uint32_t first = m->rest ? m->first : m->h.len;

	if (first < MARK_BYTES || memcmp(m->body, pattern, MARK_BYTES) != 0)
		return PADDING_OTHER;
	if (memcmp(m->body, pattern, first) != 0 ||
	    (m->rest && memcmp(m->rest, pattern + first, m->h.len - first) != 0))
		return PADDING_DAMAGED;
	return PADDING_INTACT;
}
