/* SPDX-License-Identifier: BSD-2-Clause */
/* The inputs of notify.h as JSON: a status, and the record of the last message. */
#include <string.h>

#include "base/json_text.h"
#include "engine/health/notify.h"

#define SET_BITS   (8 * sizeof(struct notify_set))
#define SET_HASHES 3

static const char digits[] = "0123456789abcdef";

/* FNV-1a; all versions must agree on it. */
static uint64_t hash_text(uint64_t hash, const char *text)
{
	do
		hash = (hash ^ (uint8_t)*text) * 0x100000001b3ull;
	while (*text++);
	return hash;
}

void notify_set_add(struct notify_set *s, const char *kind, const char *name)
{
	uint64_t hash = hash_text(hash_text(0xcbf29ce484222325ull, kind), name);

	hash ^= hash >> 32;
	for (unsigned i = 0; i < SET_HASHES; i++, hash /= SET_BITS)
		s->bits[hash % SET_BITS / 8] |= (uint8_t)(1u << hash % 8);
}

static bool has_text(const json_t *o, const char *key, const char *text)
{
	return !strcmp(get_text(o, key), text);
}

static bool has_code(const json_t *finding, enum finding_code code)
{
	return has_text(finding, "code", finding_table[code].code);
}

/* An export reports a failed node in the place of that node's own finding. "" = none. */
static const char *find_failed_node(const json_t *finding)
{
	const char *code = get_text(finding, "code");

	if (has_text(finding, "kind", "node"))
		return get_text(finding, "name");
	return strncmp(code, "NODE_", 5) && strncmp(code, "STORE_", 6) ? ""
								       : get_text(finding, "node");
}

static bool is_about_down_host(const json_t *status, const json_t *finding)
{
	const json_t *host;
	size_t i;

	json_array_foreach(json_object_get(status, "hosts"), i, host)
	{
		if (has_text(host, "state", "down") && has_text(finding, "kind", "host") &&
		    has_text(finding, "name", get_text(host, "name")))
			return true;
	}
	return false;
}

bool notify_is_cause(const json_t *status, const json_t *finding)
{
	return *find_failed_node(finding) || has_code(finding, FINDING_ETCD_NO_QUORUM) ||
	       is_about_down_host(status, finding);
}

/* Volumes count by code only: one failure affects many, and more of them as time passes. */
static void add_finding(struct notify_view *v, const json_t *status, const json_t *f)
{
	bool is_of_host = has_text(f, "kind", "host");

	v->health = health_worse(v->health, health_parse(get_text(f, "level")));
	v->is_undecided |= has_code(f, FINDING_STORE_REOPENING);
	v->is_blind |=
		has_code(f, FINDING_ETCD_NO_QUORUM) ||
		(has_code(f, FINDING_METADATA_UNAVAILABLE) &&
		 !json_array_size(json_object_get(json_object_get(status, "cluster"), "nodes")));
	if (json_is_true(json_object_get(f, "passes")))
		return;
	v->needs_action = true;
	if (*find_failed_node(f))
		notify_set_add(&v->major, "node", find_failed_node(f));
	else if (!is_about_down_host(status, f) && (is_of_host || !*get_text(f, "node")))
		notify_set_add(&v->minor, get_text(f, "code"),
			       is_of_host ? get_text(f, "name") : "");
}

/* A dead host is found some time after its nodes, so a node that does not respond stands for it. */
static void add_cluster(struct notify_view *v, const json_t *status)
{
	const json_t *cluster = json_object_get(status, "cluster"), *o;
	size_t i;

	json_array_foreach(json_object_get(cluster, "volumes"), i, o)
	{
		v->health = health_worse(v->health, health_parse(get_text(o, "health")));
		if (has_text(o, "health", health_words[HEALTH_DOWN]))
			notify_set_add(&v->minor, "volume", get_text(o, "name"));
	}
	json_array_foreach(json_object_get(cluster, "nodes"), i, o)
	{
		if (has_text(o, "state", "no answer") && *get_text(o, "host"))
			notify_set_add(&v->major, "host", get_text(o, "host"));
	}
	json_array_foreach(json_object_get(status, "hosts"), i, o)
	{
		if (has_text(o, "state", "down"))
			notify_set_add(&v->major, "host", get_text(o, "name"));
	}
}

struct notify_view notify_view_make(const json_t *status, const json_t *findings)
{
	struct notify_view v = {0};
	const json_t *f;
	size_t i;

	json_array_foreach(findings, i, f)
	{
		add_finding(&v, status, f);
	}
	add_cluster(&v, status);
	if (!v.health)
		return (struct notify_view){0};
	if (v.is_blind) { /* the same on each host */
		v.major = v.minor = (struct notify_set){0};
		notify_set_add(&v.major, "cluster", "metadata");
	}
	return v;
}

static json_t *encode_set(const struct notify_set *s)
{
	char text[2 * sizeof(s->bits)];

	for (size_t i = 0; i < sizeof(text); i++)
		text[i] = digits[s->bits[i / 2] >> (i % 2 ? 0 : 4) & 15];
	return json_stringn(text, sizeof(text));
}

static bool decode_set(const char *text, struct notify_set *s)
{
	if (strlen(text) != 2 * sizeof(s->bits))
		return false;
	for (size_t i = 0; text[i]; i++) {
		const char *digit = strchr(digits, text[i]);

		if (!digit)
			return false;
		s->bits[i / 2] = (uint8_t)(s->bits[i / 2] << 4 | (digit - digits));
	}
	return true;
}

json_t *notify_record_json(const struct notify_record *r)
{
	return json_pack("{s:I, s:I, s:s, s:s, s:b, s:i, s:o, s:o, s:o}", "number",
			 (json_int_t)r->number, "time", (json_int_t)r->at_s, "health",
			 health_words[r->health], "sent", health_words[r->sent], "blind",
			 r->is_blind, "flaps", (int)r->flaps, "major", encode_set(&r->major),
			 "minor", encode_set(&r->minor), "recent", encode_set(&r->recent));
}

bool notify_record_merge(struct notify_record *r, const json_t *other)
{
	struct notify_record new = {
		.number = (uint32_t)json_integer_value(json_object_get(other, "number")),
		.at_s = json_integer_value(json_object_get(other, "time")),
		.health = health_parse(get_text(other, "health")),
		.sent = health_parse(get_text(other, "sent")),
		.is_blind = json_is_true(json_object_get(other, "blind")),
		.flaps = (uint8_t)json_integer_value(json_object_get(other, "flaps")),
	};

	if (new.at_s < 0 || new.number < r->number ||
	    (new.number == r->number && new.at_s <= r->at_s) ||
	    !decode_set(get_text(other, "major"), &new.major) ||
	    !decode_set(get_text(other, "minor"), &new.minor) ||
	    !decode_set(get_text(other, "recent"), &new.recent))
		return false;
	*r = new;
	return true;
}
