/* SPDX-License-Identifier: BSD-2-Clause */
/* The options of "xbd backup". Part of options.h. */
#ifndef XBD_CMD_OPTIONS_BACKUP_H
#define XBD_CMD_OPTIONS_BACKUP_H

#include "cmd/options_common.h"

static const struct cmd_opt opts_backup_add[] = {
	OPTION("to", "DIRECTORY", OPT_PATH,
	       "where the backups go, such as the mount point of a NAS"),
	FLAG("all", "each volume without a schedule of its own, also future ones"),
	FLAG("each", "form no group: a volume without a schedule gets its own"),
	OPTION("every", "INTERVAL", OPT_TEXT,
	       "time between backups, such as 1h or 1d; default: 1d"),
	OPTION("at", "HH:MM", OPT_TEXT, "local time at which the intervals begin; default: 00:00"),
	OPTION("full-every", "N", OPT_NUMBER,
	       "backups in a chain: a full one, then incremental ones; default: 7", .min = 1,
	       .max = 1000),
	OPTION("retain", "N|TIME", OPT_TEXT,
	       "number of chains to keep, or the time that they cover, such as 30d; default: 2"),
	OPTION("limit", "SIZE", OPT_SIZE,
	       "bytes per second to write at most; default: 0, no limit"),
	{NULL},
};

static const struct cmd_opt opts_backup_remove[] = {
	FLAG("all", "undo \"xbd backup add --all\", with the schedules that it has made"),
	{NULL},
};

static const struct cmd_opt opts_backup_run[] = {
	FLAG("due", "run this host's schedules that are due; xbd-backup.timer does this"),
	FLAG("full", "begin a new chain"),
	{NULL},
};

static const struct cmd_opt opts_backup_restore[] = {
	FLAG("replace", "put a volume that exists back; a snapshot keeps its present content"),
	OPT_UNCLOSED,
	OPTION("prefix", "TEXT", OPT_NAME, "put this before the name of each new volume"),
	OPTION("only", "VOLUME", OPT_NAME, "restore only this volume of a group"),
	OPTION("replicas", "N", OPT_NUMBER, "number of replicas, 1 to 5; default: as before",
	       .min = 1, .max = 5),
	OPTION("class", "NAME", OPT_NAME, "as for xbd volume create; default: as before"),
	OPTION("nodes", "NODE,...", OPT_TEXT, "place replicas only on these nodes"),
	OPTS_QUORUM,
	OPT_THIN,
	OPTION("to-file", "FILE", OPT_PATH,
	       "write a raw image in place of a volume; needs no cluster"),
	OPT_VOLUME_KEY,
	OPT_VOLUME_KEY_COMMAND,
	{NULL},
};

#endif
