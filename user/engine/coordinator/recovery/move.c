/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A replica moves to another store: the new one is filled in a free slot while the old one counts.
 * If no slot is free the new store takes the place of the old one at once, and is filled like one
 * whose disk was replaced.
 */
#include "engine/coordinator/recovery/epoch.h"
#include "engine/coordinator/recovery/members.h"
#include "engine/coordinator/recovery/record.h"
#include "engine/coordinator/state/awake.h"
#include "engine/coordinator/state/cuts.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/slots.h"
#include "engine/coordinator/resync/verify.h"
#include "engine/coordinator/write/inflight.h"
#include "engine/core/record.h"

/*
 * Slots that may never get this write, once the epoch has ended. What is on its way reaches a store
 * before the next PROMISE does; but not what waits to be sent, or seems to be lost.
 */
static uint8_t find_late(const struct co_shard *sh, const struct co_op *op)
{
	uint8_t missing = co_inflight_missing(op), late = missing & op->write.waiting;

	FOR_SLOTS (sh, i)
		if (sh->co->now - op->write.issued_at >= sh->replica[i].link.rtt.rto_ns)
			late |= missing & bit8(i);
	return late;
}

/* Have enough of the others every acknowledged write, so that clients go on without this one? */
static bool can_do_without(const struct co_shard *sh, uint8_t slot)
{
	const struct xbd_record *rec = &sh->record;
	const unsigned copies = rec_in_sync(rec) ? rec_min_copies(rec) : rec->w;
	uint8_t others = co_slots_counting(sh) & co_slots_usable(sh) & (uint8_t)~bit8(slot);

	others &= co_cuts_complete_slots(sh);
	FOR_SLOTS (sh, i)
		if (sh->replica[i].dirty.count || co_inflight_owes_repair(sh, i))
			others &= (uint8_t)~bit8(i);
	FOR_WRITES (sh, op)
		if (op->phase == OP_COMPLETE &&
		    count_bits(others & (uint8_t)~find_late(sh, op)) < copies)
			return false;
	return count_bits(others) >= copies;
}

static int replace_store(struct co_shard *sh, uint8_t slot, uint8_t node)
{
	if (sh->phase != CO_SERVING || sh->members.leaving || !can_do_without(sh, slot))
		return -EBUSY;
	co_set_node(sh, slot, node);
	co_epoch_begin(sh); /* what was sent to the old store means nothing any more */
	return 0;
}

/* A store that has left keeps its slot until it has dropped its data; a dead one never does. */
static bool take_slot(struct co_shard *sh, uint8_t slot)
{
	if (sh->replica[slot].node != XBD_SLOT_NONE && co_member_has_left(sh, slot) &&
	    (!sh->replica[slot].link.alive || sh->replica[slot].link.failed_at)) {
		co_member_set_former(sh, slot, false);
		co_member_free_slot(sh, slot);
	}
	return sh->replica[slot].node == XBD_SLOT_NONE;
}

static void begin_to_fill(struct co_shard *sh, uint8_t slot)
{
	co_epoch_forget_replica(sh, slot);
	co_wake(sh);
	/* Writes on their way were not sent to it, and no replica that is asked for what there is
	 * may have them yet. */
	FOR_WRITES (sh, op)
		co_inflight_leave_out(op, slot);
}

static bool is_changing(const struct co_shard *sh)
{
	return sh->members.leaving | sh->members.planned | sh->members.dropping;
}

int co_add_replica(struct co *co, uint64_t now_ns, uint32_t index, uint8_t slot, uint8_t node)
{
	struct co_shard *sh = index < co->cfg.nshards ? &co->shards[index] : NULL;

	XBD_ASSERT(now_ns >= co->now);
	co->now = now_ns;
	if (co->fenced)
		return -XBD_EFENCED;
	if (!sh || slot >= XBD_REPLICAS_MAX || node >= CO_NODES_MAX)
		return -EINVAL;
	if (sh->replica[slot].node == node)
		return sh->members.wanted >> slot & 1 ? 0 : -EBUSY;
	FOR_SLOTS (sh, i)
		if (sh->replica[i].node == node)
			return -EBUSY;
	if (sh->phase != CO_SERVING || is_changing(sh) || !take_slot(sh, slot))
		return -EBUSY;
	co_member_plan_add(sh, slot, node);
	begin_to_fill(sh, slot);
	return 0;
}

/* Its views are read by the owner's table of cuts, so that must be complete. */
static bool is_verified(struct co_shard *sh, uint8_t leaving)
{
	uint8_t others = co_slots_counting(sh) & co_slots_usable(sh) & (uint8_t)~leaving;

	others &= co_cuts_healthy_slots(sh);
	return !XBD_RULE(C23_VERIFIED) || (others && co_verify_request(sh, others));
}

int co_drop_replica(struct co *co, uint64_t now_ns, uint32_t index, uint8_t slot)
{
	struct co_shard *sh = index < co->cfg.nshards ? &co->shards[index] : NULL;
	uint8_t synced;

	XBD_ASSERT(now_ns >= co->now);
	co->now = now_ns;
	if (co->fenced)
		return -XBD_EFENCED;
	if (!sh || slot >= XBD_REPLICAS_MAX)
		return -EINVAL;
	if (!(sh->members.wanted >> slot & 1))
		return 0;
	if (sh->phase != CO_SERVING || sh->members.leaving || sh->members.dropping ||
	    sh->members.planned & ~bit8(slot) || co_record_changes_members(&sh->record))
		return -EBUSY;
	synced = co_slots_counting(sh) & co_slots_usable(sh) & co_cuts_complete_slots(sh);
	FOR_BITS (i, synced)
		if (sh->replica[i].dirty.count)
			synced &= (uint8_t)~bit8(i);
	if (rec_slots(&sh->record) >> slot & 1 &&
	    (!is_verified(sh, bit8(slot)) ||
	     !co_member_can_be_dropped(&sh->record, bit8(slot), synced)))
		return -EBUSY;
	co_member_plan_drop(sh, slot);
	co_epoch_begin(sh);
	return 0;
}

int co_salvage(struct co *co, uint64_t now_ns, uint32_t index, uint8_t node)
{
	struct co_shard *sh = index < co->cfg.nshards ? &co->shards[index] : NULL;

	XBD_ASSERT(now_ns >= co->now);
	co->now = now_ns;
	if (co->fenced)
		return -XBD_EFENCED;
	if (!sh || node >= CO_NODES_MAX)
		return -EINVAL;
	FOR_SLOTS (sh, i)
		if (sh->replica[i].node == node)
			return co_member_has_left(sh, i) ? 0 : -EBUSY;
	/* Members that need this have damage, and may have more of it than they know. */
	if (sh->phase != CO_SERVING || !is_verified(sh, 0))
		return -EBUSY;
	/* Moves take the lowest free slot. */
	for (uint8_t i = XBD_REPLICAS_MAX; i--;) {
		if (!co_member_has_left(sh, i) || !uuid_zero(&sh->recovery.from.member[i]) ||
		    (sh->members.wanted | sh->members.leaving) >> i & 1 || !take_slot(sh, i))
			continue;
		co_set_node(sh, i, node);
		co_epoch_forget_replica(sh, i);
		co_wake(sh);
		co_disturb(co);
		return 0;
	}
	return -EBUSY;
}

/* Until a record names the next witness, the shard needs all its members. */
static bool can_switch_witness(const struct co_shard *sh, const struct xbd_uuid *store)
{
	const struct xbd_record *rec = &sh->record;

	if (sh->replica[XBD_SLOT_WITNESS].node == XBD_SLOT_NONE || !rec_has_witness(rec) ||
	    uuid_equal(&rec->witness, store))
		return true;
	return sh->phase == CO_SERVING && !co_record_changes_members(rec) &&
	       !(rec_slots(rec) & ~(co_slots_counting(sh) & co_slots_usable(sh)));
}

int co_set_witness(struct co *co, uint64_t now_ns, uint32_t index, uint8_t node,
		   const struct xbd_uuid *store)
{
	struct co_shard *sh = index < co->cfg.nshards ? &co->shards[index] : NULL;

	XBD_ASSERT(now_ns >= co->now);
	co->now = now_ns;
	if (co->fenced)
		return -XBD_EFENCED;
	if (!sh || (node >= CO_NODES_MAX && node != XBD_SLOT_NONE))
		return -EINVAL;
	co_wake(sh);
	if (node == XBD_SLOT_NONE) {
		co_member_shed_witness(sh);
		if (sh->phase == CO_SERVING && co_is_witness_spare(sh, &sh->record) &&
		    sh->replica[XBD_SLOT_WITNESS].node != XBD_SLOT_NONE)
			co_want_new_epoch(sh);
		return 0;
	}
	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		if (sh->replica[i].node == node)
			return -EINVAL;
	if (sh->replica[XBD_SLOT_WITNESS].node != node) {
		if (!can_switch_witness(sh, store))
			return -EBUSY;
		co_epoch_forget_replica(sh, XBD_SLOT_WITNESS);
	}
	co_member_plan_witness(sh, node, store);
	return 0;
}

int co_move(struct co *co, uint64_t now_ns, uint32_t index, uint8_t from, uint8_t to, uint8_t node)
{
	struct co_shard *sh = index < co->cfg.nshards ? &co->shards[index] : NULL;

	XBD_ASSERT(now_ns >= co->now);
	co->now = now_ns;
	if (co->fenced)
		return -XBD_EFENCED;
	if (!sh || from >= XBD_REPLICAS_MAX || to >= XBD_REPLICAS_MAX || node >= CO_NODES_MAX)
		return -EINVAL;
	/* Asked again; or it has left, and is still to drop its data. */
	if (sh->replica[to].node == node)
		return (sh->members.former >> to & 1) || co_member_has_left(sh, to) ? -EBUSY : 0;
	if (sh->replica[from].node == XBD_SLOT_NONE)
		return -EINVAL;
	FOR_SLOTS (sh, i)
		if (sh->replica[i].node == node)
			return -EINVAL; /* two replicas on one node */
	if (from == to)
		return replace_store(sh, to, node);
	if (is_changing(sh) || !take_slot(sh, to))
		return -EBUSY;
	co_member_plan_move(sh, from, to, node);
	begin_to_fill(sh, to);
	return 0;
}

int co_move_cancel(struct co *co, uint64_t now_ns, uint32_t index, uint8_t to)
{
	struct co_shard *sh = index < co->cfg.nshards ? &co->shards[index] : NULL;

	XBD_ASSERT(now_ns >= co->now);
	co->now = now_ns;
	if (co->fenced)
		return -XBD_EFENCED;
	if (!sh || to >= XBD_REPLICAS_MAX)
		return -EINVAL;
	if (sh->replica[to].node == XBD_SLOT_NONE || (sh->members.former >> to & 1) ||
	    co_member_has_left(sh, to))
		return 0;
	if (sh->phase != CO_SERVING)
		return -EBUSY;
	if (!(sh->members.planned >> to & 1))
		return -EALREADY;
	co_member_forget_move(sh, to);
	/* One that has the shard learns in the next epoch that it is no member, and drops its data.
	 */
	if (co_has_promised(&sh->replica[to])) {
		co_want_new_epoch(sh);
	} else {
		co_epoch_forget_replica(sh, to);
		co_member_free_slot(sh, to);
	}
	return 0;
}
