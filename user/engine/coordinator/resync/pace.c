/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/resync/pace.h"

#include "engine/coordinator/resync/prepare.h"
#include "engine/coordinator/state/slots.h"

#define SLACK_NS (5 * NS_MS) /* so much time that was not used may be made up for */

void co_limit_moves(struct co *co, uint64_t now_ns, uint64_t bytes_per_s)
{
	XBD_ASSERT(now_ns >= co->now);
	co->now = now_ns;
	co->pace = (struct co_pace){.bytes_per_s = bytes_per_s, .next_at = now_ns};
	if (bytes_per_s == CO_MOVES_PAUSED)
		co->pace.next_at = UINT64_MAX;
}

/* New stores that nobody counts on yet. While a volume opens, clients wait for all that is done. */
static uint8_t find_new_slots(const struct co_shard *sh)
{
	return sh->phase == CO_SERVING ? sh->members.planned : 0;
}

uint8_t co_pace_held(const struct co_shard *sh)
{
	const struct co_pace *p = &sh->co->pace;

	return p->bytes_per_s && sh->co->now < p->next_at ? find_new_slots(sh) : 0;
}

uint8_t co_pace_first_in_line(const struct co_shard *sh)
{
	uint8_t able = co_slots_comparable(sh) & (uint8_t)~(co_pace_held(sh) | co_prepare_held(sh));
	uint8_t voters = co_slots_voting(sh) & able;

	return co_is_resolving(sh) && (voters & ~co_slots_synced(sh)) ? voters : able;
}

static uint64_t time_for(const struct co_pace *p, unsigned blocks)
{
	return blocks * XBD_BLOCK_SIZE * NS_S / p->bytes_per_s;
}

void co_pace_begin(struct co_shard *sh, struct co_job *j)
{
	struct co_pace *p = &sh->co->pace;
	uint64_t now = sh->co->now;

	j->paced = p->bytes_per_s && p->bytes_per_s != CO_MOVES_PAUSED &&
		   (j->fix & find_new_slots(sh));
	if (!j->paced)
		return;
	if (p->next_at + SLACK_NS < now)
		p->next_at = now - SLACK_NS;
	p->next_at += time_for(p, XBD_REGION_BLOCKS);
}

void co_pace_end(struct co *co, const struct co_job *j)
{
	struct co_pace *p = &co->pace;

	if (!j->paced || !p->bytes_per_s || p->bytes_per_s == CO_MOVES_PAUSED)
		return;
	XBD_ASSERT(j->moved <= XBD_REGION_BLOCKS);
	p->next_at -= min_u64(p->next_at, time_for(p, XBD_REGION_BLOCKS - j->moved));
}

void co_pace_count(struct co_shard *sh, struct co_job *j, uint8_t target)
{
	if (!(sh->members.planned >> target & 1))
		return;
	sh->co->n.moved++;
	if (j->moved < XBD_REGION_BLOCKS)
		j->moved++;
}

void co_pace_note_block(struct co_shard *sh, uint8_t target)
{
	struct co_pace *p = &sh->co->pace;

	if (!(find_new_slots(sh) >> target & 1))
		return;
	sh->co->n.moved++;
	if (p->bytes_per_s && p->bytes_per_s != CO_MOVES_PAUSED)
		p->next_at =
			max_u64(p->next_at + SLACK_NS, sh->co->now) - SLACK_NS + time_for(p, 1);
}
