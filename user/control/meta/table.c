/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/table.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/assert.h"
#include "sys/config/text.h"

static bool read_number(const struct meta_field *f, json_int_t n, void *to)
{
	const uint64_t max = f->max
				     ?: f->size == 1 ? UINT8_MAX
				: f->size == 4	     ? UINT32_MAX
						     : INT64_MAX;

	if ((uint64_t)n < f->min || (uint64_t)n > max || (f->unit && (uint64_t)n % f->unit))
		return false;
	if (f->size == 1)
		*(uint8_t *)to = (uint8_t)n;
	else if (f->size == 4)
		*(uint32_t *)to = (uint32_t)n;
	else
		*(uint64_t *)to = (uint64_t)n;
	return true;
}

static bool read_string(const struct meta_field *f, const char *text, void *to)
{
	const size_t len = strlen(text);
	char *end;

	if (f->type == META_UUID)
		return !xbd_uuid_parse(text, to);
	if (f->flags & META_HEX) {
		*(uint64_t *)to = strtoull(text, &end, 16);
		return !*end && len >= f->min && (!f->max || len <= f->max);
	}
	if (len >= f->size || (f->flags & META_NAME && text_name(text, "name", NULL, 0)))
		return false;
	memcpy(to, text, len + 1);
	return true;
}

static const char *read_value(const struct meta_schema *s, const struct meta_field *f, json_t *j,
			      void *to, json_error_t *e)
{
	bool is_valid = true;

	if (f->nested)
		return meta_read(f->nested, j, memset(to, 0, f->size), e);
	if (f->type == META_FLAG)
		*(bool *)to = json_is_true(j);
	else if (f->type == META_NUMBER && !(f->flags & META_HEX))
		is_valid = read_number(f, json_integer_value(j), to);
	else
		is_valid = json_is_string(j) && read_string(f, json_string_value(j), to);
	return is_valid ? NULL : f->wrong ?: s->wrong_value ?: META_OUT_OF_RANGE;
}

const char *meta_read_field(const struct meta_schema *s, const struct meta_field *f, json_t *j,
			    void *record, json_error_t *e)
{
	const size_t n = json_array_size(j);
	char *at = (char *)record + f->offset;
	const char *bad = NULL;

	if (!f->capacity)
		return read_value(s, f, j, at, e);
	if (!json_is_array(j) || n < f->min || n > f->capacity)
		return f->wrong_length ?: s->wrong_value ?: META_OUT_OF_RANGE;
	for (size_t i = 0; i < n && !bad; i++)
		bad = read_value(s, f, json_array_get(j, i), at + i * f->size, e);
	*(uint32_t *)((char *)record + f->count_offset) = bad ? 0 : (uint32_t)n;
	return bad;
}

/* For json_unpack(). */
static const char *get_format(const struct meta_field *f)
{
	static const char *const formats[] = {[META_JSON] = "o",
					      [META_TEXT] = "s",
					      [META_UUID] = "s",
					      [META_NUMBER] = "I",
					      [META_FLAG] = "b"};

	if (f->capacity || f->flags & META_UNTYPED)
		return "o";
	return f->flags & META_HEX ? "s" : formats[f->type];
}

const char *meta_read(const struct meta_schema *s, json_t *o, void *record, json_error_t *e)
{
	const char *bad = NULL;

	for (const struct meta_field *f = s->fields; f->key && !bad; f++) {
		json_t *j = json_object_get(o, f->key);

		if (!j && f->flags & META_MAY_LACK)
			continue;
		if (j ? json_unpack_ex(j, e, JSON_VALIDATE_ONLY, get_format(f))
		      : json_unpack_ex(o, e, JSON_VALIDATE_ONLY, "{s:o}", f->key))
			return s->wrong_keys ?: e->text;
		if (f->size)
			bad = meta_read_field(s, f, j, record, e);
	}
	return bad;
}

static json_t *write_value(const struct meta_field *f, const void *from)
{
	char text[XBD_UUID_TEXT];

	if (f->nested)
		return meta_write(f->nested, from);
	XBD_ASSERT(f->type != META_JSON); /* META_TYPE does not know the member's type */
	if (f->type == META_TEXT)
		return json_string(from);
	if (f->type == META_FLAG)
		return json_boolean(*(const bool *)from);
	if (f->type == META_UUID) {
		xbd_uuid_text(from, text);
		return json_string(text);
	}
	if (f->flags & META_HEX)
		return json_sprintf("%016" PRIx64, *(const uint64_t *)from);
	if (f->size == 1)
		return json_integer(*(const uint8_t *)from);
	return json_integer(f->size == 4 ? *(const uint32_t *)from : *(const int64_t *)from);
}

static uint32_t get_count(const struct meta_field *f, const char *record)
{
	return *(const uint32_t *)(record + f->count_offset);
}

json_t *meta_write_field(const struct meta_field *f, const void *record)
{
	const char *at = (const char *)record + f->offset;
	json_auto_t *list = NULL;

	if (!f->capacity)
		return f->write ? f->write(record) : write_value(f, at);
	list = json_array();
	for (size_t i = 0; i < get_count(f, record); i++)
		if (json_array_append_new(list, write_value(f, at + i * f->size)))
			return NULL;
	return json_incref(list);
}

static bool is_zero(const struct meta_field *f, const char *record)
{
	const char *at = record + f->offset;

	if (f->capacity)
		return !get_count(f, record);
	return !f->size || (!*at && (f->type == META_TEXT || !memcmp(at, at + 1, f->size - 1)));
}

json_t *meta_write(const struct meta_schema *s, const void *record)
{
	json_auto_t *o = json_object();

	for (const struct meta_field *f = s->fields; f->key; f++) {
		json_t *j = !f->write && f->flags & META_OMIT_ZERO && is_zero(f, record)
				    ? json_null()
				    : meta_write_field(f, record);

		if (!(json_is_null(j) && f->flags & META_OMIT_ZERO) &&
		    json_object_set_new(o, f->key, j))
			return NULL;
	}
	return json_incref(o);
}
