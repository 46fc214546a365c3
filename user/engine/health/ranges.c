/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/health/ranges.h"

#include <inttypes.h>
#include <stdio.h>

_Static_assert(RANGES_MAX * 43 + 80 <= RANGES_TEXT_MAX, "the text is never truncated");

void ranges_add(struct ranges *r, uint64_t offset, uint64_t len)
{
	r->bytes += len;
	if (r->n && r->at[r->n - 1].offset + r->at[r->n - 1].len == offset) {
		r->at[r->n - 1].len += len;
	} else if (r->n < RANGES_MAX) {
		r->at[r->n].offset = offset;
		r->at[r->n++].len = len;
	}
}

const char *ranges_text(const struct ranges *r, char text[RANGES_TEXT_MAX])
{
	uint64_t rest = r->bytes;
	size_t len = 0;

	if (!r->n)
		return "unknown offsets";
	for (uint32_t i = 0; i < r->n; i++) {
		len += (size_t)snprintf(text + len, RANGES_TEXT_MAX - len,
					"%s %" PRIu64 "-%" PRIu64, i ? "," : "bytes",
					r->at[i].offset, r->at[i].offset + r->at[i].len - 1);
		rest -= r->at[i].len;
	}
	if (rest)
		snprintf(text + len, RANGES_TEXT_MAX - len, " and %" PRIu64 " more bytes", rest);
	else if (r->is_partial)
		snprintf(text + len, RANGES_TEXT_MAX - len, " and possibly others");
	return text;
}

json_t *ranges_json(const struct ranges *r)
{
	json_t *list = r->n ? json_array() : NULL;

	for (uint32_t i = 0; i < r->n; i++)
		json_array_append_new(list,
				      json_pack("{s:I, s:I}", "offset", (json_int_t)r->at[i].offset,
						"length", (json_int_t)r->at[i].len));
	return list;
}
