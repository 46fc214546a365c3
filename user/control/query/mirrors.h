/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Reads the records of mirrors (proto/mirror.h) from the stores. Such a record may be from a write
 * that the next opening drops, so it only informs and refuses; ops/mirror asks the owner.
 */
#ifndef XBD_CONTROL_QUERY_MIRRORS_H
#define XBD_CONTROL_QUERY_MIRRORS_H

#include "control/query/book.h"

extern const char *const mirror_role_words[XBD_ROLES];

/* *out is zero if the volume has no mirror. -ENOTCONN without a majority. */
int mirror_read(struct cluster *cl, const struct meta_volume *v, struct xbd_book_mirror *out);
/* These two pass if the record cannot be read. -EMEDIUMTYPE; -ERR_MIRRORED. */
int mirror_check_primary(struct cluster *cl, const struct meta_volume *v);
int mirror_check_none(struct cluster *cl, const struct meta_volume *v);
/* -EMEDIUMTYPE, with the remedy for this role. */
int mirror_fail_role(struct cluster *cl, const char *volume, unsigned role);

/* The name of a round's snapshots, or "" without a round. */
#define MIRROR_SNAPSHOT(round) mirror_name_snapshot("mirror", round, (char[XBD_NAME_MAX + 1]){0})
const char *mirror_name_snapshot(const char *prefix, const struct xbd_mirror_round *round,
				 char name[XBD_NAME_MAX + 1]);

/* Has any mirror taken it for a round? */
bool mirror_is_round(const struct xbd_book_snapshot *s);
/* The index of a volume, or -1. */
int mirror_find_member(const struct xbd_book_mirror *m, const char *volume);
bool mirror_has_common(const struct xbd_book_mirror *m, unsigned index);
/* When the common round was taken, by this site's clock if that is known. */
uint64_t mirror_time_ns(const struct xbd_book_mirror *m);

/* A record in the requests to an owner, and in its replies. */
void mirror_record_pack(const struct xbd_book_mirror *m, json_t *into);
bool mirror_record_unpack(const json_t *from, struct xbd_book_mirror *m);

struct mirror_view {
	char name[XBD_NAME_MAX + 1];
	struct xbd_book_mirror record;
	char error[INTENT_WHY_MAX]; /* of the last round */
	bool is_sending;
	struct intent_asked asked;
};

struct mirror_views {
	struct mirror_view *at; /* one for each mirrored volume */
	size_t n;
	size_t unread; /* volumes that may have a mirror, and no store that replies */
};

/* Fills a zeroed list with one quick query; it may be freed after an error, too. */
int mirror_views_load(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		      size_t n, struct mirror_views *out);
int mirror_views_load_all(struct cluster *cl, struct mirror_views *out);
/* NULL = it has no mirror. */
const struct mirror_view *mirror_views_find(const struct mirror_views *list, const char *volume);
void mirror_views_free(struct mirror_views *list);

/* Of the copy, in seconds; -1 = there is none yet. */
int64_t mirror_age_s(const struct xbd_book_mirror *m);
/* The same as "40s", "12m" or "5h"; "" = there is none. */
#define MIRROR_AGE(m) mirror_format_age(m, (char[SIZE_TEXT_MAX]){0})
const char *mirror_format_age(const struct xbd_book_mirror *m, char text[SIZE_TEXT_MAX]);
bool mirror_is_behind(const struct xbd_book_mirror *m);

#endif
