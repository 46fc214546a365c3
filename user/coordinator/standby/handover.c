/* SPDX-License-Identifier: BSD-2-Clause */
#include "coordinator/standby/handover.h"

#include "coordinator/state/awake.h"

void co_handover_receive(struct co *co, const struct xbd_msg *m)
{
	struct co_asked *a = &co->asked;

	XBD_ASSERT(m->h.type == XBD_T_WANTED);
	co_disturb(co); /* an owner that rests shows that it is there */
	if (!(m->h.commit & XBD_WANT_HANDOVER) || !co_is_serving(co))
		return;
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
	return co->asked.until ? co->asked.until : UINT64_MAX;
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
	return CO_HANDOVER_ASKED;
}

uint32_t co_last_written(const struct co *co, uint32_t index)
{
	return index < co->cfg.nshards ? co->shards[index].recovery.last_written : UINT32_MAX;
}
