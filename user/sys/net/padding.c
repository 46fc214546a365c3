/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/padding.h"

#include <string.h>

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

bool padding_is_intact(const struct xbd_msg *m)
{
	uint32_t first = m->rest ? m->first : m->h.len;

	return !memcmp(m->body, pattern, first) &&
	       (!m->rest || !memcmp(m->rest, pattern + first, m->h.len - first));
}

bool padding_is_damaged(const struct xbd_msg *m)
{
	return m->h.len && *(const uint8_t *)m->body && !padding_is_intact(m);
}
