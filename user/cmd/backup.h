/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by backup.c, backup_files.c and backup_restore.c. */
#ifndef XBD_CMD_BACKUP_H
#define XBD_CMD_BACKUP_H

#include "cmd/cli.h"
#include "ops/backup/backup.h"

#define LACKS_NEWEST "%s lacks the newest backup that its schedule has written"
#define NO_FOLDERS   "none of these is a folder of backups: is its file system mounted?"

/* "xbd backup list FOLDER..." */
int backup_list_folders(struct cli *c);
/*
 * Reads the folder that an argument names, by its path or by its volume. 1: among several
 * arguments, this one is skipped as no folder of backups. An error has its text in cl->why.
 */
int backup_find_argument(struct cli *c, unsigned arg, struct folder *f);
/* {"name", "time", "full", "bytes", "volumes"} */
json_t *backup_json(const struct backup *b);

#define NAMES_TEXT(names) names_format(names, (char[FORMAT_MAX]){0})
/* A JSON array of names, as "a,b". */
const char *names_format(const json_t *names, char text[FORMAT_MAX]);
/* A single argument that is a directory of folders becomes those. The result keeps their paths. */
json_t *backup_expand_directory(struct cli *c);

#endif
