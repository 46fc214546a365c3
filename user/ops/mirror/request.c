/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/mirror/request.h"

#include "base/assert.h"
#include "base/crc32c.h"
#include "control/meta/schedules.h"
#include "engine/placement/placement.h"

static const char *const words[VERBS] = {
	[VERB_PROBE] = "probe", [VERB_CREATE] = "create",   [VERB_OPEN] = "open",
	[VERB_BEGIN] = "begin", [VERB_STREAM] = "stream",   [VERB_COMMIT] = "commit",
	[VERB_OFFER] = "offer", [VERB_LIST] = "list",	    [VERB_JOIN] = "join",
	[VERB_LINK] = "link",	[VERB_PREPARE] = "prepare", [VERB_LABEL] = "label",
	[VERB_DROP] = "drop",	[VERB_END] = "end",
};

uint32_t mirror_settings_digest(const struct mirror_subject *s)
{
	if (!s->schedules.n && !rate_limits_are_set(&s->limits))
		return 0;
	return crc32c(crc32c(0, &s->limits, sizeof(s->limits)), s->schedules.at,
		      s->schedules.n * sizeof(*s->schedules.at)) |
	       1;
}

static json_t *encode_subject(const struct mirror_subject *s)
{
	return json_pack("{s:s, s:s, s:s, s:s, s:b, s:i, s:I, s:I, s:I, s:o}", "snapshot",
			 UUID_TEXT(&s->snapshot), "from", UUID_TEXT(&s->from), "group",
			 UUID_TEXT(&s->group), "name", s->name, "scheduled", s->is_scheduled,
			 "skip", (int)s->skip, "iops", (json_int_t)s->limits.iops, "bandwidth",
			 (json_int_t)s->limits.bandwidth, "burst_s", (json_int_t)s->limits.burst_s,
			 "schedules", meta_schedules_encode(&s->schedules));
}

struct xbd_book_mirror mirror_request_state(const struct xbd_uuid *id, const char *volume)
{
	struct xbd_book_mirror m = {
		.id = *id, .count = 1, .generation = 1, .every_s = 1, .retain = 1};

	snprintf(m.volume[0], sizeof(*m.volume), "%s", volume);
	return m;
}

json_t *mirror_request_encode(const struct mirror_request *r)
{
	static const struct mirror_volume unknown = {.size = XBD_BLOCK_SIZE,
						     .shard_blocks =
							     PLACE_SHARD_UNIT / XBD_BLOCK_SIZE,
						     .replicas = 1};
	const struct xbd_book_mirror *m = &r->state;
	json_t *volumes = json_array();

	for (unsigned i = 0; i < m->count; i++) {
		const struct mirror_volume *v = r->volume[i].size ? &r->volume[i] : &unknown;

		json_array_append_new(volumes,
				      json_pack("{s:s, s:s, s:I, s:i, s:i, s:b, s:b, s:b, s:s}",
						"name", m->volume[i], "uuid", UUID_TEXT(&v->uuid),
						"size", (json_int_t)v->size, "shard_blocks",
						(int)v->shard_blocks, "replicas", (int)v->replicas,
						"encrypted", v->encrypted, "thin", v->thin, "clone",
						v->is_clone, "base", UUID_TEXT(&v->base)));
	}
	return json_pack("{s:i, s:s, s:s, s:I, s:s, s:s, s:I, s:i, s:i, s:i, s:I, s:I, s:o, s:b, "
			 "s:I, s:I, s:o*}",
			 "version", MIRROR_VERSION, "verb", words[r->verb], "id", UUID_TEXT(&m->id),
			 "generation", (json_int_t)m->generation, "common",
			 UUID_TEXT(&m->common.id), "next", UUID_TEXT(&m->next.id), "time_ns",
			 (json_int_t)m->next.time_ns, "index", m->index, "every_s", (int)m->every_s,
			 "retain", (int)m->retain, "limit", (json_int_t)m->limit, "sent",
			 (json_int_t)m->sent, "volumes", volumes, "heartbeats", r->takes_heartbeats,
			 "level", (json_int_t)m->peer_level, "serial", (json_int_t)m->peer_serial,
			 "subject", r->verb >= VERB_LIST ? encode_subject(&r->subject) : NULL);
}

size_t mirror_format_line(json_t *o, char line[MIRROR_LINE_MAX])
{
	size_t len = json_dumpb(o, line, MIRROR_LINE_MAX, JSON_COMPACT);

	XBD_ASSERT(len < MIRROR_LINE_MAX);
	json_decref(o);
	line[len] = '\n';
	return len + 1;
}

/* These three clear *is_valid for a member that is missing or out of range. */
static uint64_t get_number(const json_t *o, const char *key, json_int_t min, json_int_t max,
			   bool *is_valid)
{
	const json_t *n = json_object_get(o, key);

	*is_valid &=
		json_is_integer(n) && json_integer_value(n) >= min && json_integer_value(n) <= max;
	return (uint64_t)json_integer_value(n);
}

static const char *get_text(const json_t *o, const char *key, bool *is_valid)
{
	const char *text = json_string_value(json_object_get(o, key));

	*is_valid &= text != NULL;
	return text ?: "";
}

static struct xbd_uuid get_uuid(const json_t *o, const char *key, bool *is_valid)
{
	struct xbd_uuid id = {0};

	if (xbd_uuid_parse(get_text(o, key, is_valid), &id))
		*is_valid = false;
	return id;
}

static bool parse_volume(const json_t *o, char name[XBD_NAME_MAX + 1], struct mirror_volume *v)
{
	bool is_valid = true;
	const char *text = get_text(o, "name", &is_valid);

	snprintf(name, XBD_NAME_MAX + 1, "%s", text);
	v->uuid = get_uuid(o, "uuid", &is_valid);
	v->size = get_number(o, "size", 1, XBD_BOOK_SHARDS * PLACE_SHARD_MAX, &is_valid);
	v->shard_blocks = (uint32_t)get_number(o, "shard_blocks", 1,
					       PLACE_SHARD_MAX / XBD_BLOCK_SIZE, &is_valid);
	v->replicas = (uint32_t)get_number(o, "replicas", 1, XBD_REPLICAS_MAX, &is_valid);
	v->encrypted = json_is_true(json_object_get(o, "encrypted"));
	v->thin = json_is_true(json_object_get(o, "thin"));
	v->is_clone = json_is_true(json_object_get(o, "clone"));
	if (json_object_get(o, "base"))
		v->base = get_uuid(o, "base", &is_valid);
	return is_valid && !text_name(text, "", NULL, 0) && !(v->size % XBD_BLOCK_SIZE) &&
	       !(v->shard_blocks % (PLACE_SHARD_UNIT / XBD_BLOCK_SIZE));
}

static bool is_round_of(const struct xbd_book_mirror *m, const struct xbd_uuid *round)
{
	return uuid_zero(round) || !memcmp(round, &m->id, XBD_MIRROR_ID_SHARED);
}

static bool parse_state(const json_t *o, struct xbd_book_mirror *m)
{
	bool is_valid = true;

	m->id = get_uuid(o, "id", &is_valid);
	m->generation = get_number(o, "generation", 1, UINT32_MAX, &is_valid);
	m->common.id = get_uuid(o, "common", &is_valid);
	m->next.id = get_uuid(o, "next", &is_valid);
	m->next.time_ns = get_number(o, "time_ns", 0, INT64_MAX, &is_valid);
	m->index = (uint8_t)get_number(o, "index", 0, m->count - 1, &is_valid);
	m->every_s = (uint32_t)get_number(o, "every_s", 1, (json_int_t)META_EVERY_MAX_S, &is_valid);
	m->retain = (uint32_t)get_number(o, "retain", 1, MIRROR_RETAIN_MAX, &is_valid);
	m->limit = get_number(o, "limit", 0, INT64_MAX, &is_valid);
	m->sent = get_number(o, "sent", 0, INT64_MAX, &is_valid);
	m->peer_level = (uint32_t)get_number(o, "level", 0, UINT32_MAX, &is_valid);
	m->peer_serial = get_number(o, "serial", 0, INT64_MAX, &is_valid);
	return is_valid && !uuid_zero(&m->id) && is_round_of(m, &m->common.id) &&
	       is_round_of(m, &m->next.id);
}

static bool parse_subject(const json_t *o, struct mirror_subject *s)
{
	bool is_valid = true;
	const char *name = get_text(o, "name", &is_valid);

	snprintf(s->name, sizeof(s->name), "%s", name);
	s->snapshot = get_uuid(o, "snapshot", &is_valid);
	s->from = get_uuid(o, "from", &is_valid);
	s->group = get_uuid(o, "group", &is_valid);
	s->is_scheduled = json_is_true(json_object_get(o, "scheduled"));
	s->skip = (uint32_t)get_number(o, "skip", 0, XBD_SNAPSHOTS_MAX, &is_valid);
	s->limits.iops = (uint32_t)get_number(o, "iops", 0, RATE_IOPS_MAX, &is_valid);
	s->limits.bandwidth = get_number(o, "bandwidth", 0, RATE_BANDWIDTH_MAX, &is_valid);
	s->limits.burst_s = (uint32_t)get_number(o, "burst_s", 0, RATE_BURST_MAX_S, &is_valid);
	return is_valid && !(*name && text_name(name, "", NULL, 0)) &&
	       (!s->limits.bandwidth || s->limits.bandwidth >= RATE_BANDWIDTH_MIN) &&
	       meta_schedules_decode(json_object_get(o, "schedules"), &s->schedules);
}

int mirror_request_parse(const char *line, size_t len, struct mirror_request *out)
{
	json_auto_t *o = json_loadb(line, len, JSON_REJECT_DUPLICATES, NULL);
	const json_t *volumes = json_object_get(o, "volumes");
	struct xbd_book_mirror *m = &out->state;
	bool is_valid = true;
	uint64_t version = get_number(o, "version", 1, INT64_MAX, &is_valid);

	*out = (struct mirror_request){.state = {XBD_BOOK_MIRROR_MAGIC, XBD_ROLE_SECONDARY}};
	if (is_valid && version != MIRROR_VERSION)
		return -EOPNOTSUPP;
	if (is_valid && !json_object_get(o, "level"))
		return -EPROTONOSUPPORT;
	out->takes_heartbeats = json_is_true(json_object_get(o, "heartbeats"));
	while (out->verb < VERBS && strcmp(words[out->verb], get_text(o, "verb", &is_valid)))
		out->verb++;
	is_valid &= out->verb < VERBS && json_array_size(volumes) <= XBD_GROUP_MAX;
	for (; is_valid && m->count < json_array_size(volumes); m->count++)
		is_valid = parse_volume(json_array_get(volumes, m->count), m->volume[m->count],
					&out->volume[m->count]);
	if (is_valid && out->verb >= VERB_LIST)
		is_valid = parse_subject(json_object_get(o, "subject"), &out->subject);
	return is_valid && parse_state(o, m) ? 0 : -EPROTO;
}
