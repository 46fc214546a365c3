/* SPDX-License-Identifier: BSD-2-Clause */
/* The kinds of change to a book, for ledger_submit. */
#ifndef XBD_BOOK_CHANGES_H
#define XBD_BOOK_CHANGES_H

#include "base/name.h"
#include "book/ledger.h"
#include "proto/stream.h"

/*
 * Takes a snapshot. Succeeds at once if one has this id and name. -XBD_EEXISTS: another one has
 * either; -EMLINK: there are too many; errors of co_add_book and co_take_cuts.
 */
struct ledger_create {
	struct ledger_change change;
	char name[XBD_NAME_MAX + 1];
	struct xbd_uuid snapshot; /* zero = the id of the change */
	uint64_t time_ns;
	uint32_t flags; /* XBD_SNAPSHOT_* */
	uint32_t block; /* out */
};
extern const struct ledger_kind ledger_create_kind;
/* Its `step`, for changes that take a snapshot among other things. Keeps no state. */
int ledger_create_step(struct ledger *l, struct ledger_change *c, struct ledger_create *create);

/* Deletes a snapshot, or hides it while it is needed. -XBD_ENOTFOUND. */
struct ledger_delete {
	struct ledger_change change;
	char name[XBD_NAME_MAX + 1];
	struct xbd_uuid snapshot; /* if not zero, it decides instead of the name */
	bool is_hidden;		  /* out */
};
extern const struct ledger_kind ledger_delete_kind;

/* Replaces the wrapped keys by their direct successor. -XBD_ESTALE: these are not. */
struct ledger_keys {
	struct ledger_change change;
	struct xbd_book_keys keys;
};
extern const struct ledger_kind ledger_keys_kind;

/* The note of an unfinished receive, or NULL. */
static inline const struct xbd_book_receive *ledger_get_receive(const struct ledger *l)
{
	return ledger_get(l, XBD_BOOK_RECEIVE);
}

#define LEDGER_WHY_RECEIVING "a receive is unfinished: resume it, or run \"xbd receive --abort\""

#endif
