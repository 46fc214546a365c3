/* SPDX-License-Identifier: BSD-2-Clause */
/* Restores a backup into a sparse raw image, without a cluster. */
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/sector.h"
#include "ops/backup/chain.h"
#include "ops/stream/stream.h"
#include "sys/io/file.h"
#include "sys/keys/cipher.h"
#include "sys/keys/key_folder.h"

struct image {
	struct cluster *cl;
	struct backup_chain chain;
	struct volume_key key;
	struct cipher *cipher; /* NULL = the volume is plain */
	struct new_file file;
	struct stream stream;
	bool has_failed; /* writing, so the backup is not to blame */
	uint8_t plain[XBD_STREAM_DATA_MAX];
};

static int check_key(void *image, const struct wrapping_key *by)
{
	struct image *m = image;
	const struct layers *l = &m->chain.layers;

	for (const struct xbd_book_keys *k = l->keys; k < l->keys + l->nkeys; k++)
		if (volume_key_open(&m->key, by, k->slot, k->nslots))
			return 0;
	return -EKEYREJECTED;
}

static int unlock_image(struct image *m)
{
	const struct conf_export *conf = &m->cl->conf->export;
	const struct backup_file *file = m->chain.r->file;
	const struct key_source source = {conf->volume_key, conf->volume_key_command, file->volume,
					  file->uuid};
	struct wrapping_key by;
	int err = key_folder_search(&by, &source, check_key, m, m->cl->why, sizeof(m->cl->why));

	wrapping_key_wipe(&by);
	m->cipher = err ? NULL : cipher_new(&m->key);
	volume_key_wipe(&m->key);
	if (err == -EKEYREJECTED)
		cluster_fail(m->cl, err, "%s is not a key of this backup", by.origin);
	if (err)
		return cluster_fail(m->cl, err, "%s; --volume-key names another file", m->cl->why);
	return m->cipher ? 0 : cluster_fail(m->cl, -EIO, "OpenSSL cannot set up AES-256-XTS");
}

static int fail_writing(struct image *m, int err)
{
	m->has_failed = true;
	return FILE_FAIL(m->cl->why, err, "write", m->file.path);
}

static int write_piece(struct image *m, const struct stream_run *piece)
{
	int err;

	for (uint64_t at = 0; m->cipher && at < piece->len; at += XBD_BLOCK_SIZE)
		cipher_run(m->cipher, false, (piece->offset + at) / XBD_BLOCK_SIZE,
			   piece->data + at, m->plain + at);
	err = lseek(m->file.fd, (off_t)piece->offset, SEEK_SET) < 0
		      ? -EFBIG
		      : file_write_all(m->file.fd, m->cipher ? m->plain : piece->data, piece->len);
	return err ? fail_writing(m, err) : 0;
}

static int take_element(void *image, struct stream_run *run)
{
	struct image *m = image;
	struct layers *l = &m->chain.layers;
	struct stream_run piece;
	int err = 0;

	backup_chain_note_progress(&m->chain, m->stream.bytes);
	/* NOLINTNEXTLINE(bugprone-suspicious-memory-comparison): both are the bytes of a file */
	if (!run->type && memcmp(&m->stream.header, &l->at[l->current], sizeof(*l->at)))
		return cluster_fail(m->cl, -XBD_ESTALE, "its file was replaced meanwhile");
	while (!err && run->type && layers_take(l, run, &piece))
		err = write_piece(m, &piece);
	return err;
}

static int write_layer(struct image *m)
{
	struct layers *l = &m->chain.layers;
	int fd = l->open(l), err;

	if (fd < 0)
		return fd;
	err = stream_read(m->cl, fd, &m->stream, take_element, m);
	close(fd);
	l->is_damaged =
		err && !m->has_failed && err != -EINTR && err != -ENOMEM && err != -XBD_ESTALE;
	return err;
}

static int write_layers(struct image *m, uint64_t *size)
{
	struct layers *l = &m->chain.layers;
	int err = layers_init(l) ? cluster_fail_memory(m->cl) : 0;

	for (size_t left = l->n; !err && left; left--) {
		l->current = left - 1;
		err = write_layer(m);
	}
	layers_free(l);
	*size = l->merged.size - (uint64_t)l->merged.full.padding * SECTOR_SMALL;
	if (!err && ftruncate(m->file.fd, (off_t)*size))
		return fail_writing(m, -errno);
	return err;
}

static int write_image(struct image *m, const char *path, uint64_t *size)
{
	int err = file_begin(&m->file, AT_FDCWD, path, NULL, 0600);

	if (err)
		return FILE_FAIL(m->cl->why, err, "create", path);
	err = write_layers(m, size);
	if (err) {
		file_abort(&m->file);
		return err;
	}
	err = file_commit(&m->file, FILE_EXCLUSIVE);
	return err ? fail_writing(m, err) : 0;
}

static int make_image(struct image *m, const char *path, uint64_t *size)
{
	int err = backup_chain_read(m->cl, &m->chain);

	if (!err && m->chain.layers.nkeys)
		err = unlock_image(m);
	err = err ?: write_image(m, path, size);
	return m->chain.layers.is_damaged ? backup_chain_explain_damage(m->cl, &m->chain, err)
					  : err;
}

int backup_restore_image(struct cluster *cl, struct restore *r, const char *path, uint64_t *size)
{
	struct restores all = {r, 1};
	struct image *m;
	int err;

	if (!fstatat(AT_FDCWD, path, &(struct stat){0}, AT_SYMLINK_NOFOLLOW))
		return cluster_fail(cl, -XBD_EEXISTS, "%s exists, and is never overwritten", path);
	m = calloc(1, sizeof(*m));
	if (!m)
		return cluster_fail_memory(cl);
	m->cl = cl;
	m->chain = (struct backup_chain){&all, r};
	backup_hold_all(cl, &all);
	err = make_image(m, path, size);
	folder_release(r->folder, r->backup, r->hold);
	cipher_free(m->cipher);
	backup_chain_free(&m->chain);
	free(m);
	return err;
}
