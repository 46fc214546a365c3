/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Reads the records of a hub's volumes and of the nodes. After a change in etcd, one request finds
 * the volumes whose records have changed, and only those are read. All else is read once for all.
 */
#include <stdlib.h>
#include <string.h>

#include "control/meta/follow.h"
#include "control/meta/snapshot.h"
#include "sys/io/clock.h"
#include "volume/record_shared.h"

#define SAVE_MS 50 /* for copies in one round: each takes an fsync, and requests may wait */

/* The nodes that were looked for in this round. One without an address is missing or damaged. */
struct found_nodes {
	struct meta *source;
	bool is_listed; /* record_thread.all is from this round */
	struct volume_node *at;
	size_t n;
};

static bool is_changed(const struct volume_node *a, const struct volume_node *b)
{
	return a->addr_len != b->addr_len || memcmp(&a->addr, &b->addr, a->addr_len) ||
	       strcmp(a->more, b->more) || memcmp(&a->store, &b->store, sizeof(a->store));
}

/* After an error the last list stays. */
static int list_nodes(struct record_thread *t, struct meta *m)
{
	struct meta_node *all;
	size_t n;
	int err = meta_node_list(m, &all, &n);

	if (err)
		return err;
	pthread_mutex_lock(&t->mutex);
	free(t->all);
	t->all = all;
	t->nall = n;
	pthread_mutex_unlock(&t->mutex);
	return 0;
}

/* One damaged record fails the list, but the others can still be read. */
static int get_node(const struct record_thread *t, const struct found_nodes *f, const char *name,
		    struct meta_node *out)
{
	if (!f->is_listed)
		return meta_node_get(f->source, name, out);
	for (size_t i = 0; i < t->nall; i++)
		if (!strcmp(t->all[i].name, name)) {
			*out = t->all[i];
			return 0;
		}
	return -ENOENT;
}

/* Fills in the node of this name. */
static int find_node(const struct record_thread *t, struct found_nodes *f, struct volume_node *n)
{
	struct meta_node record;
	struct volume_node *more;
	int err;

	for (size_t i = 0; i < f->n; i++)
		if (!strcmp(f->at[i].name, n->name)) {
			*n = f->at[i];
			return 0;
		}
	err = get_node(t, f, n->name, &record);
	if (record_is_outage(err))
		return err;
	if (err || text_addr(record.addr, XBD_PORT, &n->addr, &n->addr_len, NULL, 0)) {
		n->addr_len = 0;
	} else {
		memcpy(n->more, record.more, sizeof(n->more));
		n->store = record.store;
	}
	more = reallocarray(f->at, f->n + 1, sizeof(*more));
	if (more) {
		f->at = more;
		more[f->n++] = *n;
	}
	return 0;
}

/* A node whose record is missing or damaged stays as it is. */
static int follow_nodes_of(struct record_watch *w, struct found_nodes *f)
{
	struct record_thread *t = w->thread;

	for (uint32_t i = 0; i < w->ncompared; i++) {
		struct volume_node before, now;
		int err;

		pthread_mutex_lock(&t->mutex);
		before = now = w->nodes[i].node;
		pthread_mutex_unlock(&t->mutex);
		err = find_node(t, f, &now);
		if (err)
			return err;
		if (!now.addr_len || !is_changed(&before, &now))
			continue;
		pthread_mutex_lock(&t->mutex);
		w->nodes[i] = (struct watched_node){now, true};
		record_watch_post(w);
		pthread_mutex_unlock(&t->mutex);
	}
	return 0;
}

static int follow_nodes(struct record_thread *t, struct meta *source)
{
	int err = list_nodes(t, source);
	struct found_nodes f = {source, !err};

	err = record_is_outage(err) ? err : 0;
	FOR_WATCHES (w, t)
		err = err ?: follow_nodes_of(w, &f);
	free(f.at);
	return err;
}

static void post_record(struct record_watch *w, const struct meta_volume *v)
{
	uint32_t digest = meta_volume_digest(v);

	pthread_mutex_lock(&w->thread->mutex);
	if (uuid_equal(&v->uuid, &w->uuid) && memcmp(&w->limits, &v->limits, sizeof(w->limits))) {
		w->limits = v->limits;
		w->limits_changed = true;
		record_watch_post(w);
	}
	if (uuid_equal(&v->uuid, &w->uuid) && v->has_book && !w->has_book) {
		w->has_book = true;
		record_watch_post(w);
	}
	if (__atomic_exchange_n(&w->digest, digest, __ATOMIC_RELAXED) != digest)
		record_watch_post(w);
	pthread_mutex_unlock(&w->thread->mutex);
}

/* Takes over what v owns. A record that cannot be used stays pending. */
static int post_growth(struct record_watch *w, struct meta *source, struct meta_volume *v)
{
	struct volume_plan *p = malloc(sizeof(*p));
	int reused;

	if (!p)
		meta_volume_free(v);
	if (!p || volume_plan_load(p, source, v, NULL, 0)) {
		volume_plan_delete(p);
		return 0;
	}
	reused = meta_shard_ids_are_reused(w->thread->meta);
	if (reused < 0) {
		volume_plan_delete(p);
		return reused;
	}
	w->size = p->v.size;
	w->is_pending = false;
	pthread_mutex_lock(&w->thread->mutex);
	volume_plan_delete(w->grown);
	w->grown = p;
	w->numbers_reused = reused;
	record_watch_post(w);
	pthread_mutex_unlock(&w->thread->mutex);
	return 0;
}

static int follow_record(struct record_watch *w, struct meta *source)
{
	struct meta_volume v;
	int err = meta_volume_get(source, w->name, &v);

	if (err)
		return record_is_outage(err) ? err : 0;
	w->is_misnamed = meta_is_remote(w->thread->meta) && !uuid_equal(&v.uuid, &w->uuid);
	post_record(w, &v);
	if (uuid_equal(&v.uuid, &w->uuid) && v.size > w->size)
		return post_growth(w, source, &v);
	w->is_pending = false;
	meta_volume_free(&v);
	return 0;
}

/* Returns the copy, or NULL. That it cannot be saved was reported when the volume was opened. */
static struct meta *save_copy(struct record_watch *w)
{
	struct record_thread *t = w->thread;
	struct meta *copy =
		t->common && w->text ? meta_snapshot_add(t->common, w->name, w->text) : NULL;

	if (copy && w->is_copy_stale)
		(void)meta_last_copy_save(copy, &t->conf, w->name, NULL, 0);
	w->is_copy_stale = false;
	return copy;
}

/* An error for one volume leaves the others to be served. */
static int follow_records(struct record_thread *t)
{
	int result = 0;

	FOR_WATCHES (w, t) {
		struct meta *copy;

		if (!w->is_pending || record_is_outage(result))
			continue;
		copy = save_copy(w);
		if (w->ops.grown)
			result = follow_record(w, copy ?: t->meta) ?: result;
		else
			w->is_pending = false;
		meta_close(copy);
	}
	return result;
}

static void read_directory(struct record_thread *t)
{
	FOR_WATCHES (w, t) {
		uint64_t version;

		if (!w->is_due || !w->ops.grown)
			continue;
		w->is_due = false;
		w->read_ms = clock_now_ms();
		if (meta_volume_version(t->meta, w->name, &version))
			continue;
		w->is_pending |= version != w->version;
		w->version = version;
	}
}

static int read_texts(struct record_thread *t)
{
	json_auto_t *versions = NULL;
	int err = record_list_versions(t, "volume", &versions);

	if (err)
		return err;
	FOR_WATCHES (w, t) {
		uint64_t version = meta_find_version(versions, w->name);

		if (version && version == w->version)
			continue;
		free(w->text);
		w->text = NULL;
		w->version = 0;
		err = version ? meta_volume_get_text(t->meta, w->name, &w->text, &w->version) : 0;
		w->is_pending = w->is_copy_stale = w->text != NULL;
		w->is_misnamed = w->ops.grown && !err && !w->text;
		if (record_is_outage(err))
			return err;
	}
	return 0;
}

/* Takes the snapshot, which is NULL if a record is damaged. */
static void replace_common(struct record_thread *t, struct meta *common)
{
	if (common && (!t->common || !meta_snapshot_equal(common, t->common)))
		FOR_WATCHES (w, t)
			w->is_copy_stale = true;
	meta_close(t->common);
	t->common = common;
}

/* After an outage, the texts may be newer than the rest of their copies. */
static int read_etcd(struct record_thread *t)
{
	struct meta *common = NULL;
	int damage = meta_snapshot_begin(t->meta, &common);
	int err = record_is_outage(damage) ? damage : read_texts(t);

	if (!err && !damage)
		damage = meta_snapshot_finish(t->meta, common);
	if (err || damage) {
		meta_close(common);
		common = NULL;
	}
	replace_common(t, common);
	return record_is_outage(damage) ? damage : err;
}

/* With one list for all. */
static bool follow_renames(struct record_thread *t)
{
	struct meta_volume *all = NULL;
	bool is_listed = false, has_renamed = false;
	size_t n = 0;

	FOR_WATCHES (w, t) {
		if (!w->is_misnamed)
			continue;
		if (!is_listed && meta_volume_list(t->meta, &all, &n))
			return false;
		is_listed = true;
		if (!meta_find_rename(all, n, &w->uuid, w->name))
			continue;
		free(w->text);
		w->text = NULL;
		w->version = w->seen_version = 0;
		w->is_misnamed = false;
		has_renamed = true;
	}
	meta_volume_list_free(all, n);
	return has_renamed;
}

static int read_once(struct record_thread *t)
{
	int err = 0;

	pthread_mutex_lock(
		&t->mutex); /* a node that a command adds later is newer than this read */
	FOR_WATCHES (w, t)
		w->ncompared = w->nnodes;
	pthread_mutex_unlock(&t->mutex);
	if (meta_is_remote(t->meta)) {
		err = read_etcd(t);
	} else {
		replace_common(t, NULL);
		read_directory(t);
	}
	return err ?: follow_nodes(t, t->common ?: t->meta) ?: follow_records(t);
}

int record_read_changes(struct record_thread *t)
{
	int err = read_once(t);

	return !err && meta_is_remote(t->meta) && follow_renames(t) ? read_once(t) : err;
}

void record_read_copy(struct record_thread *t)
{
	FOR_WATCHES (w, t) {
		struct meta *copy;

		if (t->all || meta_last_copy_load(&copy, &t->conf, w->name))
			continue;
		(void)list_nodes(t, copy);
		meta_close(copy);
	}
}

bool record_save_copies(struct record_thread *t)
{
	int64_t end_ms = clock_now_ms() + SAVE_MS;

	FOR_WATCHES (w, t) {
		if (!w->is_copy_stale || !t->common)
			continue;
		if (clock_now_ms() >= end_ms)
			return true;
		meta_close(save_copy(w));
	}
	return false;
}
