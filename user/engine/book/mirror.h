/* SPDX-License-Identifier: BSD-2-Clause */
/* The changes to the record of a mirror. */
#ifndef XBD_BOOK_MIRROR_H
#define XBD_BOOK_MIRROR_H

#include "engine/book/changes.h"

/* The numbers are sent to owners. */
enum mirror_access { MIRROR_READ, MIRROR_UPDATE, MIRROR_CREATE, MIRROR_ERASE };

/*
 * The first volume accepts only the successor of its record, else -XBD_ESTALE; the others accept
 * any later one, and ignore earlier ones. -EBUSY: the new role allows no clients, and it has some.
 */
struct ledger_mirror {
	struct ledger_change change;
	enum mirror_access access;
	struct xbd_book_mirror record; /* the result of MIRROR_READ; zero = none */
};
extern const struct ledger_kind ledger_mirror_kind;

#endif
