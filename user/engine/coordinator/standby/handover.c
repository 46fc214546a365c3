/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/standby/handover.h"

#include "engine/coordinator/standby/reach.h"
#include "engine/coordinator/state/awake.h"
#include "engine/coordinator/state/link.h"
#include "engine/core/epochs.h"

#define HOLD_FIRST_MS 50u
#define HOLD_MAX_MS   4000u
#define RECALL_LEASES 3u /* the other host may have to reload its metadata before it asks again */

bool co_is_borrowed(const struct co *co)
{
	return co->standby.is_borrowed && !co->asked.has_written;
}

bool co_is_recalled(const struct co *co, uint64_t now_ns)
{
	return now_ns < co->asked.writer_until;
}

bool co_may_be_recalled(const struct co *co, uint64_t now_ns)
{
	return co_is_borrowed(co) &&
	       (co_is_recalled(co, now_ns) || now_ns < co->owned_at + HOLD_MAX_MS * NS_MS);
}

/* Each handover uses an epoch: with clients on two hosts they would be gone within days. */
static uint64_t held_until(const struct co *co)
{
	uint64_t hold_ns = co->standby.cfg.hold_ms * NS_MS;
	uint64_t least_ns = epoch_least_ns(co->shards->epoch);

	if (!XBD_RULE(S7_HOLD))
		return 0;
	/* The hold of the writer's host is enough to save epochs. */
	if (co_is_borrowed(co) && co_is_recalled(co, co->now) && XBD_RULE(S16_READER))
		hold_ns = min_u64(hold_ns, HOLD_FIRST_MS * NS_MS);
	return co->owned_at + max_u64(hold_ns, least_ns);
}

uint32_t co_next_hold_ms(const struct co *co)
{
	uint32_t hold_ms = co->standby.cfg.hold_ms;

	if (co->asked.since > co->owned_at + (hold_ms + HOLD_FIRST_MS) * NS_MS)
		return hold_ms / 4; /* nobody was waiting for the end of the hold */
	return (uint32_t)min_u64(hold_ms ? 2 * hold_ms : HOLD_FIRST_MS, HOLD_MAX_MS);
}

/* Some shard has no majority of working disks that this host can reach. */
static bool is_stranded(const struct co *co)
{
	uint64_t nodes = 0;

	for (uint32_t i = 0; i < CO_NODES_MAX; i++)
		nodes |= (uint64_t)!co_link_is_unreachable(co, i) << i;
	return !co_reach_all_shards(co, 0, nodes & ~co_reach_bad_disks(co));
}

/* This host took the volume only because it was free, and no client has come since. */
static bool is_unused(const struct co *co)
{
	return co->standby.cfg.follows_clients && !co->standby.wanted && !co->operations.arrivals;
}

/* Older standbys send neither XBD_WANT_WRITER nor XBD_WANT_READER. */
static bool is_from_writer(const struct xbd_hdr *h)
{
	if (h->commit & XBD_WANT_READER && XBD_RULE(S17_BYSTANDER))
		return false;
	return h->commit & XBD_WANT_WRITER || (h->commit & XBD_WANT_HANDOVER && h->ver2);
}

void co_handover_receive(struct co *co, const struct xbd_msg *m)
{
	bool insists = m->h.commit & XBD_WANT_HANDOVER, able = m->h.commit & XBD_WANT_ABLE;
	struct co_asked *a = &co->asked;

	XBD_ASSERT(m->h.type == XBD_T_WANTED);
	if (m->h.commit == XBD_WANT_DONE) {
		co_use_note_done(co, m->h.ver2);
		return;
	}
	if (m->h.commit == XBD_WANT_UNUSED) {
		a->unused_until = co->now + co->lease_ns / 4;
		return;
	}
	if (m->h.commit == XBD_WANT_VACATE)
		a->vacate_until = co->now + co->lease_ns / 4;
	co_disturb(co); /* an owner that rests shows that it is there */
	if (is_from_writer(&m->h))
		a->writer_until = co->now + RECALL_LEASES * co->lease_ns;
	if (!(able && (is_unused(co) || is_stranded(co))) && !(insists && co_is_serving(co)))
		return;
	if (!a->until)
		a->since = co->now;
	/* a standby asks several times in this while */
	a->until = co->now + co->lease_ns / 4;
	a->wrote_in = (uint32_t)m->h.ver2;
	a->insists = insists;
	a->able = able;
	a->checked = m->h.commit & XBD_WANT_CHECKED;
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

	if (!a->until || co->fenced)
		return CO_HANDOVER_NONE;
	/* Not at once: the request may be the first packet after an outage of the whole network. */
	if (a->able && co->now - a->since >= co->lease_ns && is_stranded(co))
		return CO_HANDOVER_STRANDED;
	if (!co_is_serving(co) || (!a->insists && !is_unused(co)))
		return CO_HANDOVER_NONE;
	/* Clients that have written go on only where they left off. */
	if (a->wrote_in && XBD_RULE(S6_WRITTEN) &&
	    (a->has_written || (!a->checked && a->wrote_in != co->shards->recovery.first_after)))
		return CO_HANDOVER_REFUSED;
	return co->now < held_until(co) ? CO_HANDOVER_NONE : CO_HANDOVER_ASKED;
}

bool co_is_wanted_if_unused(const struct co *co, uint64_t now_ns)
{
	return now_ns < co->asked.unused_until && now_ns >= held_until(co) && co_is_serving(co);
}

bool co_is_stranded_and_wanted(const struct co *co, uint64_t now_ns)
{
	return now_ns < co->asked.unused_until && !co->fenced && is_stranded(co);
}

bool co_is_asked_to_vacate(const struct co *co, uint64_t now_ns)
{
	return now_ns < co->asked.vacate_until;
}

uint32_t co_last_written(const struct co *co, uint32_t index)
{
	return index < co->cfg.nshards ? co->shards[index].recovery.last_written : UINT32_MAX;
}

uint64_t co_foreign_write_at(const struct co *co)
{
	return co->standby.foreign_write_at;
}
