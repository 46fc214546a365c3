/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by backup.c and backup_files.c. */
#ifndef XBD_CMD_BACKUP_H
#define XBD_CMD_BACKUP_H

#include "cmd/cli.h"
#include "ops/backup/backup.h"

/* "xbd backup list FOLDER..." */
int backup_list_folders(struct cli *c);
/* {"name", "time", "full", "bytes", "volumes"} */
json_t *backup_json(const struct backup *b);

#define NAMES_TEXT(names) names_format(names, (char[FORMAT_MAX]){0})
/* A JSON array of names, as "a,b". */
const char *names_format(const json_t *names, char text[FORMAT_MAX]);

#endif
