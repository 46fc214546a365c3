/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/backup/schedule_edit.h"

#include "base/guard.h"
#include "base/json_text.h"
#include "control/commit/commit.h"
#include "control/query/ancestry.h"

#define NAMES_MAX (2 * META_BACKUPS_MAX)

static void schedule_edit_free(struct schedule_edit *e)
{
	meta_volumes_free(&e->volumes);
	meta_backups_free(&e->all);
}

static int find_named(struct schedule_edit *e, const char *name)
{
	FOR_EACH (v, e->volumes) {
		if (strcmp(v->name, name))
			continue;
		e->named.at[e->named.n++] = v;
		return ancestry_check_visible(e->cl, v);
	}
	return cluster_fail(e->cl, -XBD_ENOTFOUND, "no volume %s: see \"xbd volume list\"", name);
}

void schedule_keep_volumes(struct meta_backup *b, const struct meta_volumes *all,
			   const struct meta_volume *except)
{
	const struct backup_volumes existing = backup_find_volumes(b, all);

	b->n = 0;
	FOR_EACH (v, existing)
		if (*v != except)
			b->at[b->n++] = (*v)->uuid;
}

/* The schedules are read first, so that a volume that is missing was deleted, and is not new. */
static int load_edit(struct schedule_edit *e)
{
	int err = backups_load(e->cl, &e->all) ?: cluster_list_volumes(e->cl, &e->volumes);

	for (unsigned i = 0; !err && e->names && i < e->names->n; i++)
		err = find_named(e, e->names->at[i]);
	FOR_EACH (b, e->all)
		schedule_keep_volumes(b, &e->volumes, NULL);
	return err;
}

/* Beyond the limit, the oldest names are forgotten. */
bool schedules_record_names(struct schedule_edit *e)
{
	json_t *names = e->all.names;
	bool has_changed = false;

	FOR_EACH (b, e->all) {
		const struct backup_volumes volumes = backup_find_volumes(b, &e->volumes);

		FOR_EACH (v, volumes) {
			const char *name = (*v)->name, *uuid = UUID_TEXT(&(*v)->uuid);

			if (!strcmp(get_text(names, name), uuid))
				continue;
			(void)json_object_del(names, name);
			has_changed |= !json_object_set_new(names, name, json_string(uuid));
		}
	}
	while (json_object_size(names) > NAMES_MAX + e->volumes.n)
		(void)json_object_del(names, json_object_iter_key(json_object_iter(names)));
	return has_changed;
}

static bool is_name_in_use(const struct schedule_edit *e, const char *name)
{
	FOR_EACH (v, e->volumes)
		if (!strcmp(v->name, name))
			return true;
	return false;
}

/* A volume that has taken a former name of v keeps its warning. */
void schedules_forget_names(struct schedule_edit *e, const struct meta_volume *v)
{
	const char *name;
	json_t *uuid;
	void *next;

	json_object_foreach_safe(e->all.names, next, name, uuid)
	{
		if (!strcmp(name, v->name) ||
		    (!strcmp(json_string_value(uuid) ?: "", UUID_TEXT(&v->uuid)) &&
		     !GUARD(SUCCESSOR_KEEPS_WARNING, is_name_in_use(e, name))))
			(void)json_object_del(e->all.names, name);
	}
}

static void keep_excepted(struct schedule_edit *e)
{
	json_t *kept = json_object();

	FOR_EACH (v, e->volumes)
		if (*e->all.for_all.folder &&
		    json_object_get(e->all.excepted, UUID_TEXT(&v->uuid)) &&
		    !meta_backups_find(&e->all, &v->uuid))
			json_object_set_new(kept, UUID_TEXT(&v->uuid), json_true());
	json_decref(e->all.excepted);
	e->all.excepted = kept;
}

/* It raises the revision, so that a restore of older metadata cannot end backups unnoticed. */
static int store_edit(struct schedule_edit *e)
{
	struct commit c = {.cl = e->cl, .raises = true};
	char *text;
	int err = cluster_result(e->cl, meta_backups_encode(e->cl->meta, &e->all, &text));

	if (!err) {
		commit_put_text(&c, META_KEY_BACKUPS, text, e->all.version);
		err = commit_apply(&c);
	}
	free(text);
	FOR_EACH (b, e->all)
		if (!err && !b->n)
			(void)intent_remove(e->cl, INTENT_RUNS, &b->id); /* a leftover is ignored */
	return err;
}

int schedules_edit(const struct schedule_edit *args, int (*change)(struct schedule_edit *e))
{
	for (int tries = 1;; tries++) {
		AUTO(schedule_edit) e = *args;
		int res = load_edit(&e) ?: change(&e);

		if (res <= 0)
			return res;
		(void)schedules_record_names(&e);
		keep_excepted(&e);
		res = store_edit(&e);
		if ((res != -XBD_ESTALE && res != -XBD_EEXISTS) || tries == CLUSTER_PUT_TRIES)
			return res ?: 1;
	}
}

int schedules_append(struct schedule_edit *e, const struct meta_backup *b)
{
	struct meta_backup *grown;

	if (e->all.n == META_BACKUPS_MAX)
		return cluster_fail(e->cl, -E2BIG,
				    "a cluster can have %u backup schedules: use groups",
				    META_BACKUPS_MAX);
	grown = reallocarray(e->all.at, e->all.n + 1, sizeof(*grown));
	if (!grown)
		return cluster_fail_memory(e->cl);
	e->all.at = grown;
	grown[e->all.n++] = *b;
	return 1;
}
