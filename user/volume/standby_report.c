/* SPDX-License-Identifier: BSD-2-Clause */
/* What a standby waits for, and whether that is normal. */
#include "base/time.h"
#include "engine/health/diagnose.h"
#include "volume/private.h"

#define RECALLS_REPORTED 6 /* the target of a migration reads less */

void standby_report_wait(struct volume *vol, bool well, const char *text)
{
	if (vol->cfg->program)
		return;
	if (text != vol->standby.reported || (text && well != vol->standby.reported_well))
		vol->ops->waiting(vol->ctx, well, text);
	vol->standby.reported = text;
	vol->standby.reported_well = well;
}

/* The causes are those of an export's findings, which a standby does not report. */
static const char *describe_opening(const struct volume *vol)
{
	const char *text = "the volume is free: opening it";
	struct co_shard_status s;

	for (uint32_t i = 0; co_shard_status(vol->co, i, &s); i++) {
		bool lacks_node = false;

		if (s.phase == CO_SERVING)
			continue;
		if (s.superseded)
			return "the volume cannot be opened, because only disks that were declared "
			       "lost respond: see VOLUME_SUPERSEDED in xbd-findings(7)";
		if (s.old_copy)
			return "the volume cannot be opened, because a store is a clone or an old "
			       "copy: see VOLUME_WRITES_MISSING in xbd-findings(7)";
		if (s.undecided)
			return "the volume cannot be opened until an absent node tells whether a "
			       "write was complete: see VOLUME_UNDECIDED in xbd-findings(7)";
		for (unsigned k = 0; k < XBD_SLOTS; k++)
			lacks_node |= s.replica[k].state == CO_REPLICA_DOWN ||
				      s.replica[k].disk_hung || s.replica[k].disk_failed;
		if (lacks_node && volume_now(vol) - vol->standby.since_ns > FIRST_REPLIES_NS)
			text = "the volume is free, but opening it waits for nodes that do not "
			       "respond or have no working disk: see \"xbd node list\"";
	}
	return text;
}

static const char *describe_state(const struct volume *vol, enum co_standby_state state,
				  bool clients_wait)
{
	if (state == CO_STANDBY_ASKING)
		return "clients wait: a handover was requested; if the owner refuses, its log has "
		       "the reason";
	if (state != CO_STANDBY_WATCHING)
		return describe_opening(vol);
	if (clients_wait)
		return "clients wait until the owner stops, or for \"xbd volume handover\" on this "
		       "host, which is not a named standby";
	return "another host owns the volume: ready to take over";
}

static bool has_rival(const struct handover *h)
{
	return h->rival.blocks_write || h->rival.recalls >= RECALLS_REPORTED;
}

void standby_report_state(struct volume *vol, enum co_standby_state state)
{
	struct volume_standby *s = &vol->standby;
	uint64_t now = volume_now(vol);

	s->waiters_ns = blk_waiters(&vol->blk).any ? s->waiters_ns ?: now : 0;
	if (vol->handover.is_paused) {
		if (s->waiters_ns && now - s->waiters_ns >= BLOCKED_MS * NS_MS &&
		    now - s->query_ns >= FIRST_REPLIES_NS)
			standby_report_wait(
				vol, false,
				"clients wait until this standby has read the metadata, which "
				"is slow or does not respond");
		return;
	}
	if (state == CO_STANDBY_TAKING && co_has_old_node(vol->co))
		standby_report_wait(vol, false,
				    "the volume cannot be opened, because some of its nodes run a "
				    "version before 0.1.6: see NODE_TOO_OLD in xbd-findings(7)");
	else if (state != CO_STANDBY_BLIND && volume_is_resuming(vol))
		standby_report_wait(
			vol, now - s->since_ns < BLOCKED_MS * NS_MS,
			"the volume was opened without clients meanwhile: reopening it");
	else if (now < vol->handover.away_until && !s->waiters_ns)
		standby_report_wait(vol, true,
				    "a command needs the volume closed: ready to take over");
	else if (state != CO_STANDBY_BLIND && s->waiters_ns && has_rival(&vol->handover))
		standby_report_wait(
			vol, false,
			"clients wait, because a client that has written still runs on the "
			"owner's host: if a guest was started twice, stop it on the waiting "
			"host; else stop the owner's clients");
	else if (state != CO_STANDBY_BLIND && vol->handover.device)
		standby_report_wait(
			vol, false,
			"its mapped device waits: a handover was requested; if the owner "
			"refuses, its log has the reason");
	else if (state != CO_STANDBY_BLIND)
		standby_report_wait(vol, !s->waiters_ns || now - s->waiters_ns < BLOCKED_MS * NS_MS,
				    describe_state(vol, state, s->waiters_ns));
	else if (now - s->since_ns > FIRST_REPLIES_NS)
		standby_report_wait(
			vol, false,
			"too few nodes reply or have working disks: this standby cannot take over");
}
