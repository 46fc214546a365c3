/* SPDX-License-Identifier: BSD-2-Clause */
/* Deletes a snapshot. Its cuts are dropped once its block is zero. */
#include "base/error.h"
#include "base/uuid.h"
#include "engine/book/changes.h"
#include "engine/core/rules.h"

static int step(struct ledger *l, struct ledger_change *c)
{
	struct ledger_delete *d = container_of(c, struct ledger_delete, change);
	struct xbd_book_snapshot s;
	uint32_t no;

	if (c->state++)
		return ledger_sweep(l);
	no = uuid_zero(&d->snapshot) ? ledger_find_name(l, d->name)
				     : ledger_find_id(l, &d->snapshot);
	if (no)
		s = *(const struct xbd_book_snapshot *)ledger_get(l, no);
	if (!no || s.flags & XBD_SNAPSHOT_HIDDEN)
		return SET_WHY(c->why, -XBD_ENOTFOUND, "there is no such snapshot");
	if (ledger_get_mirror(l) && xbd_mirror_holds(ledger_get_mirror(l), &s.id) &&
	    XBD_RULE(O7_HOLD))
		return SET_WHY(c->why, -EBUSY,
			       "its mirror needs this snapshot until a newer one is copied");
	if (ledger_get_receive(l) && uuid_equal(&ledger_get_receive(l)->from, &s.id))
		return SET_WHY(c->why, -EUCLEAN, LEDGER_WHY_RECEIVING);
	if (s.holds[0] && XBD_RULE(O8_HOLD))
		return SET_WHY(c->why, -EBUSY, "the snapshot has holds (%s): release them first",
			       s.holds);
	d->is_hidden = ledger_is_needed(l, no);
	s.flags |= XBD_SNAPSHOT_HIDDEN;
	return ledger_write(l, no, &s, d->is_hidden ? sizeof(s) : 0);
}

const struct ledger_kind ledger_delete_kind = {sizeof(struct ledger_delete), step};
