/* SPDX-License-Identifier: BSD-2-Clause */
/* Selects the long form of a test under `scripts/test --full`, like tests/by_length. */
#ifndef XBD_TEST_BY_LENGTH_H
#define XBD_TEST_BY_LENGTH_H

#include <stdlib.h>
#include <string.h>

static inline unsigned by_length(unsigned short_form, unsigned long_form)
{
	const char *full = getenv("XBD_TEST_FULL");

	return full && !strcmp(full, "1") ? long_form : short_form;
}

#endif
