/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/fields.h"

#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "control/meta/table.h"
#include "sys/config/text.h"

#define REQUIRED_MARK '!'

/* These records are read and written as JSON, so their schemas have only keys. */
static const struct meta_schema clients = {META_FIELDS({"name"}, {"nqn"}, {"secret"}, {"addresses"},
						       {"tls"}, {"nbd"}, {"since"}, {"unconfirmed"},
						       {"machine"}, {"exposed_to"})};
static const struct meta_schema grants = {
	META_FIELDS({"volume"}, {"shared"}, {"clients"}, {"generations"})};
const struct meta_schema meta_clients_schema = {
	META_FIELDS({"serial"}, {"clients", .nested = &clients}, {"grants", .nested = &grants})};
const struct meta_schema meta_intent_schema = {
	META_FIELDS({"name"}, {"target"}, {"number"}, {"text"})};
const struct meta_schema meta_revision_schema = {META_FIELDS({"revision"})};
const struct meta_schema meta_backup_schema = {
	META_FIELDS({"xbd-records"}, {"records"}, {"crc32c"})};

static const struct meta_field *find_field(const struct meta_schema *s, const char *key)
{
	for (const struct meta_field *f = s->fields; f->key; f++)
		if (!strcmp(f->key, key))
			return f;
	return NULL;
}

static bool is_same_object(const struct meta_schema *s, const json_t *a, const json_t *b)
{
	return json_is_object(b) && (!s->identity || json_equal(json_object_get(a, s->identity),
								json_object_get(b, s->identity)));
}

/* Most objects keep their index, so the search starts there. */
static json_t *find_object(const struct meta_schema *s, const json_t *object, const json_t *list,
			   size_t index)
{
	for (size_t i = 0, n = json_array_size(list); i < n; i++) {
		json_t *other = json_array_get(list, (index + i) % n);

		if (is_same_object(s, object, other))
			return other;
	}
	return NULL;
}

struct walk {
	int unknown;	      /* fields that were found */
	const char *required; /* the name of one of them */
	bool is_out_of_memory;
};

static void move_unknown(struct walk *w, const struct meta_schema *s, json_t *from, json_t *to);

/* parent: the object that gets the field, or NULL. */
static void move_nested(struct walk *w, const struct meta_field *f, json_t *from, json_t *parent)
{
	const struct meta_schema *s = f->nested;
	json_t *to = json_object_get(parent, f->key);
	bool is_omitted = parent && !to && s->omitted;
	int before = w->unknown;

	if (is_omitted) {
		to = json_loads(s->omitted, 0, NULL);
		if (json_object_set_new(parent, f->key, to)) {
			w->is_out_of_memory = true;
			return;
		}
	}
	for (size_t i = 0; i < json_array_size(from); i++) {
		json_t *object = json_array_get(from, i);

		move_unknown(w, s, object, find_object(s, object, to, i));
	}
	move_unknown(w, s, from, to);
	if (is_omitted && w->unknown == before)
		json_object_del(parent, f->key);
}

/* Takes the optional ones out of `from`; `to` gets them if it is the same object. The schema limits
 * the depth of the recursion. */
static void move_unknown(struct walk *w, const struct meta_schema *s, json_t *from, json_t *to)
{
	const char *key;
	json_t *value;
	void *next;

	if (!is_same_object(s, from, to))
		to = NULL;
	json_object_foreach_safe(from, next, key, value)
	{
		const struct meta_field *f = find_field(s, key);

		if (f) {
			if (f->nested)
				move_nested(w, f, value, to);
		} else if (*key == REQUIRED_MARK) {
			w->required = key;
		} else {
			w->unknown++;
			w->is_out_of_memory |= to && json_object_set(to, key, value);
			json_object_del(from, key);
		}
	}
}

static int walk_record(const struct meta_schema *s, json_t *from, json_t *to, char *why,
		       size_t why_size)
{
	struct walk w = {0};

	move_unknown(&w, s, from, to);
	if (w.required)
		return text_why(why, why_size, -XBD_EFORMAT,
				"this version does not support the required field \"%.64s\": "
				"upgrade xbd on this host",
				w.required);
	return w.is_out_of_memory ? -ENOMEM : w.unknown;
}

int meta_fields_strip(const struct meta_schema *s, json_t *record, char *why, size_t why_size)
{
	return walk_record(s, record, NULL, why, why_size);
}

int meta_fields_keep(const struct meta_schema *s, const char *old, char **text, char *why,
		     size_t why_size)
{
	json_t *from = json_loads(old, 0, NULL), *to = json_loads(*text, 0, NULL);
	int result = to ? walk_record(s, from, to, why, why_size) : -ENOMEM;

	if (result > 0) {
		free(*text);
		*text = meta_dump(json_incref(to));
		result = *text ? 0 : -ENOMEM;
	}
	json_decref(from);
	json_decref(to);
	return result == -ENOMEM ? text_why(why, why_size, result, "out of memory") : result;
}

char *meta_dump(json_t *record)
{
	char *text = record ? json_dumps(record, JSON_INDENT(1)) : NULL, *line = NULL;

	json_decref(record);
	if (text && asprintf(&line, "%s\n", text) < 0)
		line = NULL;
	free(text);
	return line;
}
