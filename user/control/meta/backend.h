/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What a place for metadata must be able to do: keep small texts under keys ("cluster",
 * "node/NAME", "volume/NAME"), each with a version, changed by transactions that compare the
 * versions. A backend checks that what it returns is what was put.
 */
#ifndef XBD_META_BACKEND_H
#define XBD_META_BACKEND_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/name.h"
#include "control/meta/meta.h"

#define META_KEY_MAX	(sizeof("volume/") + XBD_NAME_MAX)
#define META_RECORD_MAX (64u << 20) /* bytes of one record */
/* While a place has this key, changes fail with -EROFS, unless it was opened as `this_place`. */
#define META_KEY_MOVED "moved"
/* Keys that begin so are no records: see relay.h. */
#define META_KEY_RELAY	 "relay/"
#define META_KIND_INTENT "intent" /* see intent.h */
#define META_KIND_LOCK	 "lock"
#define META_WHY_MOVED                                                                             \
	"the metadata is being moved to another backend: retry the command; if this persists, "    \
	"finish the move by running the same \"xbd meta copy\" again"

#define META_STEPS_MAX 16u

enum meta_action {
	META_EXPECT, /* only compares the version */
	META_PUT,
	META_DELETE,
	/*
	 * A new key that exists only while the other steps are applied one by one. It is the intent
	 * by which any release finishes them. A backend that applies all at once never stores it.
	 */
	META_ANNOUNCE,
};

struct meta_step {
	char key[META_KEY_MAX];
	enum meta_action action;
	char *text;
	uint64_t version;  /* in: the expected one, 0 = must not exist; out: that of a put */
	bool is_fresh;	   /* the version was read just for this step: a conflict allows a retry */
	bool has_conflict; /* out */
};

/*
 * Each key occurs once. Readers of a directory, and older releases after a crash, can see the first
 * steps without the rest, so the steps are in an order in which that is safe.
 */
struct meta_txn {
	struct meta_step at[META_STEPS_MAX];
	unsigned n;
	const char *lock; /* that the caller must still hold; may be NULL */
};

/* The text is borrowed. */
typedef int meta_found_fn(void *arg, const char *key, const char *text, uint64_t version);

#define META_CURSOR_MAX 1024u /* somebody else may have put a key that is no record */

/* How far a list has been read. */
struct meta_cursor {
	const char *const *keys;     /* those that are left, up to NULL; a kind ends with a slash */
	char after[META_CURSOR_MAX]; /* the last key that was read of the first kind; "" = none */
	uint64_t revision;	     /* 0 = the newest: a backend sets it if a page follows */
	size_t page_keys;	     /* for the backend */
};

static inline bool meta_is_kind(const char *key)
{
	return key[strlen(key) - 1] == '/';
}

struct meta_backend_ops {
	/* place: what follows the scheme. On failure why gets one line. */
	int (*open)(void **ctx, const char *place, const struct meta_options *o, char *why,
		    size_t why_size);
	void (*close)(void *ctx);
	/* *text is NUL-terminated, freed by the caller. -XBD_ENOTFOUND, -XBD_ECORRUPT, ... */
	int (*get)(void *ctx, const char *key, char **text, uint64_t *version, char *why,
		   size_t why_size);
	/*
	 * Applies all steps or none. Durable on return. -XBD_ESTALE, without a message: see
	 * has_conflict. -ENOLCK; META_EUNSURE for any failure that does not rule out the change.
	 */
	int (*transact)(void *ctx, struct meta_txn *t, char *why, size_t why_size);
	/* Appends the names below prefix ("node") to an array, sorted. */
	int (*list)(void *ctx, const char *prefix, json_t *names, char *why, size_t why_size);
	/*
	 * Reads some records as they were at c->revision, those of a kind in the order of their
	 * names, and advances the cursor. -ESTALE: that revision cannot be read any more.
	 */
	int (*read_page)(void *ctx, struct meta_cursor *c, meta_found_fn *found, void *arg,
			 char *why, size_t why_size);
	/* The keys from `first` to `last` at one revision, with NULL for their texts. May be NULL.
	 */
	int (*scan_versions)(void *ctx, const char *first, const char *last, meta_found_fn *found,
			     void *arg, char *why, size_t why_size);
	/* As in lock.h; a NULL text releases the lock. All three are NULL if it is read-only. */
	int (*lock)(void *ctx, const char *name, const char *text, char *why, size_t why_size);
	int (*list_locks)(void *ctx, json_t *texts, char *why, size_t why_size);
	int (*renew_locks)(void *ctx, char *why, size_t why_size);
	/* As meta_check_server. May be NULL. */
	void (*check)(void *ctx, struct meta_server *out);
	/* As meta_list_members. May be NULL. */
	int (*list_members)(void *ctx, unsigned timeout_ms, struct etcd_members *out, char *why,
			    size_t why_size);
	/* As meta_await_news. NULL = changes are only found by reading. */
	int (*watch)(void *ctx, unsigned wait_ms, int wake_fd, char *why, size_t why_size);
	/* As meta_focus, before each `watch`. May be NULL. */
	void (*focus)(void *ctx, json_t *volumes);
	/* As meta_list_locks_between. May be NULL. */
	int (*list_locks_between)(void *ctx, const char *first, const char *end, json_t *texts,
				  char *why, size_t why_size);
};

extern const struct meta_backend_ops meta_backend_file, meta_backend_etcd;

#endif
