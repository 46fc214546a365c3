/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Records keep their bytes, and damaged ones their messages. Prints each kind of record with every
 * field set and with defaults, and then the result of reading it with each value replaced.
 * golden.txt has the expected output.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "control/meta/backups.h"
#include "control/meta/intent.h"
#include "control/meta/private.h"
#include "control/meta/sites.h"

#define ID(n)	   {{n, [15] = 0xab}}
#define COUNT(all) (sizeof(all) / sizeof(*(all)))

/* Decodes the text, and encodes it again. NULL: m->why has the reason. */
typedef char *recode_fn(const char *text);

static struct meta *m;

static char *recode_cluster(const char *text)
{
	struct meta_cluster c;

	return meta_cluster_decode(text, &c, m->why, META_WHY_MAX) ? NULL : meta_cluster_encode(&c);
}

static char *recode_again(const char *text)
{
	uint32_t n;

	return meta_again_decode(text, &n, m->why, META_WHY_MAX) ? NULL : meta_again_encode(n);
}

static char *recode_forward(const char *text)
{
	struct meta_forward f;

	return meta_forward_decode(text, &f, m->why, META_WHY_MAX) ? NULL : meta_forward_encode(&f);
}

static char *recode_node(const char *text)
{
	struct meta_node n = {0};
	char *out = meta_node_decode(text, &n, m->why, META_WHY_MAX) ? NULL : meta_node_encode(&n);

	XBD_ASSERT(!out || !meta_fields_keep(&meta_node_schema, text, &out, NULL, 0));
	return out;
}

static char *recode_volume(const char *text)
{
	struct meta_volume v = {0};
	char *out;

	if (meta_volume_decode(text, &v, m->why, META_WHY_MAX))
		return NULL;
	out = meta_volume_encode(&v);
	XBD_ASSERT(!meta_fields_keep(&meta_volume_schema, text, &out, NULL, 0));
	meta_volume_free(&v);
	return out;
}

/* The backend has this text under every key. */
static const char *stored;

static int get_stored(void *ctx, const char *key, char **text, uint64_t *version, char *why,
		      size_t why_size)
{
	*version = 1;
	*text = strdup(stored);
	return 0;
}

static char *recode_sites(const char *text)
{
	static struct meta_sites all;
	char *out = NULL;

	stored = text;
	XBD_ASSERT(meta_sites_get(m, &all) || !meta_sites_encode(m, &all, &out));
	return out;
}

static char *recode_backups(const char *text)
{
	struct meta_backups all = {0};
	char *out = NULL;

	stored = text;
	XBD_ASSERT(meta_backups_get(m, &all) || !meta_backups_encode(m, &all, &out));
	meta_backups_free(&all);
	return out;
}

/* "-" removes the value. "*N" is a string of N bytes, "#N" a list of N copies of its first item,
 * and "+KEY" adds a field to an object. */
static const char damages[] =
	"- null true false -1 0 1 5 6 4095 4096 65535 65536 131072 4294967295 4294967296 "
	"9223372036854775807 1.5 \"\" \"f\" \"/\" \"leaving\" \"000000000000000g\" *63 *64 *159 "
	"*160 *255 *256 *5000 [] [1] {} #4 #5 #8 #9 #16 #17 +later +!later +move "
	"+lacked_space";

/* NULL = it does not apply to this value. */
static json_t *make_damage(const char *how, json_t *old)
{
	const size_t n = strtoul(how + 1, NULL, 10);
	char text[5000];
	json_t *new;

	if (*how == '*') {
		memset(text, 'a', n);
		*text = json_is_string(old) && *json_string_value(old) == '/' ? '/' : 'a';
		return json_is_string(old) ? json_stringn(text, n) : NULL;
	}
	if (*how == '#' && json_is_array(old)) {
		for (new = json_array(); json_array_size(new) < n;)
			json_array_append(new, json_array_get(old, 0));
		return new;
	}
	if (*how == '+' && json_is_object(old)) {
		json_object_set_new(new = json_copy(old), how + 1, json_string("joining"));
		return new;
	}
	return json_loads(how, JSON_DECODE_ANY, NULL);
}

struct subject {
	recode_fn *recode;
	json_t *record;
};

/* Prints each message once for a run of damages, and a checksum of the accepted records. */
static void damage_value(const struct subject *s, json_t *parent, const char *key, const char *path)
{
	json_auto_t *before = json_copy(parent);
	json_t *old = key ? json_object_get(before, key) : json_array_get(before, 0);
	char all[sizeof(damages)], last[META_WHY_MAX] = "", *rest = all;
	uint32_t crc = 0;

	memcpy(all, damages, sizeof(all));
	printf("%s:", path);
	for (const char *how; (how = strsep(&rest, " "));) {
		json_t *new = make_damage(how, old);
		char *text, *out;

		if (!new && (!key || strcmp(how, "-")))
			continue;
		if (!key)
			json_array_set_new(parent, 0, new);
		else if (json_object_set_new(parent, key, new))
			json_object_del(parent, key);
		out = s->recode(text = json_dumps(s->record, 0));
		if (out)
			crc = crc32c(crc, out, strlen(out));
		if (strcmp(last, out ? "ok" : m->why))
			printf(" %s => %s;", how, out ? "ok" : m->why);
		snprintf(last, sizeof(last), "%s", out ? "ok" : m->why);
		free(text);
		free(out);
	}
	printf(" %08x\n", crc);
	if (key)
		json_object_set(parent, key, old);
	else
		json_array_set(parent, 0, old);
}

/* Of a list, only the first item. */
static void damage_all(const struct subject *s, json_t *parent, const char *path)
{
	json_auto_t *fields = json_copy(parent);
	char inner[128];
	const char *key;
	json_t *value;

	json_object_foreach(fields, key, value)
	{
		snprintf(inner, sizeof(inner), "%s.%s", path, key);
		damage_value(s, parent, key, inner);
		damage_all(s, value, inner);
	}
	if (json_array_size(parent)) {
		snprintf(inner, sizeof(inner), "%s[0]", path);
		damage_value(s, parent, NULL, inner);
		damage_all(s, json_array_get(parent, 0), inner);
	}
}

/* Takes the text. */
static void print_record(const char *name, recode_fn *recode, char *text, bool is_full)
{
	json_auto_t *record = json_loads(text, 0, NULL);
	char *again = recode(text), *line = json_dumps(record, JSON_COMPACT);

	XBD_ASSERT(again && !strcmp(again, text));
	printf("%s = %s, stored as %08x\n", name, line, crc32c(0, text, strlen(text)));
	if (is_full) {
		XBD_ASSERT(!recode("[]"));
		printf("%s: [] => %s\n", name, m->why);
		damage_all(&(struct subject){recode, record}, record, name);
	}
	free(line);
	free(again);
	free(text);
}

static void print_nodes(void)
{
	struct meta_node n = {.name = "n1", .addr = "10.0.0.1:7117", .store = ID(1)};

	print_record("node", recode_node, meta_node_encode(&n), false);
	n = (struct meta_node){.name = "n1",
			       .addr = "10.0.0.1:7117",
			       .store = ID(1),
			       .witness = true,
			       .blocks = 1ull << 40,
			       .machine = 0xfedcba9876543200,
			       .host = "h",
			       .rack = "r",
			       .zone = "z",
			       .class = "ssd",
			       .drained = true};
	print_record("node", recode_node, meta_node_encode(&n), true);
}

static void print_volumes(void)
{
	struct meta_shard shards[] = {
		{7, {{"a", ID(3)}, {}, {"b", ID(4)}, {"c", ID(5)}}, .joining = 8, .leaving = 1},
		{8, {[1] = {"a", ID(3)}}},
	};
	struct meta_volume v = {.name = "v",
				.uuid = ID(2),
				.size = 256 << 20,
				.shard_blocks = 32768,
				.replicas = 3,
				.nshards = COUNT(shards),
				.shards = shards,
				/* These are left of removed values, and not stored. */
				.class = "\0sd",
				.standbys.host = {"h"},
				.schedules.at = {{60, 1}},
				.origin.snapshot = "s",
				.limits.burst_s = 5};

	print_record("volume", recode_volume, meta_volume_encode(&v), false);
	v.gen = 0xf123456789abcdef;
	v.table_no = 9;
	v.created = 1700000000;
	v.mode = XBD_MODE_IN_SYNC;
	v.min_copies = 2;
	v.thin = v.has_book = true;
	v.witness = (struct meta_member){"w", ID(6)};
	v.class[0] = 's';
	v.standbys = (struct meta_standbys){2, {"h1", "h2"}};
	v.limits = (struct rate_limits){1 << 20, 100, 5};
	v.schedules = (struct meta_schedules){2, {{60, 4, 11, ID(7)}, {3600, 24, 12}}};
	print_record("volume", recode_volume, meta_volume_encode(&v), false);
	v.encrypted = true;
	v.origin = (struct meta_origin){ID(8), ID(9), "s"};
	print_record("volume", recode_volume, meta_volume_encode(&v), true);
}

static void print_lists(void)
{
	static struct meta_sites sites = {
		.at = {{"far", 2, {"root@a", "b"}, "/id", 22, 1000}, {"near", 1, {"c"}}}};
	struct meta_backup at[] = {
		{ID(1), "/b", ID(2), "h", 86400, 60, 7, 3, 0, 1000, 11, false, 2, {ID(2), ID(3)}},
		{ID(4), "/", ID(5), "", 1, 0, 1, 1, 0, 0, 0, false, 1, {ID(5)}},
		{ID(6)},
	};
	json_auto_t *names = json_object();
	char *text;

	for (unsigned is_full = 0; is_full < 2; is_full++) {
		const struct meta_backups backups = {1, at, is_full ? COUNT(at) : 0, names};

		stored = "{}";
		sites.n = 2 * is_full;
		XBD_ASSERT(!meta_sites_encode(m, &sites, &text));
		print_record("sites", recode_sites, text, is_full);
		stored = "{}";
		XBD_ASSERT(!meta_backups_encode(m, &backups, &text));
		print_record("backups", recode_backups, text, is_full);
	}
}

/* The checksum is of the members, so it also tells which of them a value has gone to. */
static void print_intent(enum intent_kind kind, const char *text)
{
	static struct meta_intent i;
	char *again;

	memset(&i, 0, sizeof(i));
	i.kind = kind;
	XBD_ASSERT(meta_intent_decode(text, &i) && (again = meta_intent_encode(&i)));
	printf(" %s %08x", again, crc32c(0, &i.deletion, sizeof(i.runs)));
	free(again);
}

static void print_intents(void)
{
#define X(name, word)                                                                              \
	printf("intent %s:", word);                                                                \
	for (size_t k = 0; k < COUNT(texts); k++)                                                  \
		print_intent(INTENT_##name, texts[k]);                                             \
	printf("\n");
	static const char *const texts[] = {
		"{\"name\":\"\",\"target\":\"\",\"number\":0}",
		"{\"name\":\"v\",\"target\":\"snapshots\",\"number\":1}",
		"{\"name\":\"v\",\"target\":\"2 3 4 5 6 1 2\",\"number\":-7,\"text\":\"why\"}",
		"{\"name\":\"v\",\"target\":\"01000000-0000-0000-0000-0000000000ab\",\"number\":8,"
		"\"text\":\"02000000-0000-0000\"}",
	};

	INTENT_KINDS(X)
#undef X
}

int main(void)
{
	static const struct meta_backend_ops ops = {.get = get_stored};
	static struct meta meta = {.ops = &ops};

	m = &meta;
	for (unsigned is_full = 0; is_full < 2; is_full++) {
		const struct meta_cluster cluster = {1, ID(1), 5 * is_full};
		const struct meta_forward forward = {1, "/there", is_full};

		print_record("cluster", recode_cluster, meta_cluster_encode(&cluster), is_full);
		print_record("again", recode_again, meta_again_encode(7 * is_full), is_full);
		print_record("moved", recode_forward, meta_forward_encode(&forward), is_full);
	}
	print_nodes();
	print_volumes();
	print_lists();
	print_intents();
	return 0;
}
