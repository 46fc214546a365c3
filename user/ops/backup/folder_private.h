/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by folder.c and folder_write.c. */
#ifndef XBD_OPS_BACKUP_FOLDER_PRIVATE_H
#define XBD_OPS_BACKUP_FOLDER_PRIVATE_H

#include <dirent.h>

#include "ops/backup/folder.h"

#define OWNER_FILE    "xbd-backups.json"
#define MANIFEST_FILE "backup.json"
#define STREAM_SUFFIX ".xbd"
#define UNFINISHED    ".unfinished" /* the suffix of a backup that is written or deleted */
#define NAME_FORMAT   "%Y-%m-%dT%H%M%SZ"

struct path {
	char text[PATH_MAX];
};

/* These live until the end of the statement's block. */
#define PATH(f, ...) (folder_join(&(struct path){0}, f, __VA_ARGS__))
#define STREAM_PATH(f, b, state, file)                                                             \
	PATH(f, "%s%s/%s" STREAM_SUFFIX, (b)->name, state, (file)->volume)

struct entries {
	struct dirent **at;
	size_t n;
};

static inline void entries_free(struct entries *list)
{
	FOR_EACH (e, *list)
		free(*e);
	free(list->at);
}

const char *folder_join(struct path *p, const struct folder *f, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));
/* By errno. */
int folder_fail(const struct folder *f, const char *verb, const char *path);
/* Returns what follows the time in a directory's name, or NULL. time may be NULL. */
const char *folder_parse_name(const char *name, uint64_t *time);
bool folder_has_suffix(const char *name, const char *suffix);
int folder_list(const struct folder *f, const char *path, struct entries *out);
/* *out is NULL if the file has no JSON. */
int folder_load_json(const struct folder *f, const char *path, json_t **out);
[[nodiscard]] int folder_save_json(const struct folder *f, const char *path, const json_t *o);
[[nodiscard]] int folder_verify_stream(const struct folder *f, const char *path,
				       const struct backup_file *file);
/* Has a restore a hold on the backup in this directory of the folder? */
bool folder_is_held(const struct folder *f, const char *directory);

#endif
