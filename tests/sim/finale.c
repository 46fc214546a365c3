/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The last phase with snapshots: one more is taken, all are read, and all are deleted. After each
 * of these steps the stores must hold exactly what the book names, so in the end nothing.
 */
#include "rstore.h"
#include "snapshots.h"

enum stage { STAGE_SETTLE, STAGE_TAKE, STAGE_READ, STAGE_DELETE, STAGE_END };

static const char *find_unrest(struct host *h)
{
	struct sim *s = h->sim;

	if (!commands_are_done(s))
		return "a command does not end";
	if (!readers_are_idle(s))
		return "a snapshot cannot be read";
	if (!ledger_is_idle(h->ledger))
		return "the ledger has work left";
	return cuts_converged(h);
}

static void check_book(struct host *h)
{
	FOR_SNAPSHOTS(h->sim, snap)
	if (snapshot_is_live(snap) && !ledger_find_name(h->ledger, snap->name))
		sim_fail(h->sim, "snapshot %s is missing in the last book", snap->name);
}

/* False = all have been read in this stage. */
static bool read_next(struct sim *s)
{
	const struct snapshot *older = NULL;

	FOR_SNAPSHOTS(s, snap)
	{
		if (!snapshot_is_live(snap))
			continue;
		if (snap->read_at < s->history->stage_at) {
			readers_begin(s, snap, older);
			return true;
		}
		if (!older || prng_percent(&s->history->prng, 60))
			older = snap;
	}
	return false;
}

/* False = the book lists none. */
static bool delete_some(struct host *h)
{
	bool has_any = false;

	FOR_SNAPSHOTS(h->sim, snap)
	{
		if (!ledger_find_name(h->ledger, snap->name))
			continue;
		has_any = true;
		if (prng_percent(&h->sim->history->prng, 70))
			commands_begin(h, COMMAND_DELETE, snap);
	}
	return has_any;
}

static void enter_next_stage(struct host *h)
{
	struct sim *s = h->sim;
	struct snapshot *snap;

	TRACE(s, "the finale leaves stage %u", s->history->stage);
	check_book(h);
	s->history->stage++;
	s->history->stage_at = s->now;
	if (s->history->stage == STAGE_TAKE && (snap = snapshots_add(s)))
		commands_begin(h, COMMAND_CREATE, snap);
	if (s->history->stage == STAGE_READ)
		rstore_check_views(s);
}

const char *finale_continue(struct host *owner)
{
	struct sim *s = owner->sim;
	const char *why = find_unrest(owner);

	if (why)
		return why;
	if (s->history->stage == STAGE_READ && read_next(s))
		return "a snapshot cannot be read";
	if (s->history->stage == STAGE_DELETE && delete_some(owner))
		return "a snapshot cannot be deleted";
	if (s->history->stage != STAGE_END) {
		enter_next_stage(owner);
		return "the finale does not end";
	}
	if (ledger_snapshot_at(owner->ledger, 0))
		return "a deleted snapshot stays in the book";
	return NULL;
}
