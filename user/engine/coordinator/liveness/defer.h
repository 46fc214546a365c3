/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Between the requests of a lightly used volume, lease renewals are skipped for as long as the
 * leases stay valid. The next request takes the overdue renewal with it, so that failures are
 * detected as usual whenever a client could notice them.
 *
 * A standby measures the owner's silence, which skipped renewals would add to. So the owner skips
 * only while every store reports that no standby polls it.
 */
#ifndef XBD_CO_DEFER_H
#define XBD_CO_DEFER_H

#include "engine/coordinator/state/state.h"

/* When the next round is due: co.renew_at or later. Only if co_deferral.allowed. */
uint64_t co_defer_find_deadline(const struct co *co);
/*
 * A complete write waits for ACKs that wake nobody. If it is all that a lightly used volume has in
 * flight, the next wake-up retires it: returns the latest time for that. 0 = there is no such
 * write.
 */
uint64_t co_defer_find_retirement(const struct co *co);
/* Before the leases of all shards are renewed. */
void co_defer_note_round(struct co *co);

static inline uint64_t co_defer_deadline(const struct co *co)
{
	return co->deferral.allowed ? co_defer_find_deadline(co) : co->renew_at;
}

/* The leases may be old only because renewals were skipped. */
static inline bool co_defer_is_recent(const struct co *co)
{
	return co->deferral.skipped_at && co->now - co->deferral.skipped_at < co->lease_ns;
}

#endif
