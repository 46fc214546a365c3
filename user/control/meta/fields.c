/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/fields.h"

#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "sys/config/text.h"

#define REQUIRED_MARK '!'
#define NESTED_MAX    5

struct meta_schema {
	const char *key;	   /* in its parent, which has one such object or a list of them */
	const char *identity;	   /* with another value in this field, it is another object */
	const char *omitted;	   /* the value for which the encoder leaves the object out */
	const char *const *fields; /* other than the nested ones */
	const struct meta_schema *nested[NESTED_MAX];
};

#define FIELDS(...) ((const char *const[]){__VA_ARGS__, NULL})

static const struct meta_schema members = {
	.key = "members",
	.identity = "node",
	.fields = FIELDS("node", "store", "move"),
};
static const struct meta_schema shards = {
	.key = "shards",
	.identity = "id",
	.fields = FIELDS("id"),
	.nested = {&members},
};
static const struct meta_schema witness = {
	.key = "witness",
	.identity = "node",
	.fields = FIELDS("node", "store", "move"),
};
static const struct meta_schema limits = {
	.key = "limits",
	.omitted = "{\"iops\": 0, \"bandwidth\": 0, \"burst_s\": 0}",
	.fields = FIELDS("iops", "bandwidth", "burst_s"),
};
static const struct meta_schema schedules = {
	.key = "schedules",
	.identity = "every_s",
	.fields = FIELDS("every_s", "retain", "since", "group"),
};
static const struct meta_schema origin = {
	.key = "origin",
	.identity = "id",
	.fields = FIELDS("volume", "id", "snapshot"),
};
const struct meta_schema meta_volume_schema = {
	.identity = "uuid",
	.fields = FIELDS("name", "uuid", "gen", "size", "shard_blocks", "replicas", "table_no",
			 "created", "mode", "min_copies", "thin", "book", "encrypted", "standbys",
			 "class", "lacked_space" /* of 0.1.6: a put drops it */),
	.nested = {&shards, &witness, &limits, &schedules, &origin},
};
const struct meta_schema meta_node_schema = {
	.fields = FIELDS("name", "addr", "store", "witness", "blocks", "machine", "host", "rack",
			 "zone", "drained", "class"),
};
static const struct meta_schema sites = {
	.key = "sites",
	.identity = "name",
	.fields = FIELDS("name", "hosts", "identity", "port", "limit"),
};
const struct meta_schema meta_sites_schema = {.fields = FIELDS(NULL), .nested = {&sites}};
static const struct meta_schema clients = {
	.key = "clients",
	.fields = FIELDS("name", "nqn", "secret", "addresses", "tls", "nbd", "since", "unconfirmed",
			 "machine", "exposed_to"),
};
static const struct meta_schema grants = {
	.key = "grants",
	.fields = FIELDS("volume", "shared", "clients", "generations"),
};
const struct meta_schema meta_clients_schema = {.fields = FIELDS("serial"),
						.nested = {&clients, &grants}};
static const struct meta_schema backups = {
	.key = "schedules",
	.identity = "id",
	.fields = FIELDS("id", "folder", "owner", "host", "every_s", "at_s", "full_every", "retain",
			 "limit", "since", "volumes"),
};
const struct meta_schema meta_backups_schema = {.fields = FIELDS("names"), .nested = {&backups}};
const struct meta_schema meta_cluster_schema = {.fields = FIELDS("format", "uuid", "next_shard")};
const struct meta_schema meta_intent_schema = {.fields =
						       FIELDS("name", "target", "number", "text")};
const struct meta_schema meta_revision_schema = {.fields = FIELDS("revision")};
const struct meta_schema meta_again_schema = {.fields = FIELDS("format", "next")};
const struct meta_schema meta_forward_schema = {.fields = FIELDS("to", "done")};
const struct meta_schema meta_backup_schema = {
	.fields = FIELDS("xbd-records", "records", "crc32c"),
};

static bool is_plain_field(const struct meta_schema *s, const char *key)
{
	for (const char *const *field = s->fields; *field; field++)
		if (!strcmp(*field, key))
			return true;
	return false;
}

static const struct meta_schema *find_nested(const struct meta_schema *s, const char *key)
{
	for (size_t i = 0; i < NESTED_MAX && s->nested[i]; i++)
		if (!strcmp(s->nested[i]->key, key))
			return s->nested[i];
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

/* parent: the object that gets the field s->key, or NULL. */
static void move_nested(struct walk *w, const struct meta_schema *s, json_t *from, json_t *parent)
{
	json_t *to = json_object_get(parent, s->key);
	bool is_omitted = parent && !to && s->omitted;
	int before = w->unknown;

	if (is_omitted) {
		to = json_loads(s->omitted, 0, NULL);
		if (json_object_set_new(parent, s->key, to)) {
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
		json_object_del(parent, s->key);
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
		const struct meta_schema *nested = find_nested(s, key);

		if (is_plain_field(s, key))
			continue;
		if (nested) {
			move_nested(w, nested, value, to);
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
