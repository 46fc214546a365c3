/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/health/backups.h"

#include <string.h>

#include "base/minmax.h"

#define RETRY_S	   300u /* after the first failure; it doubles */
#define DOUBLINGS  16u
#define LATE_MIN_S 300u	 /* the timer, a retry and the clocks of other hosts */
#define SHIFT_S	   3600u /* of summer time */

static bool has_time_after(const char *prefix, const char *name)
{
	const size_t len = strlen(prefix);

	return !strncmp(name, prefix, len) && strlen(name) == len + strlen("2027-01-04T020000Z");
}

bool backup_owns_snapshot(const char *name)
{
	return has_time_after(BACKUP_SNAPSHOT_PREFIX, name);
}

bool undo_owns_snapshot(const char *name)
{
	return has_time_after(UNDO_SNAPSHOT_PREFIX, name);
}

static bool differs(uint32_t saved, uint32_t present)
{
	return saved && present && saved != present;
}

static bool has_former_keys(const struct backup_state *b)
{
	return b->saved.members == b->present.members && differs(b->saved.keys, b->present.keys);
}

static int64_t find_period(const struct backup_state *b, uint64_t time, long utc_offset_s)
{
	return ((int64_t)time + utc_offset_s - b->at_s) / b->every_s;
}

/*
 * A time in the future is left from a wrong clock, and must not stop the backups. The hour that
 * comes twice at the end of summer time counts once, unless that would make the backup overdue.
 */
static bool is_new_period(const struct backup_state *b, uint64_t now, struct backup_offsets offsets)
{
	const int64_t present = find_period(b, now, offsets.now);
	const int64_t last =
		find_period(b, b->newest, b->every_s < 2 * SHIFT_S ? offsets.now : offsets.newest);

	return b->newest > now ? present != last : present > last;
}

bool backup_backs_off(const struct backup_state *b, uint64_t now)
{
	uint64_t backoff_s = 0;

	if (b->failures)
		backoff_s = min_u64((uint64_t)RETRY_S << min_u64(b->failures - 1, DOUBLINGS),
				    b->every_s);
	return b->started <= now && now - b->started < backoff_s;
}

bool backup_is_due(const struct backup_state *b, uint64_t now, struct backup_offsets offsets)
{
	if (backup_backs_off(b, now))
		return false;
	return !b->newest || b->stock.is_broken || differs(b->saved.members, b->present.members) ||
	       has_former_keys(b) || is_new_period(b, now, offsets);
}

bool backup_is_overdue(const struct backup_state *b, uint64_t now)
{
	const uint64_t due = b->newest ? b->newest + b->every_s : b->since; /* at the latest */

	return now > due + b->every_s / 2 + LATE_MIN_S;
}

/* A run is announced before it counts as a failure. */
static const char *explain_run(const struct backup_state *b)
{
	if (b->failures <= (b->runner && !*b->error ? 1 : 0))
		return NULL;
	return *b->error ? b->error : "it was killed, or its host has stopped";
}

static const char *explain_access(const struct backup_state *b)
{
	if (b->stock.access == FOLDER_MISSING)
		return "its folder is missing, incomplete or unreadable";
	return b->stock.access == FOLDER_HUNG ? "its folder does not respond" : NULL;
}

const char *backup_explain_failure(const struct backup_state *b)
{
	const char *why = explain_run(b) ?: explain_access(b);

	return why || !b->stock.is_broken ? why : "its newest backup is damaged or missing";
}

const char *backup_state_word(const struct backup_state *b, uint64_t now)
{
	if (b->runner)
		return "running";
	if (backup_explain_failure(b))
		return "failed";
	if (backup_is_overdue(b, now))
		return "overdue";
	return b->newest ? "ok" : "waiting";
}

void diagnose_backup(struct findings *l, const struct backup_state *b, uint64_t now)
{
	const char *failure = explain_run(b);

	findings_about(l, "volume", b->volume, HEALTH_GOOD);
	if (explain_access(b) && !failure)
		FINDINGS_ADD(l, BACKUP_UNREACHABLE, .reason = explain_access(b), .path = b->folder,
			     .address = b->host);
	if (b->stock.is_broken)
		FINDINGS_ADD(l, BACKUP_BROKEN, .other = b->volume, .address = b->host);
	else if (b->stock.damaged)
		FINDINGS_ADD(l, BACKUP_HISTORY_DAMAGED, .n = NUMBER(b->stock.damaged),
			     .other = b->volume, .address = b->host);
	if (has_former_keys(b))
		FINDINGS_ADD(l, BACKUP_NEEDS_OLD_KEY, .other = b->volume, .address = b->host);
	if (failure)
		FINDINGS_ADD(l, BACKUP_FAILED, .reason = failure, .address = b->host,
			     .other = b->volume);
	if (backup_is_overdue(b, now) && !failure)
		FINDINGS_ADD(l, BACKUP_OVERDUE, .other = b->volume, .address = b->host,
			     .reason = b->runner ? "a run is still in progress"
						 : "no run has started",
			     .host = b->host);
}
