/* SPDX-License-Identifier: BSD-2-Clause */
/* Changes the wrapped keys of an encrypted volume. */
#include <string.h>

#include "base/error.h"
#include "engine/book/changes.h"
#include "engine/book/keyring.h"

struct xbd_book_keyring ledger_keyring(const struct ledger *l)
{
	const struct xbd_book_keyring *ring = ledger_get(l, XBD_BOOK_KEYS);

	return ring ? *ring : (struct xbd_book_keyring){0};
}

static int step_keys(struct ledger *l, struct ledger_change *c)
{
	const struct xbd_book_keys *keys = &container_of(c, struct ledger_keys, change)->keys;
	struct xbd_book_keyring ring = ledger_keyring(l);

	if (keys->magic != XBD_BOOK_KEYS_MAGIC || keys->nslots > XBD_KEY_SLOTS)
		return -EINVAL;
	if (!memcmp(&ring.first, keys, sizeof(*keys)))
		return 0;
	if (keys->changes != ring.first.changes + 1)
		return SET_WHY(c->why, -XBD_ESTALE,
			       "its keys were modified concurrently by another process");
	keyring_rekey(&ring, keys);
	return ledger_write(l, XBD_BOOK_KEYS, &ring, sizeof(ring));
}

const struct ledger_kind ledger_keys_kind = {sizeof(struct ledger_keys), step_keys};

static int step_prune(struct ledger *l, struct ledger_change *c)
{
	struct xbd_book_keyring ring = ledger_keyring(l);

	return keyring_prune(&ring) ? ledger_write(l, XBD_BOOK_KEYS, &ring, sizeof(ring)) : 0;
}

const struct ledger_kind ledger_prune_keys_kind = {sizeof(struct ledger_change), step_prune};
