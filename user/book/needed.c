/* SPDX-License-Identifier: BSD-2-Clause */
/* A deleted snapshot stays, hidden, for as long as something is read from it. */
#include "base/uuid.h"
#include "book/ledger.h"

static bool is_base_on(const struct ledger *l, const struct xbd_book_base *base, uint32_t no)
{
	return base && base->block == no && uuid_equal(&base->volume, ledger_volume(l));
}

bool ledger_is_needed(const struct ledger *l, uint32_t no)
{
	for (uint32_t at = XBD_BOOK_BASES; at < XBD_BOOK_PINS; at++)
		if (is_base_on(l, ledger_get(l, at), no) ||
		    is_base_on(l, ledger_get_doubtful(l, at), no))
			return true;
	return false;
}

int ledger_sweep(struct ledger *l)
{
	for (uint32_t i = 0, no; (no = ledger_snapshot_at(l, i)); i++) {
		const struct xbd_book_snapshot *s = ledger_get(l, no);

		if (s->flags & XBD_SNAPSHOT_HIDDEN && !ledger_is_needed(l, no))
			return ledger_write(l, no, NULL, 0);
	}
	return 0;
}
