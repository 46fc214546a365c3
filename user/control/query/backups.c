/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/backups.h"

#include "base/crc32c.h"
#include "base/guard.h"
#include "base/json_text.h"
#include "control/query/ancestry.h"
#include "control/query/book.h"
#include "sys/io/file.h"

#define END_MS 2000

int backups_load(struct cluster *cl, struct meta_backups *out)
{
	return cluster_open(cl, false) ?: cluster_result(cl, meta_backups_get(cl->meta, out));
}

struct backup_volumes backup_find_volumes(const struct meta_backup *b,
					  const struct meta_volumes *all)
{
	struct backup_volumes found = {0};

	FOR_EACH (uuid, *b) {
		const struct meta_volume *v = ancestry_find(all->at, all->n, uuid);

		if (v && !meta_is_hidden(v))
			found.at[found.n++] = v;
	}
	return found;
}

static struct lock_holder_options name_lock(const struct meta_backup *b)
{
	struct lock_holder_options o = {.has_random_suffix = true, .owns_keeper = true};

	snprintf(o.stem[0], sizeof(o.stem[0]), "backup-%.18s", UUID_TEXT(&b->id));
	return o;
}

/* The temporary volumes of one name differ only in their last characters. */
static struct lock_holder_options name_restore_lock(const char *temporary)
{
	struct lock_holder_options o = {.has_random_suffix = true, .owns_keeper = true};

	snprintf(o.stem[0], sizeof(o.stem[0]), "backup-restore-%08x-",
		 crc32c(0, temporary, strlen(temporary) - RESTORING_RANDOM));
	return o;
}

static const json_t *find_lock(struct lock_holder_options lock, const json_t *claims,
			       const char *except)
{
	const char *name;
	json_t *o;

	json_object_foreach((json_t *)claims, name, o)
	{
		if (!strncmp(name, lock.stem[0], strlen(lock.stem[0])) &&
		    (!except || strcmp(get_text(o, "host"), except)))
			return o;
	}
	return NULL;
}

static const char *find_holder(struct lock_holder_options lock, const json_t *claims,
			       const char *except)
{
	const json_t *o = find_lock(lock, claims, except);

	return o ? get_text(o, "host") : NULL;
}

const char *backup_find_runner(const struct meta_backup *b, const json_t *claims,
			       const char *except)
{
	return find_holder(name_lock(b), claims, except);
}

const char *backup_find_restorer(const char *temporary, const json_t *claims)
{
	return find_holder(name_restore_lock(temporary), claims, NULL);
}

struct backup_state backup_read_state(const struct meta_backup *b,
				      const struct meta_intents *intents, const json_t *claims)
{
	static const struct intent_runs none;
	const struct meta_intent *i = meta_intents_find(intents, INTENT_RUNS, &b->id);
	const struct intent_runs *runs = i ? &i->runs : &none;

	return (struct backup_state){
		.host = b->host,
		.folder = b->folder,
		.runner = backup_find_runner(b, claims, NULL),
		.progress = get_text(find_lock(name_lock(b), claims, NULL), "progress"),
		.error = runs->why,
		.since = b->since,
		.newest = runs->newest,
		.started = runs->started,
		.failures = runs->failures,
		.every_s = b->every_s,
		.at_s = b->at_s,
		.saved = runs->contents,
		.stock = runs->stock};
}

struct backup_contents backup_read_contents(struct cluster *cl, const struct nodes *nodes,
					    const struct backup_volumes *volumes)
{
	struct backup_contents c = {.keys = 1};
	struct book_query q[XBD_GROUP_MAX];
	size_t n = 0;

	FOR_EACH (v, *volumes) {
		c.members = crc32c(c.members, &(*v)->uuid, sizeof((*v)->uuid)) ?: 1;
		if ((*v)->encrypted)
			q[n++] = (struct book_query){.block = XBD_BOOK_KEYS, .v = *v};
	}
	if (n && book_read_quickly(cl, nodes, q, n))
		c.keys = 0;
	for (size_t i = 0; c.keys && i < n; i++) {
		struct xbd_book_keys keys;

		memcpy(&keys, q[i].data, sizeof(keys));
		c.keys = book_is_certain(&q[i]) ? c.keys + (uint32_t)keys.changes : 0;
	}
	return c;
}

bool backups_run_on(const struct meta_backups *all, const char *host)
{
	FOR_EACH (b, *all)
		if (!strcmp(b->host, host))
			return true;
	return !strcmp(all->for_all.host, host);
}

bool backup_awaits_schedule(const struct meta_backups *all, const struct meta_intents *intents,
			    const struct meta_volume *v)
{
	return *all->for_all.folder && !meta_is_hidden(v) && !meta_backups_find(all, &v->uuid) &&
	       !GUARD(REMOVED_SCHEDULE_STAYS_AWAY,
		      json_object_get(all->excepted, UUID_TEXT(&v->uuid)) != NULL) &&
	       strncmp(v->name, RESTORING_PREFIX, strlen(RESTORING_PREFIX)) &&
	       !meta_intents_find(intents, INTENT_SCRATCH, &v->uuid) &&
	       !meta_intents_find(intents, INTENT_DELETE, &v->uuid);
}

const char *backup_name_directory(const struct meta_backup *b, char directory[META_FOLDER_MAX])
{
	snprintf(directory, META_FOLDER_MAX, "%.*s", (int)(strrchr(b->folder, '/') - b->folder),
		 b->folder);
	return directory;
}

bool backup_has_lost_schedule(const struct meta_backups *all, const struct meta_volume *v)
{
	const char *last = get_text(all->names, v->name);

	return *last && strcmp(last, UUID_TEXT(&v->uuid)) && !meta_backups_find(all, &v->uuid);
}

int backup_announce_progress(struct lock_holder *h, const char *host, const char *progress)
{
	json_auto_t *o = json_pack("{s:s, s:s*}", "host", host, "progress", progress);
	char *text = json_dumps(o, JSON_COMPACT);
	const int err = h && text ? lock_holder_set(h, text) : -ENOMEM;

	free(text);
	return err;
}

/* A thread renews the lock, because a file server may block the caller for long. */
static int announce(struct cluster *cl, struct lock_holder_options lock, const char *host,
		    struct lock_holder **out)
{
	int err;

	*out = lock_holder_new(
		lock_keeper_new(cl->conf, &(struct lock_keeper_options){.end_ms = END_MS}), &lock);
	err = backup_announce_progress(*out, host, NULL);
	if (err)
		return cluster_fail(cl, system_error(err), "cannot start a thread: %s",
				    xbd_strerror(err));
	return lock_holder_await(*out, cl->why, sizeof(cl->why));
}

int backup_announce_run(struct cluster *cl, const struct meta_backup *b, const char *host,
			struct lock_holder **out)
{
	return announce(cl, name_lock(b), host, out);
}

int backup_announce_restore(struct cluster *cl, const char *temporary, const char *host,
			    struct lock_holder **out)
{
	return announce(cl, name_restore_lock(temporary), host, out);
}

static json_t *describe_newest(const struct backup_state *state)
{
	return state->newest ? json_integer((json_int_t)state->newest) : json_null();
}

json_t *backup_describe(const struct meta_backup *b, const struct backup_volumes *volumes,
			const struct backup_state *state, uint64_t now)
{
	json_t *names = json_array();

	FOR_EACH (v, *volumes)
		json_array_append_new(names, json_string((*v)->name));
	return json_pack("{s:o, s:s, s:s, s:I, s:I, s:I, s:I, s:I, s:s, s:o, s:s?, s:o*, s:s*}",
			 "volumes", names, "folder", b->folder, "host", b->host, "every_s",
			 (json_int_t)b->every_s, "at_s", (json_int_t)b->at_s, "full_every",
			 (json_int_t)b->full_every, "retain", (json_int_t)b->retain, "limit",
			 (json_int_t)b->limit, "state", backup_state_word(state, now), "newest",
			 describe_newest(state), "error", backup_explain_failure(state), "retain_s",
			 b->retain_s ? json_integer(b->retain_s) : NULL, "progress",
			 *state->progress ? state->progress : NULL);
}

json_t *backups_describe_volumes(struct cluster *cl, uint64_t now)
{
	AUTO(meta_backups) schedules = {0};
	AUTO(meta_intents) intents = {0};
	json_auto_t *claims = NULL;
	json_t *all;

	if (backups_load(cl, &schedules) ||
	    (schedules.n && (cluster_list_intents(cl, &intents) ?: claims_load(cl, &claims))))
		return NULL;
	all = json_object();
	FOR_EACH (b, schedules) {
		const struct backup_state state = backup_read_state(b, &intents, claims);

		FOR_EACH (uuid, *b)
			(void)json_object_set_new(all, UUID_TEXT(uuid),
						  json_pack("{s:o, s:s}", "newest",
							    describe_newest(&state), "state",
							    backup_state_word(&state, now)));
	}
	return all;
}
