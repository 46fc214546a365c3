/* SPDX-License-Identifier: BSD-2-Clause */
/* What a shard and its replicas are doing, for people and monitoring. */
#include "engine/coordinator/liveness/silence.h"
#include "engine/coordinator/recovery/members.h"
#include "engine/coordinator/recovery/resolve.h"
#include "engine/coordinator/state/cuts.h"
#include "engine/coordinator/state/link.h"
#include "engine/coordinator/state/reserve.h"
#include "engine/coordinator/state/slots.h"
#include "engine/coordinator/write/inflight.h"
#include "engine/coordinator/resync/resync.h"
#include "engine/coordinator/write/space.h"

#define CONGESTED_NS (200 * NS_MS)

static bool is_unusable(const struct co_replica *r)
{
	return r->state == REPLICA_OTHER_VOLUME || r->identity.too_old;
}

static enum co_replica_condition find_condition(const struct co_shard *sh, uint8_t slot)
{
	const struct co_replica *r = &sh->replica[slot];

	if (r->node == XBD_SLOT_NONE)
		return CO_REPLICA_NONE;
	if (sh->co->fenced)
		return CO_REPLICA_UNKNOWN;
	if (co_member_has_left(sh, slot))
		return CO_REPLICA_LEFT;
	if (r->link.alive && r->link.failed_at && r->link.failure == XBD_S_NOSPACE)
		return CO_REPLICA_FULL;
	if (!r->link.alive || r->link.failed_at || is_unusable(r))
		return CO_REPLICA_DOWN;
	if (slot == XBD_SLOT_WITNESS)
		return (sh->recovery.accepted >> slot & 1) &&
				       !co_has_new_witness(sh, &sh->record) &&
				       !rec_changes_witness(&sh->record)
			       ? CO_REPLICA_SYNCED
			       : CO_REPLICA_LEARNER;
	/* People rely on "synced" when another store dies: it must be one that counts, and no other
	 * in its place. */
	if (!co_is_synced(r) || r->identity.foreign || !(sh->record.d_mask >> slot & 1) ||
	    !uuid_equal(&sh->record.member[slot], &sh->record.base[slot]))
		return CO_REPLICA_LEARNER;
	return r->dirty.count ? CO_REPLICA_LAGGING : CO_REPLICA_SYNCED;
}

/* A node whose disk hangs may reply to nothing but probes. */
static bool is_report_current(const struct co *co, uint8_t node)
{
	return !co->node[node].probed_at || co->now - co->node[node].probed_at < RTO_MAX_NS;
}

static struct co_replica_status describe_replica(const struct co_shard *sh, uint8_t slot)
{
	const struct co_replica *r = &sh->replica[slot];
	struct co_replica_status s = {
		.state = find_condition(sh, slot),
		.node = r->node,
		.full = r->link.alive && co_space_is_full(r),
		.reserved = r->link.alive && co_space_is_reserved(r),
		.no_space = r->link.alive && r->space.free_bytes & XBD_ROOM_NOSPACE,
		.copy_paused = r->link.alive && co_reserve_has_paused(sh, slot),
		.store = r->identity.promised.store,
		.awaited = sh->phase == CO_OPENING && sh->recovery.majority_at &&
			   sh->admission.needed >> slot & 1,
		.lag_regions = r->dirty.count,
		.rtt_us = r->link.rtt.srtt_ns / NS_US,
		.inflight_bytes = r->flow.inflight_bytes,
	};

	if (r->node != XBD_SLOT_NONE && is_report_current(sh->co, r->node)) {
		const struct disk_report *disk = &sh->co->node[r->node].disk;
		const struct congestion *path = co_writes_to(sh->co, r->node);
		const struct congestion *reads = co_reads_from(sh->co, r->node);
		uint64_t cut_at = max_u64(path->cut_at, reads->cut_at);

		s.disk_hung = disk->hung;
		s.disk_failed = disk->failed;
		s.disk_us = (disk->latency_ns + NS_US - 1) / NS_US;
		s.path_us = (congestion_network_ns(path) + NS_US - 1) / NS_US;
		s.queue_ns = max_u64(path->queue_ns, reads->queue_ns);
		s.congested = cut_at && sh->co->now < cut_at + CONGESTED_NS;
	}
	s.lacks_history = slot != XBD_SLOT_WITNESS && s.state > CO_REPLICA_UNKNOWN &&
			  s.state != CO_REPLICA_LEFT && !(co_cuts_healthy_slots(sh) >> slot & 1);
	if (s.state == CO_REPLICA_SYNCED && s.lacks_history)
		s.state = CO_REPLICA_LAGGING;
	if (s.state == CO_REPLICA_DOWN && (!r->link.alive || is_unusable(r)))
		s.silence = co_silence_reason(sh, slot, &s.idle_ms);
	return s;
}

static bool waits_for_original(const struct co_shard *sh)
{
	FOR_SLOTS (sh, i)
		if (sh->replica[i].identity.old_copy && sh->phase == CO_OPENING)
			return true;
	return sh->acked.missing && sh->phase != CO_DEAD;
}

static bool may_have_lost_blocks(const struct co_shard *sh)
{
	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		if (sh->history.sync[i].damage_at)
			return true;
	return sh->lost.regions;
}

static enum co_shard_phase describe_phase(const struct co_shard *sh)
{
	if (sh->index && sh->co->standby.taking && !sh->co->fenced) /* it follows the first one */
		return CO_OPENING;
	return sh->phase == CO_SERVING && sh->leases.suspended ? CO_SUSPENDED : sh->phase;
}

bool co_shard_status(const struct co *co, uint32_t index, struct co_shard_status *out)
{
	const struct xbd_record *rec;
	const struct co_shard *sh;

	if (index >= co->cfg.nshards)
		return false;
	sh = &co->shards[index];
	rec = sh->record.n ? &sh->record : &sh->catalogue;
	*out = (struct co_shard_status){
		.id = sh->id,
		.epoch = sh->epoch,
		.served_epoch = sh->recovery.served_epoch,
		.phase = describe_phase(sh),
		.n = sh->record.n ? sh->record.n : sh->catalogue.n,
		.w = sh->record.w ? sh->record.w : sh->catalogue.w,
		.in_sync = rec_in_sync(rec),
		.least_acks = (uint8_t)rec_least_acks(rec),
		.wanted = count_bits(sh->members.wanted),
		.old_copy = waits_for_original(sh),
		.superseded = sh->phase == CO_OPENING && co_resolve_is_superseded(sh),
		.undecided = co_resync_is_stuck(sh) && !sh->acked.missing,
		.damaged = may_have_lost_blocks(sh),
		.lost_cuts = co_cuts_count_lost(sh),
		.compared = sh->compare.was_completed,
		.inflight = sh->writes.count,
	};
	for (unsigned k = 0; k < CO_LOSS_KINDS; k++)
		out->loss[k] = sh->losses.of[k];
	for (uint8_t i = 0; i < XBD_SLOTS; i++)
		out->replica[i] = describe_replica(sh, i);
	return true;
}

static uint64_t find_awaited_nodes(const struct co_op *op)
{
	uint64_t nodes = 0;

	if (op->phase == OP_BLOCKED && op->kind == CO_WRITE && op->write.space == SPACE_GROWS) {
		FOR_SLOTS (op->sh, i)
			if (co_space_is_full(&op->sh->replica[i]))
				nodes |= 1ull << op->sh->replica[i].node;
		return nodes;
	}
	if (op->phase != OP_WRITES)
		return op->phase != OP_BLOCKED && op->read.request_number ? 1ull << op->read.node
									  : 0;
	FOR_SLOTS (op->sh, i)
		if (co_inflight_missing(op) >> i & 1)
			nodes |= 1ull << op->sh->replica[i].node;
	return nodes;
}

struct co_oldest co_oldest_request(const struct co *co, uint64_t now_ns)
{
	const struct co_req *req = co->base.held.first ?: co->waiting.first;
	uint64_t nodes = 0;

	for (uint32_t i = 0; i < co->operations.touched; i++) {
		const struct co_op *op = &co->operations.all[i];

		if (op->phase == OP_FREE || op->phase == OP_COMPLETE ||
		    (req && op->req->start_ns + !find_awaited_nodes(op) > req->start_ns))
			continue;
		req = op->req;
		nodes = find_awaited_nodes(op);
	}
	if (!req)
		return (struct co_oldest){0};
	return (struct co_oldest){.age_ms = (now_ns - req->start_ns) / NS_MS,
				  .is_read = req->kind == CO_READ || req->kind >= CO_MAP,
				  .nodes = nodes};
}

static bool is_shard_idle(const struct co_shard *sh)
{
	for (unsigned i = 0; i < XBD_SLOTS; i++)
		if (sh->replica[i].flow.inflight_bytes)
			return false;
	return list_is_empty(&sh->writes.list) && !sh->resync.njobs;
}

bool co_is_idle(const struct co *co)
{
	for (uint32_t i = 0; i < co->cfg.nshards; i++)
		if (!is_shard_idle(&co->shards[i]))
			return false;
	for (unsigned i = 0; i < CO_NODES_MAX && !co->fenced; i++)
		if (co->path[i].writes.in_flight || co->read_paths.node[i].share.in_flight)
			return false;
	return !co->operations.used && co->reads.nscratch == SCRATCH_MAX &&
	       list_is_empty(&co->operations.blocked) && list_is_empty(&co->reads.list) &&
	       !co->waiting.first && !co->base.held.first && !co->done.first;
}

void co_counters(const struct co *co, struct co_counters *out)
{
	*out = co->n;
}

uint64_t co_mem_bytes(const struct co *co)
{
	return co->mem_bytes;
}

bool co_has_old_node(const struct co *co)
{
	for (const struct co_shard *sh = co->shards; sh < co->shards + co->cfg.nshards; sh++)
		FOR_SLOTS (sh, i)
			if (sh->replica[i].identity.too_old)
				return true;
	return false;
}

bool co_is_outdated(const struct co *co)
{
	for (uint32_t i = 0; i < co->cfg.nshards; i++) {
		const struct co_shard *sh = &co->shards[i];

		if (co_resolve_finds_larger(sh))
			return true;
		for (unsigned k = 0; k < XBD_REPLICAS_MAX; k++)
			if (sh->replica[k].node == XBD_SLOT_NONE &&
			    !uuid_zero(&sh->recovery.from.member[k]) && XBD_RULE(R2_MEMBERS))
				return true;
	}
	return false;
}
