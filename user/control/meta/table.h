/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A schema has one row for each field of a JSON object, in the order in which they are stored. It
 * drives the encoder, the decoder, and the search for unknown fields (fields.h). Pure.
 */
#ifndef XBD_META_TABLE_H
#define XBD_META_TABLE_H

#include <jansson.h>
#include <stddef.h>

#include "sys/config/uuid.h"

enum meta_type { META_JSON, META_TEXT, META_UUID, META_NUMBER, META_FLAG };

enum {
	META_MAY_LACK = 1,
	META_OMIT_ZERO = 2,
	META_OPTIONAL = META_MAY_LACK | META_OMIT_ZERO,
	META_NAME = 4,	   /* a text that text_name() accepts */
	META_HEX = 8,	   /* a number as a string; min and max limit its digits */
	META_UNTYPED = 16, /* a wrong JSON type is reported as a wrong value */
};

struct meta_field {
	const char *key;
	enum meta_type type;
	size_t offset, size; /* of the member, or its first item; 0 = the caller reads it */
	unsigned flags;
	uint64_t min, max, unit;	  /* of a number; 0 = any. A list has at least min items */
	size_t count_offset, capacity;	  /* of a list */
	const char *wrong, *wrong_length; /* messages; default: the schema's wrong_value */
	const struct meta_schema *nested; /* of the object, or of those in the list */
	json_t *(*write)(const void *record); /* replaces the member; JSON null = zero */
};

struct meta_schema {
	const struct meta_field *fields;
	const char *identity;	 /* with another value in this field, it is another object */
	const char *omitted;	 /* the value for which the encoder leaves the object out */
	const char *wrong_keys;	 /* message: a field is missing or mistyped; default: jansson's */
	const char *wrong_value; /* default: META_OUT_OF_RANGE */
};

#define META_OUT_OF_RANGE "value out of range"

#define META_FIELDS(...) ((const struct meta_field[]){__VA_ARGS__, {}})
#define META_TYPE(m)                                                                               \
	_Generic(m,                                                                                \
		char *: META_TEXT,                                                                 \
		struct xbd_uuid: META_UUID,                                                        \
		bool: META_FLAG,                                                                   \
		uint8_t: META_NUMBER,                                                              \
		uint32_t: META_NUMBER,                                                             \
		uint64_t: META_NUMBER,                                                             \
		default: META_JSON)
/* The type, offset and size of a member of `struct s`. */
#define META_AT(s, m)                                                                              \
	META_TYPE(((struct s *)0)->m), offsetof(struct s, m), sizeof(((struct s *)0)->m)
/* The array `m`, with its length in the member `n`. */
#define META_LIST(s, m, n)                                                                         \
	META_AT(s, m[0]),                                                                          \
		.count_offset = _Generic(((struct s *)0)->n, uint32_t: offsetof(struct s, n)),     \
		.capacity = sizeof(((struct s *)0)->m) / sizeof(((struct s *)0)->m[0])

/* Return NULL, or the first fault; that text may be in *e. A missing field keeps its member. */
const char *meta_read(const struct meta_schema *s, json_t *o, void *record, json_error_t *e);
const char *meta_read_field(const struct meta_schema *s, const struct meta_field *f, json_t *j,
			    void *record, json_error_t *e);
/* NULL = no memory. */
json_t *meta_write(const struct meta_schema *s, const void *record);
json_t *meta_write_field(const struct meta_field *f, const void *record);

#endif
