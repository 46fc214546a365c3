/* SPDX-License-Identifier: BSD-2-Clause */
/* A metadata server that behaves like etcd, and can go back to any earlier state. */
#include <fnmatch.h>

#include "base/error.h"
#include "sys/config/uuid.h"
#include "control/meta/lock.h"
#include "metadata.h"

#define TTL_NS (META_LOCK_TTL_S * NS_S)
#define VOLUME "volume/"

struct session {
	const struct process *owner;
	const int *stop_fd;
	uint64_t timeout_ns, ttl_ns, renewed;
	struct lease *lease;
	bool has_lost_lease, has_watched;
	uint64_t changed, relayed;
	struct table *pinned;
	struct task *watcher;
	struct session *next_watcher;
};

static PER_SEED struct {
	struct table records, locks;
	struct buffer history; /* of struct entry */
	uint64_t revision, changed, relayed;
	struct session *watchers;
} servers[SITES];

#define server (servers[world.machine[self->machine].site])

static bool starts_with(const char *text, const char *prefix)
{
	return !strncmp(text, prefix, strlen(prefix));
}

static struct entry *find_entry(struct table *t, const char *key)
{
	for (struct entry *e = t->at; e < t->at + t->n; e++)
		if (*e->key == *key && !strcmp(e->key, key))
			return e;
	return NULL;
}

static void set_entry(struct table *t, const struct entry *e)
{
	struct entry *at = find_entry(t, e->key);

	if (at)
		memmove(at, at + 1, (size_t)(t->at + --t->n - at) * sizeof(*at));
	if (!e->text)
		return;
	XBD_ASSERT(t->n < KEYS_MAX);
	for (at = t->at + t->n++; at > t->at && strcmp(at[-1].key, e->key) > 0; at--)
		at[0] = at[-1];
	*at = *e;
}

static void wake_watchers(void)
{
	for (; server.watchers; server.watchers = server.watchers->next_watcher) {
		task_wake(server.watchers->watcher, world.now);
		server.watchers->watcher = NULL;
	}
}

static void decode_volume(struct entry *e)
{
	json_t *o = json_loads(e->text, 0, NULL);
	struct volume_record *v = &e->volume;

	*v = (struct volume_record){e->key + strlen(VOLUME), .text = e->text};
	v->replicas = (unsigned)json_integer_value(json_object_get(o, "replicas"));
	if (xbd_uuid_parse(json_string_value(json_object_get(o, "uuid")) ?: "", &v->uuid))
		violation("bad-record", "%s has no UUID", e->key);
	json_decref(o);
	on_volume_record(v->name, &v->uuid, v->text);
}

static uint64_t commit(const char *key, const char *text)
{
	struct entry e = {strdup(key), text ? strdup(text) : NULL, ++server.revision};
	bool is_relay = starts_with(key, META_KEY_RELAY);

	if (!is_relay)
		trace("metadata #%u: %s %s", metadata_count_changes() + 1, text ? "put" : "delete",
		      key);
	if (text && starts_with(key, VOLUME))
		decode_volume(&e);
	set_entry(&server.records, &e);
	buffer_append(&server.history, &e, sizeof(e));
	++*(is_relay ? &server.relayed : &server.changed);
	wake_watchers();
	return text ? e.version : 0;
}

void metadata_put(const char *key, const char *text)
{
	commit(key, text);
}

bool metadata_get_volume(unsigned index, struct volume_record *out)
{
	for (unsigned i = 0; i < server.records.n; i++)
		if (server.records.at[i].volume.name && !index--) {
			*out = server.records.at[i].volume;
			return true;
		}
	return false;
}

unsigned metadata_count_changes(void)
{
	return (unsigned)(server.history.len / sizeof(struct entry));
}

unsigned metadata_count_since(unsigned changes)
{
	const struct entry *all = (const struct entry *)server.history.bytes;
	unsigned n = 0;

	for (; changes < metadata_count_changes(); changes++)
		n += !starts_with(all[changes].key, "event/");
	return n;
}

unsigned metadata_round_up(unsigned changes)
{
	const struct entry *all = (const struct entry *)server.history.bytes;

	while (changes && changes < metadata_count_changes() && !all[changes - 1].ends_transaction)
		changes++;
	return changes;
}

void metadata_restore(unsigned changes)
{
	server.history.len = changes * sizeof(struct entry);
	server.records.n = 0;
	for (unsigned i = 0; i < changes; i++)
		set_entry(&server.records, (const struct entry *)server.history.bytes + i);
	while (server.locks.n)
		server.locks.at[--server.locks.n].lease->expires = 0;
	server.changed++;
	server.relayed++;
	wake_watchers();
}

const char *metadata_find_key(const char *pattern, unsigned n)
{
	for (unsigned i = 0; i < server.records.n; i++)
		if (!fnmatch(pattern, server.records.at[i].key, 0) && !n--)
			return server.records.at[i].key;
	return NULL;
}

static void replace_entry(struct entry e)
{
	set_entry(&server.records, &e);
	buffer_append(&server.history, &e, sizeof(e));
}

void metadata_restore_keys(unsigned changes, const char *pattern)
{
	for (const char *key; (key = metadata_find_key(pattern, 0));)
		replace_entry((struct entry){.key = key});
	for (unsigned i = 0; i < changes; i++) {
		const struct entry *e = (const struct entry *)server.history.bytes + i;

		if (!fnmatch(pattern, e->key, 0))
			replace_entry(*e);
	}
	server.changed++;
	wake_watchers();
}

static bool is_cancelled(const struct session *s)
{
	return s->stop_fd && descriptor_ready_at(*s->stop_fd) <= world.now;
}

/* The way of a request to the server. */
static int reach(struct session *s, char *why, size_t why_size)
{
	uint64_t end;

	XBD_ASSERT(s->owner == self);
	process_step();
	task_sleep((100 + random_below(world.meta_latency_us)) * NS_US);
	for (end = world.now + s->timeout_ns; !can_send(self->machine, META_SERVER);) {
		if (is_cancelled(s))
			return -ECANCELED;
		if (world.now >= end)
			return text_why(why, why_size, META_EUNREACHABLE, "etcd does not respond");
		task_wait(min_u64(end, world.now + NS_S));
	}
	if (why_size)
		*why = 0;
	return 0;
}

static int reach_at(struct session *s, const char *verb, const char *key, char *why, size_t size)
{
	on_step(verb, key);
	return reach(s, why, size);
}

static void lose_lease(struct session *s)
{
	s->lease = NULL;
	s->has_lost_lease = true;
}

static int renew_lease(struct session *s, char *why, size_t why_size)
{
	int err;

	if (!s->lease || world.now - s->renewed < TTL_NS / 5)
		return 0;
	err = reach(s, why, why_size);
	if (err)
		return err;
	s->renewed = world.now;
	if (s->lease->expires > world.now)
		s->lease->expires = world.now + s->ttl_ns;
	else
		lose_lease(s);
	return 0;
}

static int open_session(void **ctx, const char *place, const struct meta_options *o, char *why,
			size_t why_size)
{
	struct session *s = *ctx = malloc(sizeof(*s));

	*s = (struct session){self, o->stop_fd, o->etcd->timeout_ms * NS_MS,
			      (o->lock_ttl_s ?: META_LOCK_TTL_S) * NS_S};
	return 0;
}

static void close_session(void *ctx)
{
	struct session *s = ctx;

	if (s->lease && !reach(s, NULL, 0))
		s->lease->expires = 0;
	s->owner = NULL;
}

static int get(void *ctx, const char *key, char **text, uint64_t *version, char *why,
	       size_t why_size)
{
	int err = reach_at(ctx, "get", key, why, why_size);
	const struct entry *e;

	if (!err) /* as etcd_keep_locks */
		(void)renew_lease(ctx, NULL, 0);
	e = find_entry(&server.records, key);
	if (err || !e)
		return err ?: text_why(why, why_size, -XBD_ENOTFOUND, "no %s in etcd", key);
	*text = strdup(e->text);
	*version = e->version;
	return 0;
}

static int read_page(void *ctx, struct meta_cursor *c, meta_found_fn *found, void *arg, char *why,
		     size_t why_size)
{
	struct session *s = ctx;

	pages_announce(c);
	return reach(s, why, why_size)
		       ?: pages_read(&server.records, server.revision + 1, &s->pinned, c, found,
				     arg);
}

static int list(void *ctx, const char *prefix, json_t *names, char *why, size_t why_size)
{
	int err = reach_at(ctx, "scan", prefix, why, why_size);
	size_t len = strlen(prefix);

	for (const struct entry *e = server.records.at; e < server.records.at + server.records.n;
	     e++)
		if (!err && starts_with(e->key, prefix) && e->key[len] == '/')
			err = json_array_append_new(names, json_string(e->key + len + 1));
	return err;
}

static int renew_locks(void *ctx, char *why, size_t why_size)
{
	struct session *s = ctx;
	int err = renew_lease(s, why, why_size);

	return s->has_lost_lease ? text_why(why, why_size, -ENOLCK, "its locks have expired") : err;
}

static void expire_locks(void)
{
	for (unsigned i = server.locks.n; i--;)
		if (server.locks.at[i].lease->expires <= world.now)
			set_entry(&server.locks, &(struct entry){server.locks.at[i].key});
}

static int unlock(struct session *s, const char *name)
{
	int err = s->lease ? reach(s, NULL, 0) : 0;
	const struct entry *e = find_entry(&server.locks, name);

	if (err)
		lose_lease(s);
	else if (e && e->lease == s->lease)
		set_entry(&server.locks, &(struct entry){name});
	return err;
}

static int lock(void *ctx, const char *name, const char *text, char *why, size_t why_size)
{
	struct session *s = ctx;
	const struct entry *e;
	int err;

	if (!text)
		return unlock(s, name);
	on_step("lock", name);
	err = renew_lease(s, why, why_size) ?: reach(s, why, why_size);
	if (err)
		return err;
	if (!s->lease) {
		s->lease = malloc(sizeof(*s->lease));
		s->lease->expires = world.now + s->ttl_ns;
		s->renewed = world.now;
	}
	expire_locks();
	e = find_entry(&server.locks, name);
	if (e)
		return e->lease == s->lease ? 0 : -EBUSY;
	if (s->lease->expires <= world.now)
		return text_why(why, why_size, -EIO, "etcd: requested lease not found");
	trace("locks %.16s", name);
	set_entry(&server.locks, &(struct entry){strdup(name), strdup(text), .lease = s->lease});
	on_step("locked", name);
	return 0;
}

static bool is_write(const struct meta_step *s)
{
	return s->action == META_PUT || s->action == META_DELETE;
}

static void pass_steps(const struct meta_txn *t, const char *put, const char *deletion)
{
	for (const struct meta_step *s = t->at; s < t->at + t->n; s++)
		if (is_write(s))
			on_step(s->action == META_PUT ? put : deletion, s->key);
}

static int check_conditions(struct session *s, struct meta_txn *t, char *why, size_t why_size)
{
	const struct entry *e;
	bool has_conflict = false;

	expire_locks();
	e = t->lock ? find_entry(&server.locks, t->lock) : NULL;
	if (t->lock && !self->ignores_locks && (!e || e->lease != s->lease))
		return text_why(why, why_size, -ENOLCK, "its locks have expired");
	for (struct meta_step *step = t->at; step < t->at + t->n; step++) {
		e = find_entry(&server.records, step->key);
		step->has_conflict = step->version != (e ? e->version : 0);
		has_conflict |= step->has_conflict;
	}
	return has_conflict ? -XBD_ESTALE : 0;
}

/* What an older release leaves of a rename, or a crash in a directory. */
static void tear(const struct meta_txn *t, const struct meta_step *announcement)
{
	unsigned left = self->tears_after;

	trace("FAULT: killed after %u keys of a rename", left);
	commit(announcement->key, announcement->text);
	for (const struct meta_step *s = t->at; s < t->at + t->n && left > 1; s++)
		if (is_write(s)) {
			commit(s->key, s->text);
			left--;
		}
	process_kill(self, SIGKILL);
	task_wait(0);
}

static void apply_steps(struct meta_txn *t)
{
	for (const struct meta_step *s = t->at; s < t->at + t->n; s++)
		if (s->action == META_ANNOUNCE && self->tears_after)
			tear(t, s);
	for (struct meta_step *s = t->at; s < t->at + t->n; s++)
		if (is_write(s))
			s->version = commit(s->key, s->text);
	((struct entry *)(server.history.bytes + server.history.len))[-1].ends_transaction = true;
}

static int transact(void *ctx, struct meta_txn *t, char *why, size_t why_size)
{
	bool writes = false;
	int err;

	for (unsigned i = 0; i < t->n; i++)
		writes |= is_write(&t->at[i]);
	(void)renew_lease(ctx, why, why_size);
	pass_steps(t, "put", "delete");
	if (!writes)
		on_step("check", "conditions");
	err = reach(ctx, why, why_size) ?: check_conditions(ctx, t, why, why_size);
	if (err || !writes)
		return err;
	if (self->loses_change || prng_permille(&world.prng, world.uncertainty)) {
		trace("FAULT: the change of %s is not confirmed", t->at->key);
		if (!self->loses_change && chance(50))
			apply_steps(t);
		self->loses_change = false;
		return text_why(why, why_size, META_EUNSURE, "etcd did not confirm the change");
	}
	apply_steps(t);
	pass_steps(t, "stored", "deleted");
	process_step();
	return 0;
}

static int list_locks(void *ctx, json_t *texts, char *why, size_t why_size)
{
	int err = reach_at(ctx, "scan", "lock", why, why_size);

	expire_locks();
	for (unsigned i = 0; !err && i < server.locks.n; i++)
		json_object_set_new(texts, server.locks.at[i].key,
				    json_string(server.locks.at[i].text));
	return err;
}

static int find_news(const struct session *s)
{
	return (!s->has_watched || s->changed != server.changed ? META_CHANGED : 0) |
	       (!s->has_watched || s->relayed != server.relayed ? META_RELAYED : 0);
}

static int watch(void *ctx, unsigned wait_ms, int wake_fd, char *why, size_t why_size)
{
	uint64_t end = world.now + wait_ms * NS_MS;
	struct session *s = ctx;
	int news;

	while (!find_news(s) && !is_cancelled(s) && world.now < end &&
	       (wake_fd < 0 || descriptor_ready_at(wake_fd) > world.now)) {
		if (!s->watcher) {
			s->watcher = task_current();
			s->next_watcher = server.watchers;
			server.watchers = s;
		}
		task_wait(end);
	}
	news = is_cancelled(s) ? -ECANCELED : reach(s, why, why_size) ?: find_news(s);
	s->has_watched = news >= 0;
	s->changed = server.changed;
	s->relayed = server.relayed;
	return news;
}

REPLACE_DATA(meta_backend_etcd) = {
	.open = open_session,
	.close = close_session,
	.get = get,
	.transact = transact,
	.list = list,
	.read_page = read_page,
	.lock = lock,
	.list_locks = list_locks,
	.renew_locks = renew_locks,
	.watch = watch,
};
