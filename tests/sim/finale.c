/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The last phase with snapshots: the volume is flattened, one more is taken, all are read, and all
 * are deleted. After each of these steps the stores must hold exactly what the book names, so in
 * the end nothing.
 */
#include <errno.h>

#include "engine/book/bases.h"
#include "rstore.h"
#include "snapshots.h"

enum stage {
	STAGE_SETTLE,
	STAGE_FLATTEN,
	STAGE_TAKE,
	STAGE_READ,
	STAGE_PIN,
	STAGE_DELETE,
	STAGE_END
};

static const char *find_unrest(struct host *h)
{
	struct sim *s = h->sim;

	if (!commands_are_done(s))
		return "a command does not end";
	if (!readers_are_idle(s))
		return "a snapshot cannot be read";
	if (!ledger_is_idle(h->ledger))
		return "the ledger has work left";
	if (h->missing)
		return "the volume does not grow";
	if (co_base_status(h->co).flatten == -EINPROGRESS ||
	    (s->history->stage && ledger_live_base(h->ledger)))
		return "flattening does not end";
	return cuts_converged(h);
}

static bool is_parent(const struct sim *s)
{
	return s->history->origin && !s->history->is_clone;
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
			commands_begin(h->sim, h, COMMAND_DELETE, snap);
	}
	return has_any;
}

/* Deleting a volume opens it for maintenance. */
static void retire(struct host *h)
{
	struct sim *s = h->sim;

	FOR_SNAPSHOTS(s, snap)
	snap->doomed_at = snap->doomed_at ?: s->now;
	s->history->is_retired = true;
	cohost_kill(h, "its volume is deleted");
	cohost_start_on(h, NULL);
	commands_begin(s, h, COMMAND_RETIRE, NULL);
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
		commands_begin(s, h, COMMAND_CREATE, snap);
	if (s->history->stage == STAGE_READ)
		rstore_check_views(s);
	if (s->history->stage == STAGE_FLATTEN && s->history->is_clone)
		commands_begin(s, h, COMMAND_FLATTEN, NULL);
	if (s->history->stage == STAGE_PIN)
		clones_pin(h);
	if (s->history->stage == STAGE_DELETE && is_parent(s) &&
	    prng_percent(&s->history->prng, 50))
		retire(h);
}

bool finale_audits_disks(const struct sim *s)
{
	return !s->history || s->history->stage == STAGE_TAKE || s->history->stage == STAGE_END;
}

const char *finale_continue(struct host *owner)
{
	struct sim *s = owner->sim;
	const char *why = find_unrest(owner);

	/* the owner that was asked may have been fenced before it began */
	if (s->history->stage == STAGE_FLATTEN && s->history->is_clone && commands_are_done(s) &&
	    ledger_is_idle(owner->ledger) && ledger_live_base(owner->ledger) &&
	    co_base_status(owner->co).flatten == -ENOENT)
		commands_begin(s, owner, COMMAND_FLATTEN, NULL);
	if (why)
		return why;
	if (s->history->stage == STAGE_READ && read_next(s))
		return "a snapshot cannot be read";
	if (s->history->stage == STAGE_DELETE && delete_some(owner))
		return "a snapshot cannot be deleted";
	if (s->history->stage != STAGE_END) {
		do
			enter_next_stage(owner);
		while (commands_are_done(s) &&
		       (s->history->stage == STAGE_FLATTEN || s->history->stage == STAGE_PIN) &&
		       !ledger_live_base(owner->ledger));
		return "the finale does not end";
	}
	if (is_parent(s) && !ledger_find_id(owner->ledger, &s->history->origin->id))
		sim_fail(s, "the pinned snapshot %s is gone", s->history->origin->name);
	if (!is_parent(s) && ledger_snapshot_at(owner->ledger, 0))
		return "a deleted snapshot stays in the book";
	return NULL;
}
