/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/recovery/starts.h"

#include <string.h>

#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/slots.h"
#include "engine/core/crash.h"

static uint64_t shorten_name(const struct xbd_uuid *uuid)
{
	uint64_t name;

	memcpy(&name, uuid, sizeof(name));
	return name;
}

static uint64_t choose_later(uint64_t a, uint64_t b)
{
	return XBD_BOOT_COUNT(a) > XBD_BOOT_COUNT(b) ? a : b;
}

static uint64_t find_start(const struct xbd_seen *seen, uint64_t name)
{
	for (unsigned i = 0; i < XBD_PEERS_SEEN; i++)
		if (name && seen[i].uuid8 == name)
			return seen[i].boot;
	return 0;
}

/* The last start of this store that anybody here remembers; 0 = none. */
static uint64_t find_last_start(const struct co_shard *sh, const struct xbd_uuid *uuid)
{
	uint64_t name = shorten_name(uuid), boot = find_start(sh->recovery.seen, name);

	FOR_SLOTS (sh, i) {
		const struct co_replica *r = &sh->replica[i];

		if (co_has_promised(r))
			boot = choose_later(boot, find_start(r->identity.promised.seen, name));
	}
	return boot;
}

/* Did this store start so, as far as it can know? */
static bool had_start(const struct xbd_state *st, uint64_t boot)
{
	uint64_t oldest = st->starts[XBD_STARTS - 1];

	if (!boot || boot == st->boot)
		return true;
	for (unsigned i = 0; i < XBD_STARTS; i++)
		if (st->starts[i] == boot)
			return true;
	return oldest && XBD_BOOT_COUNT(boot) < XBD_BOOT_COUNT(oldest);
}

bool co_starts_has_restarted(const struct co_shard *sh, uint8_t slot)
{
	const struct xbd_state *st = &sh->replica[slot].identity.promised;
	uint64_t boot = find_start(st->seen, shorten_name(&st->store));

	return boot && boot != st->boot;
}

/* A declaration of loss has accepted the store as it is, also without the record of a start. */
static bool predates_declaration(const struct xbd_state *peer, const struct xbd_state *st)
{
	return st->rec.bal > 1 && rec_gen_is_older(peer->rec.gen, st->rec.gen);
}

/* Does anybody here remember a start of this store that it does not know? */
static bool lacks_start(const struct co_shard *sh, uint8_t slot)
{
	const struct xbd_state *st = &sh->replica[slot].identity.promised;
	uint64_t name = shorten_name(&st->store);

	if (!had_start(st, find_start(sh->recovery.seen, name)))
		return true;
	FOR_SLOTS (sh, i) {
		const struct co_replica *r = &sh->replica[i];

		if (co_has_promised(r) && !predates_declaration(&r->identity.promised, st) &&
		    !had_start(st, find_start(r->identity.promised.seen, name)))
			return true;
	}
	return false;
}

void co_starts_find_old_copies(struct co_shard *sh)
{
	FOR_SLOTS (sh, i) {
		struct co_identity *id = &sh->replica[i].identity;

		if (!co_has_promised(&sh->replica[i]) || id->old_copy || id->salvaged ||
		    !XBD_RULE(A17_BOOT) || !lacks_start(sh, i))
			continue;
		id->old_copy = true;
		if (sh->recovery.reported[i] == id->promised.boot) /* in the epoch before */
			continue;
		sh->recovery.reported[i] = id->promised.boot;
		co_report(sh, CO_EVENT_OLD_COPY, i, XBD_BOOT_COUNT(id->promised.boot));
	}
}

void co_starts_update(struct co_shard *sh)
{
	struct xbd_seen seen[XBD_PEERS_SEEN] = {{0}};
	struct co_recovery *rc = &sh->recovery;

	for (uint8_t i = 0; i < XBD_SLOTS; i++) {
		const struct co_replica *r = &sh->replica[i];
		const struct co_identity *id = &r->identity;
		const struct xbd_uuid *name =
			i == XBD_SLOT_WITNESS ? &sh->record.witness : &sh->record.member[i];
		bool here = co_has_promised(r) && !id->old_copy &&
			    uuid_equal(&id->promised.store, name);

		if (uuid_zero(name))
			continue;
		seen[i].uuid8 = shorten_name(name);
		seen[i].boot = here ? id->promised.boot : find_last_start(sh, name);
	}
	crash_set_notes(seen, sh->phase == CO_RESOLVING || XBD_RULE(W9_BACK)
				      ? sh->record.d_mask & (uint8_t)~co_slots_promised(sh)
				      : crash_get_away(rc->seen));
	if (memcmp(seen, rc->seen, sizeof(seen)) == 0)
		return;
	memcpy(rc->seen, seen, sizeof(seen));
	rc->seen_request = sh->request_number;
	rc->accepted = 0;
}

void co_starts_end_old_copy(struct co_shard *sh, uint8_t slot)
{
	struct co_identity *id = &sh->replica[slot].identity;
	struct xbd_uuid store = uuid_xor(&id->promised.store, &id->promised.alias);

	if (!id->old_copy)
		return;
	id->old_copy = false;
	if (slot == XBD_SLOT_WITNESS) {
		co_starts_update(sh);
		return;
	}
	id->promised.alias = id->alias;
	id->promised.store = uuid_xor(&store, &id->alias);
}
