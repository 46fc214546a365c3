/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/standby/reach.h"

#include <string.h>

#include "engine/coordinator/state/effects.h"

static uint8_t voters_of(const struct xbd_record *rec)
{
	return rec_slots(rec) | (rec_has_witness(rec) ? bit8(XBD_SLOT_WITNESS) : 0);
}

bool co_reach_is_majority(const struct co_shard *sh, uint8_t slots)
{
	uint8_t all = 0;

	if (sh->record.n)
		return co_is_majority(slots, voters_of(&sh->record));
	FOR_SLOTS (sh, i)
		all |= bit8(i);
	/* The metadata may name a move that is done already, and disks that were declared lost. */
	return co_is_majority(slots, all & (uint8_t)~sh->members.joining) ||
	       co_is_majority(slots, all & (uint8_t)~sh->members.leaving) ||
	       co_is_majority(slots, sh->seen_voters);
}

static uint8_t slots_on(const struct co_shard *sh, uint64_t nodes)
{
	uint8_t slots = 0;

	FOR_SLOTS (sh, i)
		if (nodes >> sh->replica[i].node & 1)
			slots |= bit8(i);
	return slots;
}

bool co_reach_all_shards(const struct co *co, uint32_t first, uint64_t nodes)
{
	for (uint32_t i = first; i < co->cfg.nshards; i++)
		if (!co_reach_is_majority(&co->shards[i], slots_on(&co->shards[i], nodes)))
			return false;
	return true;
}

uint64_t co_reach_bad_disks(const struct co *co)
{
	uint64_t nodes = 0;

	for (uint32_t i = 0; i < CO_NODES_MAX; i++)
		nodes |= (uint64_t)(co->node[i].disk.hung || co->node[i].disk.failed) << i;
	return nodes;
}

static void query_record(struct co_shard *sh, uint8_t slots)
{
	const struct xbd_send s = {.type = XBD_T_STATE, .sender = XBD_SLOT_NONE, .shard = sh->id};

	FOR_BITS (i, slots)
		sh->co->effects.send(sh->co->ctx, 1ull << sh->replica[i].node, &s);
}

void co_reach_probe(struct co *co, uint64_t nodes)
{
	uint64_t probed = 0;
	unsigned queries = 0;

	for (struct co_shard *sh = co->shards; sh < co->shards + co->cfg.nshards; sh++) {
		uint8_t slots = slots_on(sh, nodes);

		FOR_SLOTS (sh, i) {
			if (sh->index && !(probed >> sh->replica[i].node & 1))
				co_send_probe(sh, sh->replica[i].node);
			probed |= 1ull << sh->replica[i].node;
		}
		if (sh->index && slots && !sh->seen_voters && !co_reach_is_majority(sh, slots) &&
		    queries++ < OPENINGS)
			query_record(sh, slots);
	}
}

void co_reach_receive_state(struct co_shard *sh, const struct xbd_msg *m)
{
	struct xbd_state st;

	if (XBD_STATUS(m->h.stamp) != XBD_S_OK || m->h.block != sh->id)
		return;
	memcpy(&st, m->body, sizeof(st));
	if (!st.retired && uuid_equal(&st.rec.volume, &sh->catalogue.volume))
		sh->seen_voters = voters_of(&st.rec);
}
