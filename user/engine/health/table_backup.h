/* SPDX-License-Identifier: BSD-2-Clause */
/* The rows of table.h that are about scheduled backups. A group is named by its first volume. */
#ifndef XBD_HEALTH_TABLE_BACKUP_H
#define XBD_HEALTH_TABLE_BACKUP_H

#define BACKUP_FINDINGS(X)                                                                         \
	X(BACKUP_FAILED, DEGRADED, "volume", "its last backup has failed: {reason}",               \
	  "correct that, and run \"xbd backup run {other}\" on host {address}")                    \
	X(RESTORE_UNFINISHED, DEGRADED, "volume", "it is left of a restore that has stopped",      \
	  "repeat \"xbd backup restore\", or run \"xbd volume delete {other} --with-snapshots\"")  \
	X(BACKUP_OVERDUE, DEGRADED, "volume", "its backup is overdue: {reason}",                   \
	  "see \"systemctl status xbd-backup.timer xbd-backup\" on host {address}, or run \"xbd "  \
	  "backup add {other}\" on another host")

#endif
