/* SPDX-License-Identifier: BSD-2-Clause */
/* The snapshots of backups are deleted before a client's write fails for lack of space. */
#include "engine/book/changes.h"
#include "engine/health/backups.h"
#include "volume/private.h"

/* The first such snapshot from place *i on, which then follows it. NULL = there is none. */
static const struct xbd_book_snapshot *find_expendable(const struct volume *vol, uint32_t *i)
{
	const struct ledger *l = vol->ledger;

	if (ledger_state(l) || vol->cfg->receives)
		return NULL;
	for (uint32_t no; (no = ledger_snapshot_at(l, (*i)++));) {
		const struct xbd_book_snapshot *s = ledger_get(l, no);

		if (!(s->flags & XBD_SNAPSHOT_HIDDEN) && backup_owns_snapshot(s->name) &&
		    !s->holds[0] && !ledger_is_needed(l, no))
			return s;
	}
	return NULL;
}

void volume_offer_space(struct volume *vol)
{
	co_offer_space(vol->co, find_expendable(vol, &(uint32_t){0}));
}

void volume_give_way(struct volume *vol)
{
	const struct xbd_book_snapshot *s;

	if (!co_claim_offered_space(vol->co))
		return;
	for (uint32_t i = 0; (s = find_expendable(vol, &i));) {
		struct ledger_delete d = {.change.kind = &ledger_delete_kind, .snapshot = s->id};

		volume_log_warn(
			vol,
			"a write lacks space, so snapshot %s is deleted, and the next backup "
			"is a full one; see \"xbd df\"",
			s->name);
		if (!xbd_uuid_random(&d.change.id))
			(void)ledger_submit(vol->ledger, volume_now(vol), &d.change);
	}
}
