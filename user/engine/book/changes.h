/* SPDX-License-Identifier: BSD-2-Clause */
/* The kinds of change to a book, for ledger_submit. */
#ifndef XBD_BOOK_CHANGES_H
#define XBD_BOOK_CHANGES_H

#include "base/name.h"
#include "engine/book/ledger.h"
#include "proto/mirror.h"
#include "proto/stream.h"

/*
 * Takes a snapshot. Succeeds at once if one has this id and name. -XBD_EEXISTS: another one has
 * either; -EMLINK: there are too many; -ELOOP: ledger_is_too_deep; errors of co_add_book and
 * co_take_cuts.
 */
struct ledger_create {
	struct ledger_change change;
	char name[XBD_NAME_MAX + 1];
	struct xbd_uuid snapshot; /* zero = the id of the change */
	struct xbd_uuid group;	  /* if not zero, it waits for ledger_steer_group */
	uint64_t time_ns;
	uint64_t size;	/* 0 = the volume's; if it is less, the volume has only zeroes beyond it */
	uint32_t flags; /* XBD_SNAPSHOT_* */
	uint32_t block; /* out */
};
extern const struct ledger_kind ledger_create_kind;
/* Its `step`, for changes that take a snapshot among other things. Keeps no state. */
int ledger_create_step(struct ledger *l, struct ledger_change *c, struct ledger_create *create);

/* See "Several volumes" in proto/snapshots.md. The numbers are sent to owners. */
enum group_phase { GROUP_ANNOUNCE, GROUP_JUMP, GROUP_COMMIT, GROUP_CANCEL };
/* True: the change has completed this phase, and waits for the next. co_tick is due afterwards. */
bool ledger_steer_group(struct ledger *l, uint64_t now_ns, const struct ledger_change *c,
			enum group_phase phase);

/* Deletes a snapshot, or hides it while it is needed. -XBD_ENOTFOUND. -EBUSY: it has holds. */
struct ledger_delete {
	struct ledger_change change;
	char name[XBD_NAME_MAX + 1];
	struct xbd_uuid snapshot; /* if not zero, it decides instead of the name */
	bool is_hidden;		  /* out */
};
extern const struct ledger_kind ledger_delete_kind;

/* Adds or removes a named hold. -XBD_ENOTFOUND: no such snapshot or hold. -E2BIG: no room. */
struct ledger_tag {
	struct ledger_change change;
	char name[XBD_NAME_MAX + 1], tag[XBD_NAME_MAX + 1];
};
extern const struct ledger_kind ledger_hold_kind, ledger_release_kind;

/* Replaces the wrapped keys by their direct successor. -XBD_ESTALE: these are not. */
struct ledger_keys {
	struct ledger_change change;
	struct xbd_book_keys keys;
};
extern const struct ledger_kind ledger_keys_kind;
/* Removes the keys that only earlier streams had. */
extern const struct ledger_kind ledger_prune_keys_kind;
/* An empty one if the book has none. */
struct xbd_book_keyring ledger_keyring(const struct ledger *l);

/* The note of an unfinished receive, or NULL. */
static inline const struct xbd_book_receive *ledger_get_receive(const struct ledger *l)
{
	return ledger_get(l, XBD_BOOK_RECEIVE);
}

#define LEDGER_WHY_RECEIVING                                                                       \
	"a receive is unfinished: resume it, or run \"xbd receive abort VOLUME\""

/* NULL = the volume has none. */
static inline const struct xbd_book_mirror *ledger_get_mirror(const struct ledger *l)
{
	return ledger_get(l, XBD_BOOK_MIRROR);
}

#define LEDGER_WHY_NOT_PRIMARY "it is not the primary of its mirror: see \"xbd mirror list\""

/* Erases the lost records of snapshots and pins, so that their space is freed. */
struct ledger_discard {
	struct ledger_change change;
	bool has_clones; /* then pins stay */
};
extern const struct ledger_kind ledger_discard_kind;

#endif
