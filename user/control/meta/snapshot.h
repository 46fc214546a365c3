/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Records as they were at some time, in memory or in one file: a backup, or the last copy that a
 * host keeps for its exports. A snapshot is read like any other metadata, and cannot be changed.
 */
#ifndef XBD_META_SNAPSHOT_H
#define XBD_META_SNAPSHOT_H

#include <jansson.h>
#include <limits.h>

#include "control/meta/meta.h"

/* Read all records of m; with a name, of the volumes only this one. Errors in meta_why(m). */
int meta_snapshot_take(struct meta *m, const char *volume, struct meta **out);
/*
 * The same in steps, for many volumes: their texts are read between the first two, which take what
 * all have in common. The third makes the snapshot of one volume; NULL = no memory, or no text.
 */
int meta_snapshot_begin(struct meta *m, struct meta **out);
int meta_snapshot_finish(struct meta *m, struct meta *snapshot);
/* In place of the second step, if only volumes have changed since `older` was finished. */
void meta_snapshot_finish_from(const struct meta *older, struct meta *snapshot);
struct meta *meta_snapshot_add(const struct meta *common, const char *volume, const char *text);
bool meta_snapshot_equal(const struct meta *a, const struct meta *b);
bool meta_is_snapshot(const struct meta *m);
/* Durable on return, and whole or not at all. -EEXIST: the file is there and is no snapshot. */
[[nodiscard]] int meta_snapshot_save(const struct meta *snapshot, const char *path, char *why,
				     size_t why_size);
/* -XBD_EFORMAT: the file is none; -XBD_ECORRUPT: it is damaged. */
int meta_snapshot_load(struct meta **out, const char *path, char *why, size_t why_size);

/* This host's last copy of what a volume needs, in etcd.copy_dir. A snapshot without the volume is
 * not kept, unless it is of all volumes: then the name is only a label. */
int meta_last_copy_save(struct meta *snapshot, const struct xbd_conf *conf, const char *volume,
			char *why, size_t why_size);
/* The export service's copy of all volumes, which stands in for older ones. texts: by name.
 * clients: the text of that record, or NULL. */
int meta_last_copy_save_all(const struct meta *common, json_t *texts, const char *clients,
			    const struct xbd_conf *conf, char *why, size_t why_size);
/* volume: NULL = that copy. Fails if that copy is the newer one, and lacks the volume. */
int meta_last_copy_load(struct meta **out, const struct xbd_conf *conf, const char *volume);
/* The same, but never from the copy of all volumes, which takes long to parse. */
int meta_last_copy_load_own(struct meta **out, const struct xbd_conf *conf, const char *volume);
void meta_last_copy_path(const struct xbd_conf *conf, const char *volume, char path[PATH_MAX]);
void meta_last_copy_remove(const struct xbd_conf *conf, const char *volume);

#endif
