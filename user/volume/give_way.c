/* SPDX-License-Identifier: BSD-2-Clause */
/* Snapshots for backups and undo are deleted before a client's write fails for lack of space. */
#include "base/guard.h"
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

		if (!(s->flags & XBD_SNAPSHOT_HIDDEN) &&
		    (backup_owns_snapshot(s->name) ||
		     GUARD(UNDO_GIVES_WAY, undo_owns_snapshot(s->name))) &&
		    !s->holds[0] && !ledger_is_needed(l, no))
			return s;
	}
	return NULL;
}

/* The manager deletes the rounds of a mirror before the last one that both sites have. */
static bool has_former_round(const struct ledger *l)
{
	const struct xbd_book_mirror *m = ledger_get_mirror(l);

	for (uint32_t i = 0, no; m && (no = ledger_snapshot_at(l, i)); i++) {
		const struct xbd_book_snapshot *s = ledger_get(l, no);

		if (xbd_mirror_holds(m, &s->id))
			break;
		if (!(s->flags & XBD_SNAPSHOT_HIDDEN) && !s->holds[0] &&
		    !memcmp(&s->id, &m->id, XBD_MIRROR_ID_SHARED))
			return true;
	}
	return false;
}

void volume_offer_space(struct volume *vol)
{
	enum co_offer offer = CO_OFFER_NONE;

	if (find_expendable(vol, &(uint32_t){0}))
		offer = CO_OFFER_NOW;
	else if (ledger_state(vol->ledger) || has_former_round(vol->ledger))
		offer = CO_OFFER_LATER;
	co_offer_space(vol->co, offer);
}

void volume_give_way(struct volume *vol)
{
	const struct xbd_book_snapshot *s;

	if (!co_claim_offered_space(vol->co))
		return;
	for (uint32_t i = 0; (s = find_expendable(vol, &i));) {
		struct ledger_delete d = {.change.kind = &ledger_delete_kind, .snapshot = s->id};

		volume_log_warn(
			vol, "a write lacks space, so snapshot %s is deleted%s; see \"xbd df\"",
			s->name,
			backup_owns_snapshot(s->name) ? ", and the next backup is a full one" : "");
		if (!xbd_uuid_random(&d.change.id))
			(void)ledger_submit(vol->ledger, volume_now(vol), &d.change);
	}
}
