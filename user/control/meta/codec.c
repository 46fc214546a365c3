/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/codec.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "control/meta/fields.h"
#include "control/meta/schedules.h"
#include "control/meta/table.h"

/* Returns NULL, or what is wrong; that text may be in *e. */
typedef const char *parse_fn(json_t *o, void *out, json_error_t *e);

/* `parse` sees only the fields that the schema lists. has_unknown may be NULL. */
static int decode(const char *text, const struct meta_schema *schema, parse_fn *parse, void *out,
		  bool *has_unknown, char *why, size_t why_size)
{
	json_error_t e;
	json_t *o = json_loads(text, JSON_REJECT_DUPLICATES, &e);
	const char *bad;
	int unknown;

	if (!o)
		return text_why(why, why_size, -XBD_EFORMAT, "not JSON: line %d: %s", e.line,
				e.text);
	unknown = meta_fields_strip(schema, o, why, why_size);
	bad = unknown < 0 ? NULL : parse(o, out, &e);
	json_decref(o);
	if (unknown < 0)
		return unknown;
	if (has_unknown)
		*has_unknown = unknown > 0;
	return bad ? text_why(why, why_size, -XBD_EFORMAT, "%s", bad) : 0;
}

static json_t *write_format(const void *record)
{
	return json_integer(META_FORMAT);
}

/* Comes first, because another format may have other fields. */
static const char *check_format(json_t *o, json_error_t *e)
{
	int format;

	if (json_unpack_ex(o, e, 0, "{s:i}", "format", &format))
		return e->text;
	snprintf(e->text, sizeof(e->text),
		 "format %d, but this version of xbd supports only format %d", format, META_FORMAT);
	return format == META_FORMAT ? NULL : e->text;
}

const struct meta_schema meta_cluster_schema = {
	META_FIELDS({"format", .write = write_format}, {"uuid", META_AT(meta_cluster, uuid)},
		    {"next_shard", META_AT(meta_cluster, next_shard), .max = XBD_SHARDS_MAX})};

char *meta_cluster_encode(const struct meta_cluster *c)
{
	return meta_dump(meta_write(&meta_cluster_schema, c));
}

static const char *cluster_parse(json_t *o, void *out, json_error_t *e)
{
	return check_format(o, e) ?: meta_read(&meta_cluster_schema, o, out, e);
}

int meta_cluster_decode(const char *text, struct meta_cluster *c, char *why, size_t why_size)
{
	return decode(text, &meta_cluster_schema, cluster_parse, c, NULL, why, why_size);
}

const struct meta_schema meta_again_schema = {
	META_FIELDS({"format", .write = write_format},
		    {"next", META_NUMBER, .size = sizeof(uint32_t), .max = XBD_SHARDS_MAX - 1})};

char *meta_again_encode(uint32_t next)
{
	return meta_dump(meta_write(&meta_again_schema, &next));
}

static const char *again_parse(json_t *o, void *out, json_error_t *e)
{
	return check_format(o, e) || meta_read(&meta_again_schema, o, out, e) ? META_OUT_OF_RANGE
									      : NULL;
}

int meta_again_decode(const char *text, uint32_t *next, char *why, size_t why_size)
{
	return decode(text, &meta_again_schema, again_parse, next, NULL, why, why_size);
}

const struct meta_schema meta_forward_schema = {
	META_FIELDS({"to", META_AT(meta_forward, to)}, {"done", META_AT(meta_forward, done)}),
	.wrong_keys = META_OUT_OF_RANGE,
};

char *meta_forward_encode(const struct meta_forward *f)
{
	return meta_dump(meta_write(&meta_forward_schema, f));
}

static const char *forward_parse(json_t *o, void *out, json_error_t *e)
{
	return meta_read(&meta_forward_schema, o, out, e);
}

int meta_forward_decode(const char *text, struct meta_forward *f, char *why, size_t why_size)
{
	return decode(text, &meta_forward_schema, forward_parse, f, NULL, why, why_size);
}

static const struct meta_field node_fields[] = {
	{"name", META_AT(meta_node, name), META_NAME},
	{"addr", META_AT(meta_node, addr)},
	{"store", META_AT(meta_node, store)},
	{"witness", META_AT(meta_node, witness)},
	{"blocks", META_AT(meta_node, blocks)},
	{"machine", META_AT(meta_node, machine), META_OPTIONAL | META_HEX, .min = 1},
	{"host", META_AT(meta_node, host), META_OPTIONAL | META_NAME},
	{"rack", META_AT(meta_node, rack), META_OPTIONAL | META_NAME},
	{"zone", META_AT(meta_node, zone), META_OPTIONAL | META_NAME},
	{"class", META_AT(meta_node, class), META_OPTIONAL | META_NAME | META_UNTYPED},
	{"drained", META_AT(meta_node, drained), META_OPTIONAL},
	{},
};
const struct meta_schema meta_node_schema = {node_fields};

char *meta_node_encode(const struct meta_node *n)
{
	return meta_dump(meta_write(&meta_node_schema, n));
}

static const char *node_parse(json_t *o, void *out, json_error_t *e)
{
	const char *bad = meta_read(&meta_node_schema, o, out, e);
	const struct meta_node *n = out;
	struct sockaddr_storage ss;

	return !bad && text_addr(n->addr, 0, &ss, NULL, NULL, 0) ? META_OUT_OF_RANGE : bad;
}

int meta_node_decode(const char *text, struct meta_node *n, char *why, size_t why_size)
{
	*n = (struct meta_node){.version = n->version};
	return decode(text, &meta_node_schema, node_parse, n, NULL, why, why_size);
}

static const struct meta_schema member_schema = {
	META_FIELDS({"node", META_AT(meta_member, node), META_NAME},
		    {"store", META_AT(meta_member, store)},
		    {"move", META_TEXT, .flags = META_OPTIONAL}),
	.identity = "node",
	.wrong_keys = "a member has the wrong keys",
	.wrong_value = "a member's value is out of range",
};

/* The index in the list is the replica slot; null where a slot between others is not used. */
static json_t *write_members(const void *record)
{
	const struct meta_shard *s = record;
	json_t *members = json_array(), *m;

	META_MEMBERS (s, i) {
		while (json_array_size(members) < i)
			json_array_append_new(members, json_null());
		m = meta_write(&member_schema, &s->member[i]);
		if (meta_move_text(s, i))
			json_object_set_new(m, "move", json_string(meta_move_text(s, i)));
		json_array_append_new(members, m);
	}
	return members;
}

static const struct meta_schema shard_schema = {
	META_FIELDS({"id", META_AT(meta_shard, id), .max = XBD_SHARDS_MAX - 1},
		    {"members", .nested = &member_schema, .write = write_members}),
	.identity = "id",
	.wrong_keys = "a shard has the wrong keys",
	.wrong_value = "a shard's value is out of range",
};

static const char *slot_decode(json_t *o, struct meta_shard *s, uint32_t slot, json_error_t *e)
{
	const char *move = json_string_value(json_object_get(o, "move"));
	const char *bad =
		json_is_null(o) ? NULL : meta_read(&member_schema, o, &s->member[slot], e);

	if (bad || !move)
		return bad;
	if (!strcmp(move, "joining"))
		s->joining |= (uint8_t)(1u << slot);
	else if (!strcmp(move, "leaving"))
		s->leaving |= (uint8_t)(1u << slot);
	else
		return "a member's move state is neither joining nor leaving";
	return NULL;
}

static const char *shard_decode(json_t *o, struct meta_shard *s, json_error_t *e)
{
	const json_t *members = json_object_get(o, "members");
	const char *bad = json_is_array(members) ? meta_read(&shard_schema, o, s, e)
						 : shard_schema.wrong_keys;
	unsigned staying = 0;

	if (!bad && json_array_size(members) > XBD_REPLICAS_MAX)
		return shard_schema.wrong_value;
	for (uint32_t i = 0; i < json_array_size(members) && !bad; i++)
		bad = slot_decode(json_array_get(members, i), s, i, e);
	if (bad)
		return bad;
	META_MEMBERS (s, i)
		staying += !(s->joining >> i & 1);
	if (!staying)
		return "a shard has no members";
	if (__builtin_popcount(s->joining) != __builtin_popcount(s->leaving))
		return "a shard has different numbers of joining and leaving members";
	return NULL;
}

static const struct meta_schema limits_schema = {
	META_FIELDS({"iops", META_AT(rate_limits, iops), .max = RATE_IOPS_MAX},
		    {"bandwidth", META_AT(rate_limits, bandwidth), .max = RATE_BANDWIDTH_MAX},
		    {"burst_s", META_AT(rate_limits, burst_s), .max = RATE_BURST_MAX_S}),
	.omitted = "{\"iops\": 0, \"bandwidth\": 0, \"burst_s\": 0}",
	.wrong_keys = "limits has the wrong keys",
	.wrong_value = "a limit is out of range",
};

static const struct meta_schema origin_schema = {
	META_FIELDS({"volume", META_AT(meta_origin, volume)}, {"id", META_AT(meta_origin, id)},
		    {"snapshot", META_AT(meta_origin, snapshot), META_NAME}),
	.identity = "id",
	.wrong_keys = "origin is not valid",
	.wrong_value = "origin is not valid",
};

static json_t *write_witness(const void *record)
{
	const struct meta_volume *v = record;

	return v->witness.node[0] ? meta_write(&member_schema, &v->witness) : json_null();
}

static json_t *write_shards(const void *record)
{
	const struct meta_volume *v = record;
	json_t *shards = json_array();

	for (uint32_t i = 0; i < v->nshards; i++)
		json_array_append_new(shards, meta_write(&shard_schema, &v->shards[i]));
	return shards;
}

static json_t *write_mode(const void *record)
{
	const struct meta_volume *v = record;

	return v->mode == XBD_MODE_IN_SYNC ? json_string("in-sync") : json_null();
}

static json_t *write_origin(const void *record)
{
	const struct meta_volume *v = record;

	return meta_is_clone(v) ? meta_write(&origin_schema, &v->origin) : json_null();
}

static json_t *write_limits(const void *record)
{
	const struct meta_volume *v = record;

	return rate_limits_are_set(&v->limits) ? meta_write(&limits_schema, &v->limits)
					       : json_null();
}

#define VOLUME(member)	 META_AT(meta_volume, member)
#define WRONG_MIN_COPIES "min_copies is out of range"

/* A record has only the fields that its volume needs: so older versions can read most records. */
static const struct meta_field volume_fields[] = {
	{"name", VOLUME(name), META_NAME, .wrong = "name or uuid is not valid"},
	{"uuid", VOLUME(uuid), .wrong = "name or uuid is not valid"},
	{"gen", VOLUME(gen), META_HEX, .min = 16, .max = 16,
	 .wrong = "gen is not 16 hexadecimal digits"},
	{"size", VOLUME(size), .min = 1, .unit = XBD_BLOCK_SIZE,
	 .wrong = "size is not a positive multiple of 4096"},
	{"shard_blocks", VOLUME(shard_blocks), .min = 1, .max = XBD_SHARD_BLOCKS_MAX,
	 .unit = XBD_RANGE_BLOCKS, .wrong = "shard_blocks is out of range"},
	{"replicas", VOLUME(replicas), .min = 1, .max = XBD_REPLICAS_MAX},
	{"table_no", VOLUME(table_no)},
	{"created", VOLUME(created)},
	{"witness", .nested = &member_schema, .write = write_witness},
	{"shards", .nested = &shard_schema, .write = write_shards},
	{"mode", META_TEXT, .flags = META_OPTIONAL, .write = write_mode},
	{"min_copies", VOLUME(min_copies), META_OPTIONAL, .wrong = WRONG_MIN_COPIES},
	{"thin", VOLUME(thin), META_OPTIONAL},
	{"class", VOLUME(class), META_OPTIONAL | META_NAME | META_UNTYPED,
	 .wrong = "class is not valid"},
	{"book", VOLUME(has_book), META_OPTIONAL},
	{"encrypted", VOLUME(encrypted), META_OPTIONAL},
	{"schedules", META_LIST(meta_volume, schedules.at, schedules.n), .flags = META_OPTIONAL,
	 .nested = &meta_schedule_schema, .wrong_length = META_WRONG_SCHEDULES},
	{"origin", VOLUME(origin), META_OPTIONAL, .nested = &origin_schema, .write = write_origin},
	{"standbys", META_LIST(meta_volume, standbys.host, standbys.n),
	 .flags = META_OPTIONAL | META_NAME, .min = 1,
	 .wrong = "the name of a standby is not valid",
	 .wrong_length = "standbys is not a list of 1 to 16 hosts"},
	{"limits", VOLUME(limits), META_OPTIONAL, .nested = &limits_schema, .write = write_limits},
	{"lacked_space", .flags = META_OPTIONAL}, /* of 0.1.6: a put drops it */
	{},
};
const struct meta_schema meta_volume_schema = {
	volume_fields,
	.identity = "uuid",
	.wrong_keys = "keys are missing or of the wrong type",
	.wrong_value = "a value is out of range",
};

char *meta_volume_encode(const struct meta_volume *v)
{
	return meta_dump(meta_write(&meta_volume_schema, v));
}

/* The rules that a row cannot express. */
static const char *volume_finish(json_t *o, struct meta_volume *v, json_error_t *e)
{
	const char *mode = json_string_value(json_object_get(o, "mode")), *bad;
	json_t *witness = json_object_get(o, "witness");

	if (mode && strcmp(mode, "in-sync"))
		return "mode is not supported by this version";
	if (v->min_copies > v->replicas)
		return WRONG_MIN_COPIES;
	if (v->limits.bandwidth && v->limits.bandwidth < RATE_BANDWIDTH_MIN)
		return limits_schema.wrong_value;
	v->mode = mode ? XBD_MODE_IN_SYNC : XBD_MODE_MAJORITY;
	v->has_book |= v->encrypted || json_object_get(o, "origin");
	bad = json_is_null(witness) ? NULL : meta_read(&member_schema, witness, &v->witness, e);
	return !bad && json_object_get(witness, "move") ? "a witness cannot move" : bad;
}

/* Fills everything but `version`; v->shards is set last and only on success. */
static const char *volume_parse(json_t *o, void *out, json_error_t *e)
{
	const char *bad = meta_read(&meta_volume_schema, o, out, e) ?: volume_finish(o, out, e);
	const json_t *list = json_object_get(o, "shards");
	struct meta_volume *v = out;
	struct meta_shard *shards;
	uint64_t want;

	if (bad)
		return bad;
	want = (v->size / XBD_BLOCK_SIZE + v->shard_blocks - 1) / v->shard_blocks;
	v->nshards = (uint32_t)json_array_size(list);
	if (v->nshards != want || want > XBD_SHARDS_MAX)
		return "the number of shards does not match the size";
	shards = calloc(v->nshards, sizeof(*shards));
	if (!shards)
		return "out of memory";
	for (uint32_t i = 0; i < v->nshards && !bad; i++)
		bad = shard_decode(json_array_get(list, i), &shards[i], e);
	if (bad)
		free(shards);
	else
		v->shards = shards;
	return bad;
}

int meta_volume_decode(const char *text, struct meta_volume *v, char *why, size_t why_size)
{
	bool has_unknown = false;
	int err;

	*v = (struct meta_volume){.version = v->version};
	err = decode(text, &meta_volume_schema, volume_parse, v, &has_unknown, why, why_size);
	if (has_unknown)
		memcpy(v->unknown_in, v->name, sizeof(v->name));
	return err;
}
