/* SPDX-License-Identifier: BSD-2-Clause */
/* Pins: the clones that need this volume's snapshots. A clone has at most one. */
#include <string.h>

#include "base/error.h"
#include "base/uuid.h"
#include "engine/book/bases.h"

/* The block that has the pin of this clone, at place *i; 0 = none. A zero UUID finds a free one. */
static uint32_t find_pin(const struct ledger *l, const struct xbd_uuid *clone, uint32_t *i)
{
	for (uint32_t at = XBD_BOOK_PINS; at < XBD_BOOK_BLOCKS; at++) {
		const struct xbd_book_pins *pins = ledger_get(l, at);

		for (*i = 0; pins && *i < XBD_BLOCK_PINS; ++*i)
			if (uuid_equal(&pins->pin[*i].clone, clone))
				return at;
	}
	*i = 0;
	return 0;
}

static int write_pin(struct ledger *l, uint32_t at, uint32_t i, const struct xbd_book_pin *pin)
{
	struct xbd_book_pins pins = {.magic = XBD_BOOK_PINS_MAGIC};
	bool is_used = false;

	if (ledger_get(l, at))
		memcpy(&pins, ledger_get(l, at), sizeof(pins));
	pins.pin[i] = *pin;
	for (uint32_t k = 0; k < XBD_BLOCK_PINS; k++)
		is_used |= pins.pin[k].block != 0;
	return ledger_write(l, at, &pins, is_used ? sizeof(pins) : 0);
}

static int add_pin(struct ledger *l, struct ledger_pin *p, const struct xbd_uuid *clone)
{
	const struct xbd_book_head *head = ledger_get(l, XBD_BOOK_HEAD);
	uint32_t no = ledger_find_id(l, &p->snapshot), at, i;
	const struct xbd_book_snapshot *s = no ? ledger_get(l, no) : NULL;

	if (uuid_zero(clone))
		return -EINVAL;
	if (find_pin(l, clone, &i))
		return 0;
	if (!s || s->flags & XBD_SNAPSHOT_HIDDEN || (head && head->flags & XBD_HEAD_DELETED))
		return SET_WHY(p->change.why, -XBD_ENOTFOUND, "the snapshot was deleted");
	at = find_pin(l, &(struct xbd_uuid){{0}}, &i)
		     ?: ledger_find_free(l, XBD_BOOK_PINS, XBD_BOOK_BLOCKS - XBD_BOOK_PINS);
	if (!at)
		return SET_WHY(p->change.why, -EMLINK,
			       "it has too many clones: flatten or delete some");
	return write_pin(l, at, i, &(struct xbd_book_pin){*clone, no});
}

static int step_pin(struct ledger *l, struct ledger_change *c)
{
	struct ledger_pin *p = container_of(c, struct ledger_pin, change);
	int err = add_pin(l, p, &p->clone);

	for (uint32_t i = 0; !err && i < p->nmore; i++)
		err = add_pin(l, p, &p->more[i]);
	return err;
}

const struct ledger_kind ledger_pin_kind = {sizeof(struct ledger_pin), step_pin};

static int step_unpin(struct ledger *l, struct ledger_change *c)
{
	const struct ledger_pin *p = container_of(c, struct ledger_pin, change);
	uint32_t i, at = uuid_zero(&p->clone) ? 0 : find_pin(l, &p->clone, &i);

	return at ? write_pin(l, at, i, &(struct xbd_book_pin){0}) : ledger_sweep(l);
}

const struct ledger_kind ledger_unpin_kind = {sizeof(struct ledger_pin), step_unpin};
