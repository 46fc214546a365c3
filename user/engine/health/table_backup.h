/* SPDX-License-Identifier: BSD-2-Clause */
/* The rows of table.h that are about scheduled backups. A group is named by its first volume. */
#ifndef XBD_HEALTH_TABLE_BACKUP_H
#define XBD_HEALTH_TABLE_BACKUP_H

#define BACKUP_FINDINGS(X)                                                                         \
	X(BACKUP_FAILED, DEGRADED, "volume", "its last backup has failed: {reason}",               \
	  "correct that, and run \"xbd backup run {other}\" on host {address}")                    \
	X(BACKUP_BROKEN, DEGRADED, "volume", "its newest backup is damaged or missing",            \
	  "on host {address}, see \"xbd backup list {other}\", check the storage, and run \"xbd "  \
	  "backup run {other}\"")                                                                  \
	X(BACKUP_HISTORY_DAMAGED, NOTE, "volume", "{n} of its earlier backups cannot be restored", \
	  "on host {address}, see \"xbd backup list {other}\", and check the storage")             \
	X(BACKUP_UNREACHABLE, DEGRADED, "volume", "its backups are out of reach: {reason}",        \
	  "check the file system of {path} on host {address}")                                     \
	X(BACKUP_NEEDS_OLD_KEY, DEGRADED, "volume",                                                \
	  "its keys have changed, and its backups open only with the former ones",                 \
	  "keep those until \"xbd backup run {other}\" has succeeded on host {address}")           \
	X(BACKUP_SCHEDULE_LOST, DEGRADED, "volume",                                                \
	  "it has no backup schedule, but another volume of this name had one",                    \
	  "run \"xbd backup add {other} --to DIRECTORY\", or if it needs none, \"xbd backup "      \
	  "remove {other}\"")                                                                      \
	X(NO_BACKUP_SCHEDULE, NOTE, "volume", "it is not backed up, unlike other volumes",         \
	  "\"xbd backup add\" schedules one volume, or with --all also future ones")               \
	X(BACKUP_NOT_SCHEDULED, DEGRADED, "volume",                                                \
	  "it should be backed up to {path}, but host {address} has given it no schedule",         \
	  "\"xbd backup add --all\" on a host with that directory does so, or shows why not; "     \
	  "if it needs none, run \"xbd backup remove {other}\"")                                   \
	X(BACKUP_HOST_UNKNOWN, DEGRADED, "volume",                                                 \
	  "it gets no backups, because {address}, which wrote them, is no host of the cluster",    \
	  "run \"xbd backup add {other}\" on a host that has {path}")                              \
	X(BACKUP_TIMER_STOPPED, DEGRADED, "host",                                                  \
	  "it has backup schedules, but their timer does not run",                                 \
	  "run \"systemctl enable --now xbd-backup.timer\" there")                                 \
	X(RESTORE_UNFINISHED, DEGRADED, "volume", "it is left of a restore that has stopped",      \
	  "repeat \"xbd backup restore\", or run \"xbd volume delete {other} --with-snapshots\"")  \
	X(RESTORE_STOPPED, NOTE, "volume",                                                         \
	  "a restore into it has stopped, so it has its former content",                           \
	  "repeat \"xbd backup restore --replace\", unless that content should stay")              \
	X(BACKUP_OVERDUE, DEGRADED, "volume", "its backup is overdue: {reason}",                   \
	  "see \"systemctl status xbd-backup.timer xbd-backup\" on host {address}, or run \"xbd "  \
	  "backup add {other}\" on another host")

#endif
