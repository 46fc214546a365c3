/* SPDX-License-Identifier: BSD-2-Clause */
/* The schedules of backups: one key, which older releases never read. See proto/backup.md. */
#ifndef XBD_META_BACKUPS_H
#define XBD_META_BACKUPS_H

#include "control/meta/meta.h"
#include "proto/book.h"

#define META_KEY_BACKUPS "backups"
#define META_BACKUPS_MAX 4096u
#define META_FOLDER_MAX	 256u

struct meta_backup {
	struct xbd_uuid id;
	char folder[META_FOLDER_MAX]; /* absolute */
	struct xbd_uuid owner;	      /* the volume after which the folder is named */
	char host[XBD_NAME_MAX + 1];  /* whose timer runs it */
	uint32_t every_s, at_s;	      /* due at at_s + N * every_s, in that host's local time */
	uint32_t full_every, retain;  /* backups in a chain; chains */
	uint32_t retain_s;	      /* the time from which `retain` follows; 0 = none */
	uint64_t limit;		      /* bytes per second; 0 = none */
	uint64_t since;		      /* seconds since 1970 */
	bool is_for_all;	      /* it was made from meta_backups.for_all, and follows that */
	unsigned n;
	struct xbd_uuid at[XBD_GROUP_MAX]; /* its volumes */
};

struct meta_backups {
	uint64_t version; /* 0 = not stored yet */
	struct meta_backup *at;
	size_t n;
	struct json_t *names; /* {NAME: UUID}: the last volume with a schedule that had each name */
	/* The pattern for volumes without a schedule, if it has a folder. That is only a mark. */
	struct meta_backup for_all;
	struct json_t *excepted; /* {UUID: true}: the volumes that get none from it */
};

/* Fills a zeroed list. meta_backups_free follows, also after an error. */
int meta_backups_get(struct meta *m, struct meta_backups *out);
void meta_backups_free(struct meta_backups *all);
/*
 * Omits the schedules without volumes, and keeps the unknown fields of the stored record. *text:
 * for free(), also after an error.
 */
int meta_backups_encode(struct meta *m, const struct meta_backups *all, char **text);
/* The schedule of a volume; NULL = it has none. */
struct meta_backup *meta_backups_find(const struct meta_backups *all,
				      const struct xbd_uuid *volume);

#endif
