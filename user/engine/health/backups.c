/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/health/backups.h"

#include "base/minmax.h"

#define RETRY_S	   300u /* after the first failure; it doubles */
#define DOUBLINGS  16u
#define LATE_MIN_S 300u /* the timer, a retry and the clocks of other hosts */

static int64_t find_period(const struct backup_state *b, uint64_t time, long utc_offset_s)
{
	return ((int64_t)time + utc_offset_s - b->at_s) / b->every_s;
}

/* A time in the future is left from a wrong clock, and must not stop the backups. */
bool backup_is_due(const struct backup_state *b, uint64_t now, long utc_offset_s)
{
	uint64_t backoff_s = 0;

	if (b->failures)
		backoff_s = min_u64((uint64_t)RETRY_S << min_u64(b->failures - 1, DOUBLINGS),
				    b->every_s);
	if (b->started <= now && now - b->started < backoff_s)
		return false;
	return !b->newest ||
	       find_period(b, b->newest, utc_offset_s) != find_period(b, now, utc_offset_s);
}

bool backup_is_overdue(const struct backup_state *b, uint64_t now)
{
	const uint64_t due = b->newest ? b->newest + b->every_s : b->since; /* at the latest */

	return now > due + b->every_s / 2 + LATE_MIN_S;
}

const char *backup_explain_failure(const struct backup_state *b)
{
	if (b->failures <= (b->runner ? 1 : 0))
		return NULL;
	return *b->error ? b->error : "it was killed, or its host has stopped";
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
	const char *failure = backup_explain_failure(b);

	findings_about(l, "volume", b->volume, HEALTH_GOOD);
	if (failure)
		FINDINGS_ADD(l, BACKUP_FAILED, .reason = failure, .address = b->host,
			     .other = b->volume);
	if (backup_is_overdue(b, now) && !failure)
		FINDINGS_ADD(l, BACKUP_OVERDUE, .other = b->volume, .address = b->host,
			     .reason = b->runner ? "a run is still in progress"
						 : "no run has started",
			     .host = b->host);
}
