/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/codec.h"
#include "control/meta/fields.h"
#include "control/meta/schedules.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"

static json_t *uuid_json(const struct xbd_uuid *u)
{
	char text[XBD_UUID_TEXT];

	xbd_uuid_text(u, text);
	return json_string(text);
}

#define OUT_OF_RANGE "value out of range"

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

char *meta_cluster_encode(const struct meta_cluster *c)
{
	return meta_dump(json_pack("{s:i, s:o, s:I}", "format", META_FORMAT, "uuid",
				   uuid_json(&c->uuid), "next_shard", (json_int_t)c->next_shard));
}

static const char *cluster_parse(json_t *o, void *out, json_error_t *e)
{
	struct meta_cluster *c = out;
	const char *uuid;
	json_int_t next;
	int format;

	if (json_unpack_ex(o, e, 0, "{s:i}", "format", &format))
		return e->text;
	if (format != META_FORMAT) {
		snprintf(e->text, sizeof(e->text),
			 "format %d, but this version of xbd supports only format %d", format,
			 META_FORMAT);
		return e->text;
	}
	if (json_unpack_ex(o, e, 0, "{s:i, s:s, s:I}", "format", &format, "uuid", &uuid,
			   "next_shard", &next))
		return e->text;
	c->next_shard = (uint32_t)next;
	return xbd_uuid_parse(uuid, &c->uuid) || next < 0 || next > XBD_SHARDS_MAX ? OUT_OF_RANGE
										   : NULL;
}

int meta_cluster_decode(const char *text, struct meta_cluster *c, char *why, size_t why_size)
{
	return decode(text, &meta_cluster_schema, cluster_parse, c, NULL, why, why_size);
}

char *meta_again_encode(uint32_t next)
{
	return meta_dump(json_pack("{s:i, s:I}", "format", META_FORMAT, "next", (json_int_t)next));
}

static const char *again_parse(json_t *o, void *out, json_error_t *e)
{
	json_int_t next;
	int format;

	if (json_unpack(o, "{s:i, s:I}", "format", &format, "next", &next) ||
	    format != META_FORMAT || next < 0 || next >= XBD_SHARDS_MAX)
		return OUT_OF_RANGE;
	*(uint32_t *)out = (uint32_t)next;
	return NULL;
}

int meta_again_decode(const char *text, uint32_t *next, char *why, size_t why_size)
{
	return decode(text, &meta_again_schema, again_parse, next, NULL, why, why_size);
}

char *meta_forward_encode(const struct meta_forward *f)
{
	return meta_dump(json_pack("{s:s, s:b}", "to", f->to, "done", f->done));
}

static const char *forward_parse(json_t *o, void *out, json_error_t *e)
{
	struct meta_forward *f = out;
	const char *to;
	int done;

	if (json_unpack(o, "{s:s, s:b}", "to", &to, "done", &done) || strlen(to) >= sizeof(f->to))
		return OUT_OF_RANGE;
	memcpy(f->to, to, strlen(to) + 1);
	f->done = done;
	return NULL;
}

int meta_forward_decode(const char *text, struct meta_forward *f, char *why, size_t why_size)
{
	return decode(text, &meta_forward_schema, forward_parse, f, NULL, why, why_size);
}

/* Only what is there: older releases refuse a record with a key that they do not know. */
static void add_place(json_t *o, const struct meta_node *n)
{
	char machine[17];

	snprintf(machine, sizeof(machine), "%016" PRIx64, n->machine);
	if (n->machine)
		json_object_set_new(o, "machine", json_string(machine));
	if (n->host[0])
		json_object_set_new(o, "host", json_string(n->host));
	if (n->rack[0])
		json_object_set_new(o, "rack", json_string(n->rack));
	if (n->zone[0])
		json_object_set_new(o, "zone", json_string(n->zone));
	if (n->class[0])
		json_object_set_new(o, "class", json_string(n->class));
	if (n->drained)
		json_object_set_new(o, "drained", json_true());
}

char *meta_node_encode(const struct meta_node *n)
{
	json_t *o = json_pack("{s:s, s:s, s:o, s:b, s:I}", "name", n->name, "addr", n->addr,
			      "store", uuid_json(&n->store), "witness", n->witness, "blocks",
			      (json_int_t)n->blocks);

	add_place(o, n);
	return meta_dump(o);
}

static bool copy_name(char out[XBD_NAME_MAX + 1], const char *name)
{
	if (text_name(name, "name", NULL, 0))
		return false;
	memcpy(out, name, strlen(name) + 1);
	return true;
}

static bool take_class(char out[XBD_NAME_MAX + 1], const json_t *record)
{
	const json_t *class = json_object_get(record, "class");

	return !class || copy_name(out, json_string_value(class) ?: "");
}

static bool take_place(struct meta_node *n, const char *machine, const char *host, const char *rack,
		       const char *zone)
{
	char *end = NULL;

	n->machine = machine ? strtoull(machine, &end, 16) : 0;
	return (!machine || (*machine && !*end)) && (!host || copy_name(n->host, host)) &&
	       (!rack || copy_name(n->rack, rack)) && (!zone || copy_name(n->zone, zone));
}

static const char *node_parse(json_t *o, void *out, json_error_t *e)
{
	const char *name, *addr, *store, *machine = NULL, *host = NULL, *rack = NULL, *zone = NULL;
	struct meta_node *n = out;
	struct sockaddr_storage ss;
	int witness, drained = 0;
	json_int_t blocks;

	if (json_unpack_ex(o, e, 0, "{s:s, s:s, s:s, s:b, s:I, s?s, s?s, s?s, s?s, s?b}", "name",
			   &name, "addr", &addr, "store", &store, "witness", &witness, "blocks",
			   &blocks, "machine", &machine, "host", &host, "rack", &rack, "zone",
			   &zone, "drained", &drained))
		return e->text;
	if (!copy_name(n->name, name) || xbd_uuid_parse(store, &n->store) || blocks < 0 ||
	    strlen(addr) >= sizeof(n->addr) || text_addr(addr, 0, &ss, NULL, NULL, 0) ||
	    !take_place(n, machine, host, rack, zone) || !take_class(n->class, o))
		return OUT_OF_RANGE;
	memcpy(n->addr, addr, strlen(addr) + 1);
	n->witness = witness;
	n->drained = drained;
	n->blocks = (uint64_t)blocks;
	return NULL;
}

int meta_node_decode(const char *text, struct meta_node *n, char *why, size_t why_size)
{
	*n = (struct meta_node){.version = n->version};
	return decode(text, &meta_node_schema, node_parse, n, NULL, why, why_size);
}

static json_t *member_json(const struct meta_member *m)
{
	return json_pack("{s:s, s:o}", "node", m->node, "store", uuid_json(&m->store));
}

/* The place in the list is the replica slot; null where a slot between others is not used. */
static json_t *shard_json(const struct meta_shard *s)
{
	json_t *members = json_array(), *m;

	META_MEMBERS (s, i) {
		while (json_array_size(members) < i)
			json_array_append_new(members, json_null());
		m = member_json(&s->member[i]);
		if (meta_move_text(s, i))
			json_object_set_new(m, "move", json_string(meta_move_text(s, i)));
		json_array_append_new(members, m);
	}
	return json_pack("{s:I, s:o}", "id", (json_int_t)s->id, "members", members);
}

/* A record has only the fields that its volume needs: so older versions can read most records. */
static json_t *add_mode(json_t *o, const struct meta_volume *v)
{
	if (v->mode == XBD_MODE_IN_SYNC)
		json_object_set_new(o, "mode", json_string("in-sync"));
	if (v->min_copies)
		json_object_set_new(o, "min_copies", json_integer(v->min_copies));
	if (v->thin)
		json_object_set_new(o, "thin", json_true());
	if (v->class[0])
		json_object_set_new(o, "class", json_string(v->class));
	if (v->has_book)
		json_object_set_new(o, "book", json_true());
	if (v->encrypted)
		json_object_set_new(o, "encrypted", json_true());
	if (v->schedules.n)
		json_object_set_new(o, "schedules", meta_schedules_encode(&v->schedules));
	if (meta_is_clone(v))
		json_object_set_new(
			o, "origin",
			json_pack("{s:o, s:o, s:s}", "volume", uuid_json(&v->origin.volume), "id",
				  uuid_json(&v->origin.id), "snapshot", v->origin.snapshot));
	if (v->standbys.n)
		json_object_set_new(o, "standbys", json_array());
	for (uint32_t i = 0; i < v->standbys.n; i++)
		json_array_append_new(json_object_get(o, "standbys"),
				      json_string(v->standbys.host[i]));
	if (rate_limits_are_set(&v->limits))
		json_object_set_new(o, "limits",
				    json_pack("{s:I, s:I, s:I}", "iops", (json_int_t)v->limits.iops,
					      "bandwidth", (json_int_t)v->limits.bandwidth,
					      "burst_s", (json_int_t)v->limits.burst_s));
	return o;
}

char *meta_volume_encode(const struct meta_volume *v)
{
	json_t *shards = json_array();
	char gen[17];

	for (uint32_t i = 0; i < v->nshards; i++)
		json_array_append_new(shards, shard_json(&v->shards[i]));
	snprintf(gen, sizeof(gen), "%016" PRIx64, v->gen);
	return meta_dump(add_mode(
		json_pack("{s:s, s:o, s:s, s:I, s:I, s:I, s:I, s:I, s:o, s:o}", "name", v->name,
			  "uuid", uuid_json(&v->uuid), "gen", gen, "size", (json_int_t)v->size,
			  "shard_blocks", (json_int_t)v->shard_blocks, "replicas",
			  (json_int_t)v->replicas, "table_no", (json_int_t)v->table_no, "created",
			  (json_int_t)v->created, "witness",
			  v->witness.node[0] ? member_json(&v->witness) : json_null(), "shards",
			  shards),
		v));
}

/* *move: its part in one, NULL = none */
static const char *member_decode(json_t *o, struct meta_member *m, const char **move)
{
	const char *node, *store;

	*move = NULL;
	if (json_unpack(o, "{s:s, s:s, s?s}", "node", &node, "store", &store, "move", move))
		return "a member has the wrong keys";
	if (!copy_name(m->node, node) || xbd_uuid_parse(store, &m->store))
		return "a member's value is out of range";
	return NULL;
}

static const char *slot_decode(json_t *o, struct meta_shard *s, uint32_t slot)
{
	const char *move, *bad;

	if (json_is_null(o))
		return NULL;
	bad = member_decode(o, &s->member[slot], &move);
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

static const char *shard_decode(json_t *o, struct meta_shard *s)
{
	const char *bad = NULL;
	unsigned staying = 0;
	json_t *members;
	json_int_t id;

	if (json_unpack(o, "{s:I, s:o}", "id", &id, "members", &members) || !json_is_array(members))
		return "a shard has the wrong keys";
	if (id < 0 || id >= XBD_SHARDS_MAX || json_array_size(members) > XBD_REPLICAS_MAX)
		return "a shard's value is out of range";
	s->id = (uint32_t)id;
	for (uint32_t i = 0; i < json_array_size(members) && !bad; i++)
		bad = slot_decode(json_array_get(members, i), s, i);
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

struct volume_fields {
	const char *name, *uuid, *gen;
	json_int_t size, shard_blocks, replicas, table_no, created;
	json_t *witness, *shards, *standbys, *limits, *schedules, *origin;
	const char *mode; /* NULL = majority */
	json_int_t min_copies;
	int thin, book, encrypted;
};

static const char *standbys_decode(const json_t *list, struct meta_standbys *s)
{
	*s = (struct meta_standbys){.n = (uint32_t)json_array_size(list)};
	if (list && (!s->n || s->n > META_STANDBYS_MAX))
		return "standbys is not a list of 1 to 16 hosts";
	for (uint32_t i = 0; i < s->n; i++) {
		const char *host = json_string_value(json_array_get(list, i));

		if (!host || !copy_name(s->host[i], host))
			return "the name of a standby is not valid";
	}
	return NULL;
}

static const char *limits_decode(json_t *o, struct rate_limits *l)
{
	json_int_t iops = 0, bandwidth = 0, burst_s = 0;

	if (o && json_unpack(o, "{s:I, s:I, s:I}", "iops", &iops, "bandwidth", &bandwidth,
			     "burst_s", &burst_s))
		return "limits has the wrong keys";
	if ((uint64_t)iops > RATE_IOPS_MAX || (uint64_t)burst_s > RATE_BURST_MAX_S ||
	    (uint64_t)bandwidth > RATE_BANDWIDTH_MAX ||
	    (bandwidth && (uint64_t)bandwidth < RATE_BANDWIDTH_MIN))
		return "a limit is out of range";
	*l = (struct rate_limits){(uint64_t)bandwidth, (uint32_t)iops, (uint32_t)burst_s};
	return NULL;
}

static bool origin_decode(json_t *o, struct meta_origin *origin)
{
	const char *volume, *id, *snapshot;

	if (!o)
		return true;
	if (json_unpack(o, "{s:s, s:s, s:s}", "volume", &volume, "id", &id, "snapshot", &snapshot))
		return false;
	return !xbd_uuid_parse(volume, &origin->volume) && !xbd_uuid_parse(id, &origin->id) &&
	       copy_name(origin->snapshot, snapshot);
}

static const char *mode_check(const struct volume_fields *f, struct meta_volume *v)
{
	if (f->mode && strcmp(f->mode, "in-sync"))
		return "mode is not supported by this version";
	if (f->min_copies < 0 || f->min_copies > f->replicas)
		return "min_copies is out of range";
	v->mode = f->mode ? XBD_MODE_IN_SYNC : XBD_MODE_MAJORITY;
	v->min_copies = (uint8_t)f->min_copies;
	v->thin = f->thin;
	v->encrypted = f->encrypted;
	v->has_book = f->book || f->encrypted || f->origin;
	if (f->schedules && !meta_schedules_decode(f->schedules, &v->schedules))
		return "schedules is not valid";
	if (!origin_decode(f->origin, &v->origin))
		return "origin is not valid";
	return limits_decode(f->limits, &v->limits) ?: standbys_decode(f->standbys, &v->standbys);
}

static const char *volume_check(const struct volume_fields *f, struct meta_volume *v)
{
	char *end;

	if (!copy_name(v->name, f->name) || xbd_uuid_parse(f->uuid, &v->uuid))
		return "name or uuid is not valid";
	v->gen = strtoull(f->gen, &end, 16);
	if (strlen(f->gen) != 16 || *end)
		return "gen is not 16 hexadecimal digits";
	if (f->size <= 0 || f->size % XBD_BLOCK_SIZE)
		return "size is not a positive multiple of 4096";
	if (f->shard_blocks <= 0 || f->shard_blocks > XBD_SHARD_BLOCKS_MAX ||
	    f->shard_blocks % XBD_RANGE_BLOCKS)
		return "shard_blocks is out of range";
	if (f->replicas < 1 || f->replicas > XBD_REPLICAS_MAX || f->table_no < 0 ||
	    f->table_no > UINT32_MAX || f->created < 0)
		return "a value is out of range";
	v->size = (uint64_t)f->size;
	v->shard_blocks = (uint32_t)f->shard_blocks;
	v->replicas = (uint32_t)f->replicas;
	v->table_no = (uint32_t)f->table_no;
	v->created = (uint64_t)f->created;
	return mode_check(f, v);
}

/* Fills everything but `version`; v->shards is set last and only on success. */
static const char *volume_parse(json_t *o, void *out, json_error_t *e)
{
	struct meta_volume *v = out;
	struct volume_fields f = {0};
	struct meta_shard *shards;
	const char *bad, *move = NULL;
	uint64_t want;

	if (json_unpack(o,
			"{s:s, s:s, s:s, s:I, s:I, s:I, s:I, s:I, s:o, s:o, s?s, s?I, s?b, s?o, "
			"s?o, s?b, s?b, s?o, s?o}",
			"name", &f.name, "uuid", &f.uuid, "gen", &f.gen, "size", &f.size,
			"shard_blocks", &f.shard_blocks, "replicas", &f.replicas, "table_no",
			&f.table_no, "created", &f.created, "witness", &f.witness, "shards",
			&f.shards, "mode", &f.mode, "min_copies", &f.min_copies, "thin", &f.thin,
			"standbys", &f.standbys, "limits", &f.limits, "book", &f.book, "encrypted",
			&f.encrypted, "schedules", &f.schedules, "origin", &f.origin))
		return "keys are missing or of the wrong type";
	bad = take_class(v->class, o) ? volume_check(&f, v) : "class is not valid";
	if (bad)
		return bad;
	bad = json_is_null(f.witness) ? NULL : member_decode(f.witness, &v->witness, &move);
	if (bad || move)
		return bad ? bad : "a witness cannot move";
	want = (v->size / XBD_BLOCK_SIZE + v->shard_blocks - 1) / v->shard_blocks;
	v->nshards = (uint32_t)json_array_size(f.shards);
	if (v->nshards != want || want > XBD_SHARDS_MAX)
		return "the number of shards does not match the size";
	shards = calloc(v->nshards, sizeof(*shards));
	if (!shards)
		return "out of memory";
	for (uint32_t i = 0; i < v->nshards && !bad; i++)
		bad = shard_decode(json_array_get(f.shards, i), &shards[i]);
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
