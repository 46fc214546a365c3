/* SPDX-License-Identifier: BSD-2-Clause */
#include <fcntl.h>
#include <unistd.h>

#include "base/container.h"
#include "base/crc32c.h"
#include "base/guard.h"
#include "control/admin/admin.h"
#include "control/commit/events.h"
#include "control/query/ancestry.h"
#include "control/query/book.h"
#include "ops/backup/backup.h"
#include "ops/stream/stream.h"
#include "ops/volume/change.h"
#include "sys/io/clock.h"

#define RENEW_MS  600000
#define KILLED_MS 15000u
#define KEYS_MAX  (XBD_KEYRING_SLOTS / XBD_KEY_SLOTS)

struct chain {
	struct layers layers;
	struct restores *all;
	struct restore *r;
	struct backup *first;
	struct xbd_stream_header *headers;
	struct xbd_book_keys keys[KEYS_MAX];
};

/* The volume's name, which may be cut, its digest, and a random part. */
static int name_temporary(struct cluster *cl, struct restore *r)
{
	const char *name = r->request.name;
	struct xbd_uuid id;
	int err = cluster_new_uuid(cl, &id);

	snprintf(r->temporary, sizeof(r->temporary), RESTORING_PREFIX "%.36s-%08x%.*s", name,
		 crc32c(0, name, strlen(name)), (int)RESTORING_RANDOM, UUID_TEXT(&id));
	return err;
}

/* The lock of a killed restore lasts for a moment. */
static int await_other_restore(struct cluster *cl, const struct restore *r)
{
	for (struct deadline d = {.timeout_ms = KILLED_MS};;) {
		json_auto_t *claims = NULL;
		int err = cluster_open(cl, false) ?: claims_load(cl, &claims);
		const char *host = backup_find_restorer(r->temporary, claims);

		if (err || !host)
			return err;
		err = cluster_wait(cl, &d);
		if (err == -ETIMEDOUT)
			return cluster_fail(cl, -ERR_LOCKED,
					    "host %s is restoring it: wait for that, or stop it",
					    host);
		if (err)
			return err;
	}
}

/* A killed process has left its control socket, and the stores still count it as the owner. */
static int delete_temporary(struct cluster *cl, const char *name)
{
	struct deadline d = {.timeout_ms = KILLED_MS};
	char path[ADMIN_PATH_MAX];
	int err;

	do
		err = volume_delete(cl, name, DELETE_SNAPSHOTS, (char[XBD_NAME_MAX + 1]){0});
	while (err == -EBUSY && !cluster_wait(cl, &d));
	if (!err && !admin_path(path, sizeof(path), cl->conf->run_dir, "export", name))
		(void)unlink(path);
	return err == -XBD_ENOTFOUND ? 0 : err;
}

static int delete_leftovers(struct cluster *cl, const struct restore *r)
{
	const size_t len = strlen(r->temporary);
	AUTO(meta_volumes) all = {0};
	int err = cluster_list_volumes(cl, &all);

	FOR_EACH (v, all)
		if (!err && strlen(v->name) == len &&
		    !strncmp(v->name, r->temporary, len - RESTORING_RANDOM) &&
		    (err = delete_temporary(cl, v->name)))
			return cluster_fail(cl, err,
					    "cannot delete the volume of another restore: %s",
					    cl->why);
	return err;
}

static int begin_restore(struct cluster *cl, struct restore *r)
{
	char host[XBD_NAME_MAX + 1];
	int err = name_temporary(cl, r) ?: GUARD(RESTORE_ALONE, await_other_restore(cl, r));

	err = err
		      ?: backup_announce_restore(cl, r->temporary, event_name_host(cl->conf, host),
						 &r->announcement);
	return err ?: delete_leftovers(cl, r);
}

static int hold_backup(const struct restore *r)
{
	return GUARD(RESTORE_HOLDS, folder_hold(r->folder, r->backup, r->hold));
}

/* The repeat of a killed restore takes over its hold. */
void backup_hold_all(struct cluster *cl, struct restores *all)
{
	char host[XBD_NAME_MAX + 1];

	event_name_host(cl->conf, host);
	all->renew_ms = clock_now_ms() + RENEW_MS;
	FOR_EACH (r, *all) {
		r->hold = crc32c(crc32c(0, host, strlen(host) + 1), r->request.name,
				 strlen(r->request.name)) |
			  1;
		if (hold_backup(r))
			cluster_note(cl,
				     "volume %s: a schedule may delete its backup meanwhile: %s",
				     r->request.name, cl->why);
	}
}

static int renew_holds(struct transfer *t)
{
	struct chain *c = t->ctx;

	if (clock_now_ms() < c->all->renew_ms)
		return 0;
	c->all->renew_ms = clock_now_ms() + RENEW_MS;
	FOR_EACH (r, *c->all)
		if (r->hold)
			(void)hold_backup(r);
	return 0;
}

static int open_file(const struct restore *r, const struct backup *b)
{
	return folder_open_stream(r->folder, b, backup_find_file(b, &r->file->uuid), O_RDONLY);
}

static int read_header(const struct restore *r, const struct backup *b,
		       struct xbd_stream_header *out)
{
	struct cluster *cl = r->folder->cl;
	struct stream s = {0};
	int fd = open_file(r, b), err;

	if (fd < 0)
		return fd;
	err = stream_read_header(cl, fd, &s);
	close(fd);
	*out = s.header;
	if (!err &&
	    GUARD(RESTORE_OWN_STREAM,
		  out->start || !uuid_equal(&out->snapshot,
					    &backup_find_file(b, &r->file->uuid)->snapshot)))
		return cluster_fail(cl, -EBADMSG, "it has the stream of another backup");
	return err;
}

static bool follows(const struct xbd_stream_header *h, const struct xbd_stream_header *older)
{
	if (!older)
		return uuid_zero(&h->from);
	return uuid_equal(&h->from, &older->snapshot) && h->size >= older->size &&
	       h->keys.magic == older->keys.magic;
}

/* If there are too many, the oldest go. */
static void add_keys(struct chain *c, const struct xbd_book_keys *keys)
{
	size_t *n = &c->layers.nkeys;

	if (!keys->magic || (*n && !memcmp(keys, &c->keys[*n - 1], sizeof(*keys))))
		return;
	if (*n == KEYS_MAX)
		memmove(c->keys, c->keys + 1, --*n * sizeof(*c->keys));
	c->keys[(*n)++] = *keys;
}

static void add_newest_keys(struct chain *c)
{
	const struct series *s = &c->r->folder->series;
	struct xbd_stream_header h;

	for (const struct backup *b = &s->at[s->n - 1]; b > c->r->backup; b--)
		if (backup_find_file(b, &c->r->file->uuid) && !read_header(c->r, b, &h)) {
			add_keys(c, &h.keys);
			return;
		}
}

static void add_present_keys(struct cluster *cl, struct chain *c)
{
	AUTO(meta_volumes) all = {0};
	AUTO(nodes) nodes = {0};
	const struct meta_volume *v;
	struct xbd_book_keys keys;

	if (cluster_open(cl, false) ?: cluster_list_volumes(cl, &all) ?: nodes_load(cl, &nodes))
		return;
	v = ancestry_find(all.at, all.n, &c->r->file->uuid);
	if (v && !book_read_start(cl, &nodes, v, XBD_BOOK_KEYS, &keys, sizeof(keys)) &&
	    keys.magic == XBD_BOOK_KEYS_MAGIC && keys.nslots <= XBD_KEY_SLOTS)
		add_keys(c, &keys);
}

static int open_layer(struct layers *l)
{
	const struct chain *c = container_of(l, struct chain, layers);
	const struct backup *b = c->first + l->current;

	cluster_note(c->r->folder->cl, "volume %s: reading backup %s, %s", c->r->request.name,
		     b->name, SIZE_TEXT(backup_find_file(b, &c->r->file->uuid)->bytes));
	return open_file(c->r, b);
}

/* A rekey only wraps the same volume key again, so later keys open an earlier backup too. */
static int read_chain(struct cluster *cl, struct chain *c)
{
	struct series *s = &c->r->folder->series;
	struct layers *l = &c->layers;

	c->first = s->at + (c->r->start - s->at);
	*l = (struct layers){
		.n = (size_t)(c->r->backup - c->first) + 1, .keys = c->keys, .open = open_layer};
	l->at = c->headers = calloc(l->n, sizeof(*c->headers));
	if (!l->at)
		return cluster_fail_memory(cl);
	for (struct xbd_stream_header *h = c->headers; l->current < l->n; l->current++, h++) {
		int err = read_header(c->r, c->first + l->current, h);

		if (!err && GUARD(RESTORE_WHOLE_CHAIN, !follows(h, l->current ? h - 1 : NULL)))
			err = cluster_fail(cl, -EBADMSG, "its stream builds on another backup");
		l->is_damaged = err && err != -ENOMEM;
		if (err)
			return err;
		add_keys(c, &h->keys);
	}
	l->current = l->n - 1;
	if (GUARD(RESTORE_ADDS_KEYS, l->nkeys)) {
		add_newest_keys(c);
		add_present_keys(cl, c);
	}
	return 0;
}

static int receive_chain(struct cluster *cl, struct chain *c)
{
	const char *volume = c->r->temporary;
	const struct backup_file *file = c->r->file;
	struct receive x = {.transfer = {cl, volume, -1, renew_holds, .ctx = c},
			    .request = c->r->request,
			    .input_bytes = c->layers.n == 1 ? file->bytes : file->data_bytes,
			    .layers = &c->layers};
	int err;

	x.request.name = volume;
	cluster_close(cl); /* the folder may have blocked for longer than a lease of locks lasts */
	err = stream_receive(&x);
	cluster_close(cl); /* the receive may have left a read-only copy of the metadata */
	return err;
}

static int explain_damage(struct cluster *cl, const struct chain *c, int err)
{
	struct backup *b = c->first + c->layers.current;
	const struct folder *f = c->r->folder;

	if (folder_has_deleted(f, b))
		return cluster_fail(cl, err,
				    "backup %s was deleted meanwhile: see \"xbd backup list %s\"",
				    b->name, f->path);
	folder_mark_damage(f, b);
	(void)backup_report_stock(f);
	return cluster_fail(cl, err,
			    "backup %s: %s; \"xbd backup verify %s\" shows which are intact",
			    b->name, cl->why, f->path);
}

static int fill_volume(struct cluster *cl, struct restores *all, struct restore *r,
		       bool *is_damaged)
{
	struct chain c = {.all = all, .r = r};
	int err = read_chain(cl, &c) ?: receive_chain(cl, &c);

	free(c.headers);
	*is_damaged = c.layers.is_damaged;
	if (*is_damaged)
		return explain_damage(cl, &c, err);
	if (c.layers.lacks_snapshot)
		cluster_note(cl, "volume %s gets no snapshot, because its stores are nearly full",
			     r->request.name);
	return err;
}

static void end_restore(struct cluster *cl, struct restore *r, bool keeps_hold)
{
	if (r->announcement && !r->is_done && delete_temporary(cl, r->temporary))
		cluster_note(cl, "the next restore deletes volume %s: %s", r->temporary, cl->why);
	lock_holder_free(r->announcement);
	r->announcement = NULL;
	if (keeps_hold)
		return;
	folder_release(r->folder, r->backup, r->hold);
	r->hold = 0;
}

static int blame(struct cluster *cl, const struct restore *r, int err)
{
	return err ? cluster_fail(cl, err, "volume %s: %s", r->request.name, cl->why) : 0;
}

int backup_restore_group(struct cluster *cl, struct restores *all, struct restores group)
{
	bool is_damaged = false;
	struct failure first;
	int err = 0;

	FOR_EACH (r, group)
		err = err ?: blame(cl, r, begin_restore(cl, r));
	FOR_EACH (r, group)
		err = err ?: blame(cl, r, fill_volume(cl, all, r, &is_damaged));
	FOR_EACH (r, group) {
		err = err ?: blame(cl, r, volume_rename(cl, r->temporary, r->request.name, false));
		r->is_done = !err;
	}
	first = cluster_save_failure(cl, err);
	FOR_EACH (r, group)
		end_restore(cl, r, err && !is_damaged);
	return cluster_restore_failure(cl, &first);
}
