/* SPDX-License-Identifier: BSD-2-Clause */
#include <fcntl.h>
#include <unistd.h>

#include "base/container.h"
#include "base/crc32c.h"
#include "base/guard.h"
#include "control/query/ancestry.h"
#include "control/query/book.h"
#include "ops/backup/backup.h"
#include "ops/stream/stream.h"
#include "ops/volume/change.h"
#include "sys/io/clock.h"

#define RENEW_MS 600000
#define KEYS_MAX (XBD_KEYRING_SLOTS / XBD_KEY_SLOTS)

/* The volume's name, which may be cut, its digest, and a random part. */
struct temporary {
	char name[XBD_NAME_MAX + 1];
	size_t common_len;
};

struct chain {
	struct layers layers;
	struct restores *all;
	struct restore *r;
	struct backup *first;
	struct xbd_stream_header *headers;
	struct xbd_book_keys keys[KEYS_MAX];
};

static void chain_free(struct chain *c)
{
	free(c->headers);
}

static int name_temporary(struct cluster *cl, const char *volume, struct temporary *t)
{
	struct xbd_uuid id;
	int err = cluster_new_uuid(cl, &id);

	t->common_len = (size_t)snprintf(t->name, sizeof(t->name), RESTORING_PREFIX "%.36s-%08x",
					 volume, crc32c(0, volume, strlen(volume)));
	snprintf(t->name + t->common_len, sizeof(t->name) - t->common_len, "%.8s", UUID_TEXT(&id));
	return err;
}

static int delete_temporary(struct cluster *cl, const char *name)
{
	return volume_delete(cl, name, DELETE_SNAPSHOTS, (char[XBD_NAME_MAX + 1]){0});
}

/* Those of killed restores. A concurrent one loses its volume, or keeps it open and so wins. */
static int delete_leftovers(struct cluster *cl, const struct temporary *t)
{
	AUTO(meta_volumes) all = {0};
	int err = cluster_list_volumes(cl, &all);

	FOR_EACH (v, all)
		if (!err && strlen(v->name) == strlen(t->name) &&
		    !strncmp(v->name, t->name, t->common_len) &&
		    (err = delete_temporary(cl, v->name)))
			return cluster_fail(cl, err,
					    "cannot delete the volume of another restore: %s",
					    cl->why);
	return err;
}

static int hold_backup(const struct restore *r)
{
	return GUARD(RESTORE_HOLDS, folder_hold(r->folder, r->backup, &r->hold));
}

void backup_hold_all(struct cluster *cl, struct restores *all)
{
	all->renew_ms = clock_now_ms() + RENEW_MS;
	FOR_EACH (r, *all)
		if (cluster_new_uuid(cl, &r->hold) || hold_backup(r))
			cluster_note(cl,
				     "volume %s: a schedule may delete its backup meanwhile: %s",
				     r->request.name, cl->why);
}

static int renew_holds(struct transfer *t)
{
	struct chain *c = t->ctx;

	if (clock_now_ms() < c->all->renew_ms)
		return 0;
	c->all->renew_ms = clock_now_ms() + RENEW_MS;
	FOR_EACH (r, *c->all)
		if (!uuid_zero(&r->hold))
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

	if (cluster_list_volumes(cl, &all) || nodes_load(cl, &nodes))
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

static int receive_chain(struct cluster *cl, struct chain *c, const char *volume)
{
	const struct backup_file *file = c->r->file;
	struct receive x = {.transfer = {cl, volume, -1, renew_holds, .ctx = c},
			    .request = c->r->request,
			    .input_bytes = c->layers.n == 1 ? file->bytes : file->data_bytes,
			    .layers = &c->layers};
	int err;

	x.request.name = volume;
	err = stream_receive(&x);
	cluster_close(cl); /* the receive may have left a read-only copy of the metadata */
	if (err == -XBD_ENOTFOUND)
		return cluster_fail(cl, err, "another restore or command has deleted %s", volume);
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
	backup_report_damage(f);
	return cluster_fail(cl, err,
			    "backup %s: %s; \"xbd backup verify %s\" shows which are intact",
			    b->name, cl->why, f->path);
}

static int fill_volume(struct cluster *cl, struct chain *c, const struct temporary *t)
{
	int err = receive_chain(cl, c, t->name) ?: volume_rename(cl, t->name, c->r->request.name);
	const struct failure first = cluster_save_failure(cl, err);

	if (!err)
		return 0;
	err = delete_temporary(cl, t->name);
	if (err && err != -XBD_ENOTFOUND)
		cluster_note(cl, "the next restore deletes volume %s: %s", t->name, cl->why);
	return cluster_restore_failure(cl, &first);
}

int backup_restore_volume(struct cluster *cl, struct restores *all, struct restore *r)
{
	AUTO(chain) c = {.all = all, .r = r};
	struct temporary t;
	int err = read_chain(cl, &c) ?: name_temporary(cl, r->request.name, &t);

	err = err ?: delete_leftovers(cl, &t) ?: fill_volume(cl, &c, &t);
	if (c.layers.is_damaged)
		err = explain_damage(cl, &c, err);
	if (!err && c.layers.lacks_snapshot)
		cluster_note(cl, "volume %s gets no snapshot, because its stores are nearly full",
			     r->request.name);
	if (!err || c.layers.is_damaged) {
		folder_release(r->folder, r->backup, &r->hold);
		r->hold = (struct xbd_uuid){0};
	}
	return err;
}
