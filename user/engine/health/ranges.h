/* SPDX-License-Identifier: BSD-2-Clause */
/* The byte ranges of a volume or snapshot that have no good copy. */
#ifndef XBD_HEALTH_RANGES_H
#define XBD_HEALTH_RANGES_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#define RANGES_MAX	16u
#define RANGES_TEXT_MAX 768u

/* Starts zeroed. */
struct ranges {
	struct {
		uint64_t offset, len;
	} at[RANGES_MAX]; /* the first ones */
	uint32_t n;
	bool is_partial; /* the search has not covered everything */
	uint64_t bytes;	 /* of all */
};

/* In ascending order. */
void ranges_add(struct ranges *r, uint64_t offset, uint64_t len);
/* "bytes 0-4095, 8192-12287", as text that lives until the end of the block. */
#define RANGES_TEXT(r) ranges_text(r, (char[RANGES_TEXT_MAX]){0})
const char *ranges_text(const struct ranges *r, char text[RANGES_TEXT_MAX]);
/* [{"offset","length"}]; NULL if there are none. */
json_t *ranges_json(const struct ranges *r);

#endif
