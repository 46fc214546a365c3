/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/health/reopen.h"

/* False: the disk opens, but keeps failing in service. */
static bool begin_outage(struct reopen *r, uint64_t now_ns)
{
	if (now_ns - r->since >= REOPEN_STABLE_NS)
		r->backoff_ns = 0;
	r->since = now_ns;
	r->forgiven_at = max_u64(r->forgiven_at, now_ns) + NS_HOUR;
	return r->forgiven_at - now_ns <= REOPEN_OUTAGES * NS_HOUR;
}

void reopen_note_error(struct reopen *r, uint64_t now_ns)
{
	bool is_tolerated = r->errors || begin_outage(r, now_ns);

	r->errors++;
	if (!is_tolerated || !r->limit_ns || now_ns - r->since >= r->limit_ns + REOPEN_END_NS) {
		r->has_failed = true;
		r->retry_at = UINT64_MAX;
		return;
	}
	reopen_note_stall(r, now_ns);
	r->backoff_ns = backoff_next(r->backoff_ns, REOPEN_FIRST_NS,
				     r->has_failed ? REOPEN_FAILED_NS : REOPEN_LONGEST_NS);
	r->retry_at = now_ns + r->backoff_ns;
	if (!r->has_failed) /* an attempt at the limit decides */
		r->retry_at = min_u64(r->retry_at, r->since + r->limit_ns);
}

void reopen_note_stall(struct reopen *r, uint64_t now_ns)
{
	r->has_failed |= r->errors && now_ns - r->since >= r->limit_ns;
}

void reopen_note_success(struct reopen *r, uint64_t now_ns)
{
	r->errors = 0;
	r->has_failed = false;
	r->since = now_ns;
}
