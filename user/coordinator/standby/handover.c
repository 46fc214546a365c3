/* SPDX-License-Identifier: BSD-2-Clause */
#include "coordinator/standby/handover.h"

#include "coordinator/state/awake.h"
#include "core/epochs.h"

#define HOLD_FIRST_MS 50u
#define HOLD_MAX_MS   4000u

/* Each handover uses an epoch: with clients on two hosts they would be gone within days. */
static uint64_t held_until(const struct co *co)
{
	uint64_t hold_ns = co->standby.cfg.hold_ms * NS_MS;
	uint64_t least_ns = epoch_least_ns(co->shards->epoch);

	if (!XBD_RULE(S7_HOLD))
		return 0;
	return co->owned_at + max_u64(hold_ns, least_ns);
}

uint32_t co_next_hold_ms(const struct co *co)
{
	uint32_t hold_ms = co->standby.cfg.hold_ms;

	if (co->asked.since > co->owned_at + (hold_ms + HOLD_FIRST_MS) * NS_MS)
		return hold_ms / 4; /* nobody was waiting for the end of the hold */
	return (uint32_t)min_u64(hold_ms ? 2 * hold_ms : HOLD_FIRST_MS, HOLD_MAX_MS);
}

void co_handover_receive(struct co *co, const struct xbd_msg *m)
{
	struct co_asked *a = &co->asked;

	XBD_ASSERT(m->h.type == XBD_T_WANTED);
	co_disturb(co); /* an owner that rests shows that it is there */
	if (!(m->h.commit & XBD_WANT_HANDOVER) || !co_is_serving(co))
		return;
	if (!a->until)
		a->since = co->now;
	/* a standby asks several times in this while */
	a->until = co->now + co->lease_ns / 4;
	a->wrote_in = (uint32_t)m->h.ver2;
}

void co_handover_tick(struct co *co)
{
	if (co->now >= co->asked.until)
		co->asked.until = 0;
}

uint64_t co_handover_deadline(const struct co *co)
{
	if (!co->asked.until)
		return UINT64_MAX;
	return co->now < held_until(co) ? min_u64(held_until(co), co->asked.until)
					: co->asked.until;
}

enum co_handover co_handover_state(const struct co *co)
{
	const struct co_asked *a = &co->asked;

	if (!a->until || !co_is_serving(co))
		return CO_HANDOVER_NONE;
	/* Clients that have written go on only where they left off. */
	if (a->wrote_in && XBD_RULE(S6_WRITTEN) &&
	    (co->n.writes + co->n.zeroes || a->wrote_in != co->shards->recovery.first_after))
		return CO_HANDOVER_REFUSED;
	return co->now < held_until(co) ? CO_HANDOVER_NONE : CO_HANDOVER_ASKED;
}

uint32_t co_last_written(const struct co *co, uint32_t index)
{
	return index < co->cfg.nshards ? co->shards[index].recovery.last_written : UINT32_MAX;
}
