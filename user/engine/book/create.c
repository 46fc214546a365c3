/* SPDX-License-Identifier: BSD-2-Clause */
/* Takes a snapshot: first the cuts, then one write of the book. */
#include <string.h>

#include "base/error.h"
#include "base/minmax.h"
#include "base/uuid.h"
#include "engine/book/bases.h"
#include "engine/book/changes.h"

static int write_snapshot(struct ledger *l, const struct ledger_create *create,
			  const struct co_take *take)
{
	const struct xbd_book_head *head = ledger_get(l, XBD_BOOK_HEAD);
	struct xbd_book_snapshot s = {
		.magic = XBD_BOOK_SNAPSHOT_MAGIC,
		.flags = create->flags,
		.id = create->snapshot,
		.group = create->group,
		.time_ns = create->time_ns,
		.size = min_u64(take->size, create->size ?: UINT64_MAX),
		.nshards = take->nshards,
		.base = head ? head->base : 0,
	};

	_Static_assert(sizeof(s.name) == sizeof(create->name), "names fit");
	memcpy(s.name, create->name, strlen(create->name));
	memcpy(s.cut, take->cut, take->nshards * sizeof(*s.cut));
	return ledger_write(l, create->block, &s, sizeof(s));
}

/* Only the next round of a mirror releases the last one. A copy has the data already. */
static bool frees_space(const struct xbd_book_mirror *m, const struct ledger_create *create)
{
	if (!m)
		return false;
	if (m->role == XBD_ROLE_PRIMARY || m->role == XBD_ROLE_DEMOTING)
		return !uuid_zero(&m->common.id) &&
		       !memcmp(&create->snapshot, &m->id, XBD_MIRROR_ID_SHARED);
	return m->role != XBD_ROLE_DIVERGED;
}

int ledger_create_step(struct ledger *l, struct ledger_change *c, struct ledger_create *create)
{
	uint32_t named = ledger_find_name(l, create->name);
	const struct xbd_book_receive *receive = ledger_get_receive(l);
	const struct xbd_book_mirror *mirror = ledger_get_mirror(l);
	const struct xbd_book_snapshot *same;
	const struct co_take *take;

	if (uuid_zero(&create->snapshot))
		create->snapshot = c->id;
	create->block = ledger_find_id(l, &create->snapshot);
	same = create->block ? ledger_get(l, create->block) : NULL;
	if (same && (named == create->block || same->flags & create->flags & XBD_SNAPSHOT_HIDDEN))
		return 0;
	if (mirror && xbd_mirror_is_copy(mirror) &&
	    !(receive && uuid_equal(&receive->snapshot, &create->snapshot)) &&
	    !xbd_mirror_names(&mirror->next, &create->snapshot))
		return SET_WHY(c->why, -EMEDIUMTYPE, LEDGER_WHY_NOT_PRIMARY);
	if (receive && !uuid_equal(&receive->snapshot, &create->snapshot))
		return SET_WHY(c->why, -EUCLEAN, LEDGER_WHY_RECEIVING);
	if (named && !(create->flags & XBD_SNAPSHOT_HIDDEN))
		return SET_WHY(c->why, -XBD_EEXISTS, "a snapshot of this name exists");
	if (same)
		return SET_WHY(
			c->why, -XBD_EEXISTS, "the volume has this snapshot as %s%s", same->name,
			same->flags & XBD_SNAPSHOT_HIDDEN ? ", deleted but still needed" : "");
	if (ledger_is_too_deep(l))
		return SET_WHY(c->why, -ELOOP, LEDGER_WHY_TOO_DEEP ": repeat the command later");
	create->block = ledger_find_free(l, XBD_BOOK_SNAPSHOTS, XBD_SNAPSHOTS_MAX);
	if (!create->block)
		return SET_WHY(c->why, -EMLINK, "a volume can have %u snapshots: delete some",
			       XBD_SNAPSHOTS_MAX);
	return ledger_take(l, !uuid_zero(&create->group), frees_space(mirror, create), &take)
		       ?: write_snapshot(l, create, take);
}

static int step(struct ledger *l, struct ledger_change *c)
{
	return ledger_create_step(l, c, container_of(c, struct ledger_create, change));
}

const struct ledger_kind ledger_create_kind = {sizeof(struct ledger_create), step};
