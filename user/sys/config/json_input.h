/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Parses JSON whose size nothing else limits. A parsed value takes up to a hundred times the bytes
 * of its text, so values are counted before jansson sees them.
 */
#ifndef XBD_CONFIG_JSON_INPUT_H
#define XBD_CONFIG_JSON_INPUT_H

#include <jansson.h>
#include <stdio.h>

struct json_limit {
	size_t bytes, values;
	/* If set, only an input with this text near its start may exceed JSON_SMALL. */
	const char *mark;
};

#define JSON_SMALL_BYTES  (1u << 20)
#define JSON_SMALL_VALUES 50000u

/* 0 and a new reference, or NULL with -EFBIG, -EINVAL (no JSON) or the error of a read. */
int json_read_stream(FILE *f, struct json_limit limit, size_t flags, json_t **out);
/* NULL = it is no JSON, or has more values. */
json_t *json_read_text(const char *text, size_t values_max, size_t flags);

#endif
