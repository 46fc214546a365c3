/* SPDX-License-Identifier: BSD-2-Clause */
/* The key is intent/KIND-UUID, and the text {"name": NAME, "target": NAME, "number": N}. */
#include "control/meta/intent.h"

#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "base/json_text.h"
#include "control/meta/private.h"

#define TRIES 20

static const char *const words[] = {
#define X(name, word) word,
	INTENT_KINDS(X)
#undef X
};

static int compare_intents(const void *x, const void *y)
{
	const struct meta_intent *a = x, *b = y;

	return a->kind != b->kind ? (int)a->kind - (int)b->kind
				  : memcmp(&a->uuid, &b->uuid, sizeof(a->uuid));
}

static bool parse_key(const char *key, struct meta_intent *out)
{
	const char *name = key + sizeof(META_KIND_INTENT);
	size_t len = strcspn(name, "-");

	for (out->kind = 0; out->kind < INTENT_END; out->kind++)
		if (strlen(words[out->kind]) == len && !strncmp(name, words[out->kind], len))
			return name[len] && !xbd_uuid_parse(name + len + 1, &out->uuid);
	return false;
}

/* Also for a kind that this version does not know: a required field forbids ignoring it. */
static int check_required(struct meta *m, const char *key, const char *text)
{
	json_t *o = json_loads(text, 0, NULL);
	int unknown = meta_fields_strip(&meta_intent_schema, o, m->why, sizeof(m->why));

	json_decref(o);
	return unknown < 0 ? meta_bad_record(m, key, unknown) : 0;
}

static int add_intent(void *arg, const char *key, const char *text, uint64_t version)
{
	struct meta_list *l = arg;
	struct meta_intent *i = meta_list_add(l, sizeof(*i));
	const char *name, *target;
	json_int_t number;
	json_t *o;
	int err = i ? check_required(l->m, key, text) : -ENOMEM;

	if (err || !parse_key(key, i))
		return err;
	o = json_loads(text, 0, NULL);
	err = json_unpack(o, "{s:s, s:s, s:I}", "name", &name, "target", &target, "number",
			  &number);
	if (!err) {
		snprintf(i->name, sizeof(i->name), "%s", name);
		snprintf(i->target, sizeof(i->target), "%s", target);
		snprintf(i->text, sizeof(i->text), "%s", get_text(o, "text"));
		i->number = (uint64_t)number;
		i->version = version;
		l->n++;
	}
	json_decref(o);
	return err ? meta_fail(l->m, -XBD_EFORMAT, "%s/%s is not valid: delete it", l->m->place,
			       key)
		   : 0;
}

int meta_intents_load(struct meta *m, struct meta_intents *out)
{
	struct meta_list l = {.m = m};
	int err = meta_scan(m, META_KIND_INTENT, add_intent, &l);

	*out = (struct meta_intents){l.at, l.n};
	if (l.n)
		qsort(out->at, out->n, sizeof(*out->at), compare_intents);
	return err;
}

const struct meta_intent *meta_intents_find(const struct meta_intents *all, enum intent_kind kind,
					    const struct xbd_uuid *uuid)
{
	const struct meta_intent want = {.kind = kind,
					 .uuid = uuid ? *uuid : (struct xbd_uuid){{0}}};

	return all->n ? bsearch(&want, all->at, all->n, sizeof(want), compare_intents) : NULL;
}

/* text: NULL deletes it. */
static int replace_intent(struct meta *m, enum intent_kind kind, const struct xbd_uuid *uuid,
			  const char *text)
{
	char key[META_KEY_MAX], id[XBD_UUID_TEXT], *old;
	uint64_t version;
	int err = -XBD_ESTALE;

	xbd_uuid_text(uuid ? uuid : &(struct xbd_uuid){{0}}, id);
	snprintf(key, sizeof(key), META_KIND_INTENT "/%s-%s", words[kind], id);
	for (int i = 0; i < TRIES && (err == -XBD_ESTALE || err == -XBD_EEXISTS); i++) {
		err = meta_get_optional(m, key, &old, &version);
		if (old)
			err = check_required(m, key, old);
		free(old);
		if (!err && text)
			err = meta_update(m, &meta_intent_schema, key, strdup(text), &version);
		else if (!err && version)
			err = meta_delete(m, key, version);
	}
	return err;
}

int meta_intent_set(struct meta *m, const struct meta_intent *i)
{
	json_t *o = json_pack("{s:s, s:s, s:I, s:s*}", "name", i->name, "target", i->target,
			      "number", (json_int_t)i->number, "text", *i->text ? i->text : NULL);
	char *text = o ? json_dumps(o, JSON_COMPACT) : NULL;
	int err = text ? replace_intent(m, i->kind, &i->uuid, text)
		       : meta_fail(m, -ENOMEM, "out of memory");

	json_decref(o);
	free(text);
	return err;
}

int meta_intent_clear(struct meta *m, enum intent_kind kind, const struct xbd_uuid *uuid)
{
	return replace_intent(m, kind, uuid, NULL);
}
