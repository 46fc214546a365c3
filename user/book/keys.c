/* SPDX-License-Identifier: BSD-2-Clause */
/* Replaces the wrapped keys of an encrypted volume. */
#include <string.h>

#include "base/error.h"
#include "book/changes.h"

static int step(struct ledger *l, struct ledger_change *c)
{
	const struct xbd_book_keys *keys = &container_of(c, struct ledger_keys, change)->keys;
	const struct xbd_book_keys *held = ledger_get(l, XBD_BOOK_KEYS);

	if (held && !memcmp(held, keys, sizeof(*keys)))
		return 0;
	if (keys->magic != XBD_BOOK_KEYS_MAGIC)
		return -EINVAL;
	if (keys->changes != (held ? held->changes : 0) + 1)
		return SET_WHY(c->why, -XBD_ESTALE,
			       "its keys were modified concurrently by another process");
	return ledger_write(l, XBD_BOOK_KEYS, keys, sizeof(*keys));
}

const struct ledger_kind ledger_keys_kind = {sizeof(struct ledger_keys), step};
