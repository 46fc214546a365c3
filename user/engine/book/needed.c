/* SPDX-License-Identifier: BSD-2-Clause */
/* A deleted snapshot stays, hidden, for as long as something is read from it. */
#include "base/bitmap.h"
#include "base/uuid.h"
#include "engine/book/ledger.h"
#include "engine/core/rules.h"

static bool is_base_on(const struct ledger *l, const struct xbd_book_base *base, uint32_t no)
{
	return base && base->block == no && uuid_equal(&base->volume, ledger_volume(l));
}

static bool names_snapshot(const struct xbd_book_pins *pins, uint32_t no)
{
	for (uint32_t i = 0; pins && i < XBD_BLOCK_PINS; i++)
		if (pins->pin[i].block == no)
			return true;
	return false;
}

static bool is_pinned(const struct ledger *l, uint32_t no)
{
	for (uint32_t at = XBD_BOOK_PINS; at < XBD_BOOK_BLOCKS && XBD_RULE(K12_PIN); at++)
		if (names_snapshot(ledger_get(l, at), no) ||
		    names_snapshot(ledger_get_doubtful(l, at), no))
			return true;
	return false;
}

/* The lost base of a newer snapshot may name it, and may become readable again. */
static bool precedes_lost_base(const struct ledger *l, uint32_t no)
{
	bool is_newer = false;

	for (uint32_t i = 0, at; (at = ledger_snapshot_at(l, i)); i++) {
		const struct xbd_book_snapshot *s = ledger_get(l, at);

		if (is_newer && s->base && ledger_find_lost(l, s->base, s->base + 1))
			return true;
		is_newer |= at == no;
	}
	return false;
}

bool ledger_is_needed(const struct ledger *l, uint32_t no)
{
	for (uint32_t at = XBD_BOOK_BASES; at < XBD_BOOK_PINS; at++)
		if (is_base_on(l, ledger_get(l, at), no) ||
		    is_base_on(l, ledger_get_doubtful(l, at), no))
			return true;
	return is_pinned(l, no) || ledger_find_lost(l, XBD_BOOK_PINS, XBD_BOOK_BLOCKS) ||
	       precedes_lost_base(l, no);
}

/* The head and the snapshots name bases, also by writes that failed. 0 = all are named. */
static uint32_t find_unused_base(const struct ledger *l)
{
	const void *(*const get[])(const struct ledger *l, uint32_t no) = {ledger_get,
									   ledger_get_doubtful};
	uint64_t used[BITMAP_WORDS(XBD_BOOK_PINS)] = {0};

	if (ledger_find_lost(l, XBD_BOOK_SNAPSHOTS, XBD_BOOK_BASES))
		return 0;
	for (unsigned k = 0; k < 2; k++) {
		const struct xbd_book_head *head = get[k](l, XBD_BOOK_HEAD);

		bitmap_set(used, head ? head->base : 0);
		for (uint32_t no = XBD_BOOK_SNAPSHOTS; no < XBD_BOOK_BASES; no++) {
			const struct xbd_book_snapshot *s = get[k](l, no);

			bitmap_set(used, s ? s->base : 0);
		}
	}
	for (uint32_t no = XBD_BOOK_BASES; no < XBD_BOOK_PINS; no++)
		if ((ledger_get(l, no) || ledger_find_lost(l, no, no + 1)) &&
		    !bitmap_test(used, no))
			return no;
	return 0;
}

int ledger_sweep(struct ledger *l)
{
	const struct xbd_book_head *head = ledger_get(l, XBD_BOOK_HEAD);
	bool is_deleted = head && head->flags & XBD_HEAD_DELETED;
	uint32_t no = find_unused_base(l);

	if (no)
		return ledger_write(l, no, NULL, 0);
	for (uint32_t i = 0; (no = ledger_snapshot_at(l, i)); i++) {
		const struct xbd_book_snapshot *s = ledger_get(l, no);
		struct xbd_book_snapshot hidden;

		if (!(s->flags & XBD_SNAPSHOT_HIDDEN) && !is_deleted)
			continue;
		if (!ledger_is_needed(l, no))
			return ledger_write(l, no, NULL, 0);
		if (s->flags & XBD_SNAPSHOT_HIDDEN)
			continue;
		hidden = *s;
		hidden.flags |= XBD_SNAPSHOT_HIDDEN;
		return ledger_write(l, no, &hidden, sizeof(hidden));
	}
	return 0;
}
