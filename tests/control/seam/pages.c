/* SPDX-License-Identifier: BSD-2-Clause */
/* Lists of the metadata server: in pages, at the revision that the client asks for. */
#include "metadata.h"

static bool belongs_to(const struct entry *e, const char *key)
{
	return meta_is_kind(key) ? !strncmp(e->key, key, strlen(key)) : !strcmp(e->key, key);
}

void pages_announce(const struct meta_cursor *c)
{
	char kind[META_KEY_MAX];

	snprintf(kind, sizeof(kind), "%.*s", (int)strlen(*c->keys) - 1, *c->keys);
	if (meta_is_kind(*c->keys))
		on_step(*c->after ? "page" : "scan", kind);
	else
		on_step("get", *c->keys);
}

/* A session reads one list at a time, so a copy of the records stands in for etcd's history. */
static void pin_revision(struct table **pinned, const struct table *now)
{
	*pinned = *pinned ?: malloc(sizeof(**pinned));
	(*pinned)->n = now->n;
	memcpy((*pinned)->at, now->at, now->n * sizeof(*now->at));
}

int pages_read(const struct table *now, uint64_t revision, struct table **pinned,
	       struct meta_cursor *c, meta_found_fn *found, void *arg)
{
	const bool is_first = !c->revision;
	const struct table *t = is_first ? now : *pinned;
	const bool is_paged = world.page_keys && !strcmp(*c->keys, "volume/");
	const struct entry *e = t->at;
	unsigned n = 0;
	int err = 0;

	if (!is_first && c->revision != revision && prng_permille(&world.prng, world.compaction)) {
		trace("FAULT: the revision of a list is compacted");
		return -ESTALE;
	}
	for (; !err && e < t->at + t->n; e++) {
		if (!belongs_to(e, *c->keys) || strcmp(e->key, c->after) <= 0)
			continue;
		if (is_paged && n++ == world.page_keys)
			break;
		err = found(arg, e->key, e->text, e->version);
		snprintf(c->after, sizeof(c->after), "%s", e->key);
	}
	if (e == t->at + t->n) {
		c->keys++;
		c->after[0] = 0;
	}
	if (is_first && *c->keys) {
		pin_revision(pinned, now);
		c->revision = revision;
	}
	return err;
}
