/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The members of a parcel's objects, as a struct. A list has X(type, member, key, is_required):
 *
 *	PARCEL_OBJECT(order, ORDER_FIELDS)
 *
 * defines `struct order`, order_read() and order_write(). An optional member that is missing reads
 * as "", 0, false or NULL, and is not written then. A member that protects data is required. Texts
 * and JSON values are borrowed from the object.
 */
#ifndef XBD_IO_PARCEL_FIELDS_H
#define XBD_IO_PARCEL_FIELDS_H

#include <stdbool.h>

#include "sys/io/parcel.h"

#define REQUIRED true
#define OPTIONAL false

typedef const char *parcel_text_field;
typedef uint64_t parcel_number_field;
typedef bool parcel_flag_field;
typedef json_t *parcel_json_field;

#define parcel_is_text(j)   json_is_string(j)
#define parcel_is_number(j) json_is_integer(j)
#define parcel_is_flag(j)   json_is_boolean(j)
#define parcel_is_json(j)   (json_is_object(j) || json_is_array(j))

#define parcel_read_text(j)   (json_string_value(j) ?: "")
#define parcel_read_number(j) ((uint64_t)json_integer_value(j))
#define parcel_read_flag(j)   json_is_true(j)
#define parcel_read_json(j)   (parcel_is_json(j) ? (j) : NULL)

#define parcel_has_text(v)   ((v) && *(v))
#define parcel_has_number(v) (v)
#define parcel_has_flag(v)   (v)
#define parcel_has_json(v)   (v)

#define parcel_make_text(v)   json_string((v) ?: "")
#define parcel_make_number(v) json_integer((json_int_t)(v))
#define parcel_make_flag(v)   json_boolean(v)
#define parcel_make_json(v)   json_incref(v)

#define PARCEL_MEMBER(type, member, key, is_required) parcel_##type##_field member;
#define PARCEL_READ(type, member, key, is_required)                                                \
	j = json_object_get(o, key);                                                               \
	s->member = parcel_read_##type(j);                                                         \
	is_valid &= parcel_is_##type(j) || (!(is_required) && (!j || json_is_null(j)));
#define PARCEL_WRITE(type, member, key, is_required)                                               \
	if ((is_required) || parcel_has_##type(s->member))                                         \
		is_valid &= !json_object_set_new(o, key, parcel_make_##type(s->member));

/* _read is false if a member is missing or has another type. _write returns a new object or NULL.
 */
#define PARCEL_OBJECT(name, FIELDS)                                                                \
	struct name {                                                                              \
		FIELDS(PARCEL_MEMBER)                                                              \
	};                                                                                         \
	static inline bool name##_read(struct name *s, const json_t *o)                            \
	{                                                                                          \
		bool is_valid = json_is_object(o);                                                 \
		json_t *j;                                                                         \
                                                                                                   \
		FIELDS(PARCEL_READ)                                                                \
		return is_valid;                                                                   \
	}                                                                                          \
	static inline json_t *name##_write(const struct name *s)                                   \
	{                                                                                          \
		json_auto_t *o = json_object();                                                    \
		bool is_valid = o;                                                                 \
                                                                                                   \
		FIELDS(PARCEL_WRITE)                                                               \
		return is_valid ? json_incref(o) : NULL;                                           \
	}

#endif
