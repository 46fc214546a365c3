/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/meta.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "engine/core/record.h"
#include "control/meta/codec.h"
#include "control/meta/networks.h"
#include "control/meta/follow.h"
#include "control/meta/private.h"

/* Name checked, so that a key never leaves its directory. */
static int make_key(struct meta *m, char key[META_KEY_MAX], const char *kind, const char *name)
{
	char what[32];
	int len;

	snprintf(what, sizeof(what), "%s name", kind);
	if (text_name(name, what, m->why, sizeof(m->why)))
		return -EINVAL;
	len = snprintf(key, META_KEY_MAX, "%s/%s", kind, name);
	XBD_ASSERT(len < (int)META_KEY_MAX); /* one that is cut would be another's record */
	return 0;
}

int meta_get(struct meta *m, const char *key, char **text, uint64_t *version)
{
	m->why[0] = 0;
	return meta_explain(m, key,
			    m->ops->get(m->ctx, key, text, version, m->why, sizeof(m->why)));
}

int meta_get_optional(struct meta *m, const char *key, char **text, uint64_t *version)
{
	int err = meta_get(m, key, text, version);

	if (err) {
		*text = NULL;
		*version = 0;
	}
	return err == -XBD_ENOTFOUND ? 0 : err;
}

int meta_keep_stored_fields(struct meta *m, const char *key, const struct meta_schema *schema,
			    char **text)
{
	uint64_t version;
	char *old;
	int err = meta_get_optional(m, key, &old, &version);

	if (old)
		err = meta_fields_keep(schema, old, text, m->why, sizeof(m->why));
	free(old);
	return err;
}

static int list_names(struct meta *m, const char *kind, json_t **names)
{
	*names = json_array();
	return *names ? m->ops->list(m->ctx, kind, *names, m->why, sizeof(m->why)) : -ENOMEM;
}

static const char *name_at(const json_t *names, size_t index)
{
	return json_string_value(json_array_get(names, index));
}

int meta_visit(struct meta *m, const char *kind, const char *name, meta_visit_fn *visit, void *arg)
{
	char key[META_KEY_MAX];

	return make_key(m, key, kind, name) ? 0 : visit(m, key, arg);
}

int meta_visit_all(struct meta *m, const char *kind, meta_visit_fn *visit, void *arg)
{
	json_t *names;
	int err = list_names(m, kind, &names);

	for (size_t i = 0; !err && i < json_array_size(names); i++)
		err = meta_visit(m, kind, name_at(names, i), visit, arg);
	json_decref(names);
	return err;
}

int meta_bad_record(struct meta *m, const char *key, int err)
{
	char what[META_WHY_MAX];

	snprintf(what, sizeof(what), "%s", m->why);
	return meta_fail(m, err, "%s/%s: %.300s", m->place, key, what);
}

/* Puts `text` with the unknown fields of the record `source`. If that was renamed meanwhile, they
 * are at `key`. */
static int put_merged(struct meta *m, const struct meta_schema *schema, const char *source,
		      const char *key, char *text, uint64_t *version)
{
	uint64_t found;
	char *old;
	int err = meta_get_optional(m, source, &old, &found);

	if (!err && !old)
		err = meta_get_optional(m, key, &old, &found);
	if (old && text && (err = meta_fields_keep(schema, old, &text, m->why, sizeof(m->why))))
		meta_bad_record(m, source, err);
	free(old);
	if (!err)
		return meta_put(m, key, text, version);
	free(text);
	return err;
}

int meta_update(struct meta *m, const struct meta_schema *schema, const char *key, char *text,
		uint64_t *version)
{
	return *version ? put_merged(m, schema, key, key, text, version)
			: meta_put(m, key, text, version);
}

static int check_name(struct meta *m, const char *key, const char *name)
{
	const char *want = strchr(key, '/') + 1;

	if (!strcmp(name, want))
		return 0;
	return meta_fail(m, -XBD_ECORRUPT,
			 "%s/%s contains the record of \"%s\": was the file renamed?", m->place,
			 key, name);
}

int meta_cluster_get(struct meta *m, struct meta_cluster *c)
{
	struct meta_cluster out = {0};
	char *text;
	int err = meta_get(m, "cluster", &text, &out.version);

	if (err)
		return err;
	err = meta_cluster_decode(text, &out, m->why, sizeof(m->why));
	free(text);
	if (err)
		return meta_bad_record(m, "cluster", err);
	*c = out;
	return 0;
}

int meta_forward_get(struct meta *m, struct meta_forward *f)
{
	char *text;
	int err;

	*f = (struct meta_forward){0};
	err = meta_get_optional(m, META_KEY_MOVED, &text, &f->version);
	if (!text)
		return err;
	err = meta_forward_decode(text, f, m->why, sizeof(m->why));
	free(text);
	return err ? meta_bad_record(m, META_KEY_MOVED, err) : 0;
}

int meta_cluster_put(struct meta *m, struct meta_cluster *c)
{
	return meta_update(m, &meta_cluster_schema, "cluster", meta_cluster_encode(c), &c->version);
}

static int decode_node(struct meta *m, const char *key, const char *text, uint64_t version,
		       struct meta_node *n)
{
	struct meta_node out = {.version = version};
	int err = meta_node_decode(text, &out, m->why, sizeof(m->why));

	err = err ? meta_bad_record(m, key, err) : check_name(m, key, out.name);
	if (!err)
		*n = out;
	return err;
}

static int read_more(struct meta *m, struct meta_node *nodes, size_t count)
{
	uint64_t version;
	char *text;
	int err = meta_get_optional(m, META_KEY_NETWORKS, &text, &version);

	meta_networks_decode(text, nodes, count);
	free(text);
	if (!err)
		m->why[0] = 0;
	return err;
}

int meta_node_put_more(struct meta *m, const struct meta_node *n)
{
	char *old, *text = NULL;
	uint64_t version;
	int res = meta_get_optional(m, META_KEY_NETWORKS, &old, &version);

	res = res ?: meta_networks_encode(old, n, &text);
	free(old);
	if (!res)
		m->why[0] = 0;
	return res > 0 ? meta_put(m, META_KEY_NETWORKS, text, &version) : res;
}

int meta_node_get(struct meta *m, const char *name, struct meta_node *n)
{
	char key[META_KEY_MAX], *text;
	uint64_t version;
	int err = make_key(m, key, "node", name);

	if (!err)
		err = meta_get(m, key, &text, &version);
	if (err)
		return err;
	err = decode_node(m, key, text, version, n);
	free(text);
	return err ?: read_more(m, n, 1);
}

int meta_node_put(struct meta *m, struct meta_node *n)
{
	char key[META_KEY_MAX];
	int err = make_key(m, key, "node", n->name);

	return err ? err : meta_update(m, &meta_node_schema, key, meta_node_encode(n), &n->version);
}

static int remove_record(struct meta *m, const char *kind, const char *name, uint64_t version)
{
	char key[META_KEY_MAX];
	int err = make_key(m, key, kind, name);

	return err ? err : meta_delete(m, key, version);
}

int meta_node_delete(struct meta *m, const char *name, uint64_t version)
{
	return remove_record(m, "node", name, version);
}

static int decode_volume(struct meta *m, const char *key, const char *text, uint64_t version,
			 struct meta_volume *v)
{
	struct meta_volume out = {.version = version};
	int err = meta_volume_decode(text, &out, m->why, sizeof(m->why));

	if (err)
		return meta_bad_record(m, key, err);
	err = check_name(m, key, out.name);
	if (err)
		meta_volume_free(&out);
	else
		*v = out;
	return err;
}

int meta_volume_get(struct meta *m, const char *name, struct meta_volume *v)
{
	char key[META_KEY_MAX], *text;
	uint64_t version;
	int err = make_key(m, key, "volume", name);

	if (!err)
		err = meta_get(m, key, &text, &version);
	if (err)
		return err;
	err = decode_volume(m, key, text, version, v);
	free(text);
	return err;
}

int meta_volume_parse(struct meta *m, const char *name, const char *text, struct meta_volume *v)
{
	char key[META_KEY_MAX];

	return make_key(m, key, "volume", name) ?: decode_volume(m, key, text, 0, v);
}

int meta_volume_version(struct meta *m, const char *name, uint64_t *version)
{
	char key[META_KEY_MAX], *text;
	int err = make_key(m, key, "volume", name);

	if (!err)
		err = meta_get(m, key, &text, version);
	if (!err)
		free(text);
	return err;
}

int meta_volume_put(struct meta *m, struct meta_volume *v)
{
	char key[META_KEY_MAX], source[META_KEY_MAX];
	int err = make_key(m, key, "volume", v->name);

	if (err)
		return err;
	if (!v->unknown_in[0]) /* saves reading a record that may be large */
		return meta_put(m, key, meta_volume_encode(v), &v->version);
	err = make_key(m, source, "volume", v->unknown_in);
	if (!err)
		err = put_merged(m, &meta_volume_schema, source, key, meta_volume_encode(v),
				 &v->version);
	if (!err)
		memcpy(v->unknown_in, v->name, sizeof(v->name));
	return err;
}

int meta_volume_delete(struct meta *m, const char *name, uint64_t version)
{
	return remove_record(m, "volume", name, version);
}

int meta_volume_expect(struct meta *m, const char *name, uint64_t version)
{
	const struct meta_step step = {.action = META_EXPECT, .version = version};
	char key[META_KEY_MAX];

	return make_key(m, key, "volume", name) ?: meta_add_step(m, key, step, NULL);
}

void *meta_list_add(struct meta_list *l, size_t size)
{
	if (l->n + 1 >= l->room) {
		void *more = reallocarray(l->at, 2 * l->room + 8, size);

		if (!more)
			return NULL;
		l->at = more;
		l->room = 2 * l->room + 8;
	}
	return memset((char *)l->at + l->n * size, 0, size);
}

static int add_node(void *arg, const char *key, const char *text, uint64_t version)
{
	struct meta_list *l = arg;
	struct meta_node *n = meta_list_add(l, sizeof(*n));
	int err = n ? decode_node(l->m, key, text, version, n) : -ENOMEM;

	l->n += !err;
	return err;
}

int meta_node_list(struct meta *m, struct meta_node **out, size_t *count)
{
	struct meta_list l = {.m = m};
	int err = meta_list_add(&l, sizeof(**out)) ? meta_scan(m, "node", add_node, &l) : -ENOMEM;

	err = err ?: read_more(m, l.at, l.n);
	if (err) {
		free(l.at);
		return err;
	}
	*out = l.at;
	*count = l.n;
	return 0;
}

static int add_volume(void *arg, const char *key, const char *text, uint64_t version)
{
	struct meta_list *l = arg;
	struct meta_volume *v = meta_list_add(l, sizeof(*v));
	int err = v ? decode_volume(l->m, key, text, version, v) : -ENOMEM;

	l->n += !err;
	return err;
}

int meta_volume_list(struct meta *m, struct meta_volume **out, size_t *count)
{
	struct meta_list l = {.m = m};
	int err =
		meta_list_add(&l, sizeof(**out)) ? meta_scan(m, "volume", add_volume, &l) : -ENOMEM;

	if (err) {
		meta_volume_list_free(l.at, l.n);
		return err;
	}
	*out = l.at;
	*count = l.n;
	return 0;
}

void meta_volume_list_free(struct meta_volume *list, size_t count)
{
	for (size_t i = 0; i < count; i++)
		meta_volume_free(&list[i]);
	free(list);
}

void meta_volume_free(struct meta_volume *v)
{
	free(v->shards);
	v->shards = NULL;
	v->nshards = 0;
}
