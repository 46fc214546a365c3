/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Named locks that end with their holder: file locks in a directory, keys with a lease in etcd.
 * They keep commands out of each other's way. A holder that stalls can lose its locks unawares, so
 * transactions check them, and stores and owners have checks of their own.
 */
#ifndef XBD_META_LOCK_H
#define XBD_META_LOCK_H

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "control/meta/meta.h"

#define META_LOCK_TTL_S	   10 /* in etcd: so long the locks of a killed process stay */
#define META_LOCK_TEXT_MAX 16384

/*
 * A lock with this prefix, a hexadecimal number below 2^62 and a unique suffix can be taken in a
 * read-only directory too. It is then listed without its suffix and text.
 */
#define META_LOCK_READ "read-"

/* That number; 0 for other locks. */
static inline uint64_t meta_lock_number(const char *name)
{
	size_t len = strlen(META_LOCK_READ);

	return strncmp(name, META_LOCK_READ, len) ? 0 : strtoull(name + len, NULL, 16);
}

/* Does not wait. -EBUSY: another holds it. The caller must not hold it. The text is for
 * meta_list_locks. */
[[nodiscard]] int meta_lock(struct meta *m, const char *name, const char *text);
/* Makes a lock that was just taken a condition of the holder's commits. */
int meta_guard_with(struct meta *m, const char *name);
/*
 * The one of these locks that has been held longest, or NULL. Locks are lost together, so it stands
 * for all later ones.
 */
const char *meta_oldest_guard(const struct meta *m);
/* No effect unless the caller holds it. Keeps meta_why(). */
void meta_unlock(struct meta *m, const char *name);
/* *texts: a new object with the text of each lock that is held, by name. */
int meta_list_locks(struct meta *m, json_t **texts);
/* The same, but it may omit the names before `first` and from `end` on. */
int meta_list_locks_between(struct meta *m, const char *first, const char *end, json_t **texts);
/* A holder calls this every few seconds; mostly it does nothing. -ENOLCK: locks were lost since
 * the metadata was opened. */
int meta_renew_locks(struct meta *m);

#endif
