/* SPDX-License-Identifier: BSD-2-Clause */
/* Follows cmocka.h. */
#ifndef XBD_TEST_KEY_VERSION_H
#define XBD_TEST_KEY_VERSION_H

#include "control/meta/private.h"

static inline uint64_t key_version(struct meta *m, const char *key)
{
	uint64_t version;
	char *text;

	assert_int_equal(meta_get_optional(m, key, &text, &version), 0);
	free(text);
	return version;
}

#endif
