/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/backup/snapshots.h"

#include "control/query/book.h"
#include "ops/snapshot/snapshot.h"

#define PREFIX "xbd-backup-"

const char *backup_name_snapshot(const struct backup *b, char name[XBD_NAME_MAX + 1])
{
	snprintf(name, XBD_NAME_MAX + 1, PREFIX "%s", b->name);
	return name;
}

static int read_snapshots(struct cluster *cl, const struct meta_volume *v, struct book_blocks *out)
{
	AUTO(nodes) nodes = {0};
	int res = cluster_open(cl, false) ?: nodes_load(cl, &nodes);

	res = res ?: book_read_snapshots(cl, &nodes, v, out);
	return res > 0 ? -ENOTCONN : res;
}

static bool is_visible(const struct book_block *b)
{
	return !(b->snapshot.flags & XBD_SNAPSHOT_HIDDEN);
}

int backup_has_snapshot(struct cluster *cl, const struct meta_volume *v,
			const struct xbd_uuid *snapshot)
{
	AUTO(book_blocks) book = {0};
	int err = read_snapshots(cl, v, &book);

	FOR_EACH (b, book)
		if (!err && is_visible(b) && uuid_equal(&b->snapshot.id, snapshot))
			return 1;
	return err;
}

static bool is_obsolete(const struct book_block *b, const struct backup *kept)
{
	const char *name = b->snapshot.name;

	return is_visible(b) && !strncmp(name, PREFIX, strlen(PREFIX)) &&
	       strlen(name) == strlen(PREFIX) + BACKUP_NAME_BYTES - 1 &&
	       !(kept && !strcmp(name, BACKUP_SNAPSHOT(kept)));
}

int backup_drop_snapshots(struct cluster *cl, const char *volume, const struct backup *kept)
{
	AUTO(book_blocks) book = {0};
	AUTO(meta_volume) v = {0};
	int err = cluster_get_volume(cl, volume, &v) ?: read_snapshots(cl, &v, &book);

	FOR_EACH (b, book) {
		int res = err || !is_obsolete(b, kept)
				  ? 0
				  : snapshot_delete(cl, volume, b->snapshot.name, OP_KEEP_OWNER);

		if (res < 0 && res != -EBUSY && res != -XBD_ENOTFOUND)
			err = res;
	}
	return err;
}
