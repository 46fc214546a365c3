/* SPDX-License-Identifier: BSD-2-Clause */
#include <fcntl.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "control/query/mirrors.h"
#include "ops/backup/backup.h"
#include "ops/backup/snapshots.h"
#include "ops/stream/stream.h"
#include "ops/volume/change.h"

/* The volume's name, which may be cut, its digest, and a random part. */
struct temporary {
	char name[XBD_NAME_MAX + 1];
	size_t common_len;
};

/* The original has the backup's snapshot too, and so has its mirror. */
static int is_restored(struct cluster *cl, const struct meta_volume *v,
		       const struct backup_file *file)
{
	struct xbd_book_mirror mirror;
	int err;

	if (uuid_equal(&v->uuid, &file->uuid))
		return 0;
	err = mirror_read(cl, v, &mirror);
	return err || mirror.magic ? err : backup_has_snapshot(cl, v, &file->snapshot);
}

int backup_check_target(struct cluster *cl, const struct restore *r)
{
	AUTO(meta_volume) v = {0};
	int res = cluster_open(cl, false);

	if (res)
		return res;
	res = cluster_get_volume(cl, r->request.name, &v);
	if (res)
		return res == -XBD_ENOTFOUND ? 0 : res;
	return is_restored(cl, &v, r->file)
		       ?: cluster_fail(
				  cl, -XBD_EEXISTS,
				  "volume %s exists, and is never overwritten: rename it, or add "
				  "--prefix",
				  v.name);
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

static int receive_file(struct cluster *cl, const struct restore *r, const struct backup *b,
			const char *volume)
{
	const struct backup_file *file = backup_find_file(b, &r->file->uuid);
	struct receive x = {
		.transfer = {cl, volume, folder_open_stream(r->folder, b, file, O_RDONLY)},
		.request = r->request,
		.input_bytes = file->bytes};
	struct transfer *t = &x.transfer;
	int err;

	if (t->fd < 0)
		return t->fd;
	x.request.name = volume;
	x.request.thin |= r->file->is_thin;
	x.request.shard_size = x.request.shard_size ?: r->file->shard_size;
	cluster_note(cl, "volume %s: reading backup %s, %s", r->request.name, b->name,
		     SIZE_TEXT(file->bytes));
	err = stream_init(&t->stream) ? cluster_fail_memory(cl) : stream_receive(&x);
	stream_free(&t->stream);
	close(t->fd);
	cluster_close(cl); /* the receive may have left a read-only copy of the metadata */
	if (!uuid_zero(&t->stream.header.snapshot) &&
	    !uuid_equal(&t->stream.header.snapshot, &file->snapshot))
		err = cluster_fail(cl, -EBADMSG, "it has the stream of another backup");
	if (err == -EBADMSG || err == -ENODATA || err == -XBD_EFORMAT)
		return cluster_fail(
			cl, err, "backup %s: %s; \"xbd backup verify %s\" shows which are intact",
			b->name, cl->why, r->folder->path);
	if (err == -XBD_ENOTFOUND && *b->base)
		return cluster_fail(cl, err, "another restore or command has deleted %s", volume);
	return err;
}

int backup_restore_volume(struct cluster *cl, const struct restore *r)
{
	const struct series *s = &r->folder->series;
	struct failure first;
	struct temporary t;
	int err = name_temporary(cl, r->request.name, &t) ?: delete_leftovers(cl, &t);

	XBD_ASSERT(series_can_restore(s, r->backup));
	if (err)
		return err;
	for (const struct backup *b = series_find_start(s, r->backup); b <= r->backup; b++)
		err = err ?: receive_file(cl, r, b, t.name) ?: backup_drop_snapshots(cl, t.name, b);
	err = err ?: volume_rename(cl, t.name, r->request.name);
	if (!err)
		return 0;
	first = cluster_save_failure(cl, err);
	err = delete_temporary(cl, t.name);
	if (err && err != -XBD_ENOTFOUND)
		cluster_note(cl, "the next restore deletes volume %s: %s", t.name, cl->why);
	return cluster_restore_failure(cl, &first);
}
