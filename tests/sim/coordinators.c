/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Looks into coordinators: what they believe a store to hold, it holds; what they have under way is
 * within its bounds, and nothing but what clients asked for.
 */
#include "engine/coordinator/history/history.h"
#include "engine/coordinator/read/trim.h"
#include "engine/coordinator/recovery/recovery.h"
#include "engine/coordinator/resync/resync.h"
#include "engine/coordinator/resync/scan.h"
#include "engine/coordinator/state/dirty.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/operation.h"
#include "engine/coordinator/state/slots.h"
#include "engine/coordinator/state/versions.h"
#include "engine/coordinator/write/inflight.h"
#include "engine/coordinator/write/write.h"
#include "invariants.h"
#include "frontend.h"
#include "lanes.h"

/* The linker puts this between ack.c, where a write is completed, and the coordinator's own. */
void __wrap_co_finish(struct co *co, struct co_req *req, int res);
void __real_co_finish(struct co *co, struct co_req *req, int res);

/* Not one of the ledger, or of the coordinator itself. */
static bool is_of_client(const struct co *co, const struct co_req *req)
{
	return !req->in_book && req->owner != co;
}

/* 13: a replica that is said to have voted for the write has it. */
static void check_votes(const struct host *h, const struct co_op *op, unsigned k)
{
	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++) {
		const struct mdisk *d;

		if (!(op->write.acked >> i & 1) || h->sim->blind)
			continue;
		d = invariants_find(h->sim, k, &op->sh->replica[i].identity.promised.store);
		for (uint32_t b = op->block; d && b < op->block + op->count; b++)
			if (!invariants_holds(d, k, b, op->version) &&
			    !erratic_has_noted(d, k, b, op->version))
				sim_fail(
					h->sim,
					"invariant 13: node %u does not have write %u.%lu of block "
					"%u that it acknowledged",
					d->host, XBD_VER_EPOCH(op->version),
					(unsigned long)XBD_VER_SEQ(op->version), b);
	}
}

void __wrap_co_finish(struct co *co, struct co_req *req, int res)
{
	struct host *h = co->ctx;

	for (uint32_t k = 0; k < co->cfg.nshards && !res; k++)
		FOR_WRITES (&co->shards[k], op) {
			if (op->req != req || op->phase != OP_COMPLETE)
				continue;
			invariants_complete(h->sim, k, op->block, op->count, op->version);
			check_votes(h, op, k);
			if (op->kind == CO_WRITE && is_of_client(co, req) && !h->sim->play)
				lines_completed(h, k);
		}
	__real_co_finish(co, req, res);
}

/* Does the coordinator know that the store lacks something there? */
static bool may_lack(const struct co_shard *sh, uint8_t slot, uint32_t block)
{
	if (co_dirty_has(&sh->replica[slot].dirty, block / XBD_REGION_BLOCKS))
		return true;
	FOR_WRITES (sh, op)
		if (!(op->write.acked >> slot & 1) && block - op->block < op->count)
			return true;
	return false;
}

/* 13: a store that is synced has the current version of every block that is not marked. */
static void check_holdings(const struct host *h, unsigned k, uint8_t slot)
{
	const struct sim *s = h->sim;
	const struct co_shard *sh = &h->co->shards[k];
	const struct mdisk *d = invariants_find(s, k, &sh->replica[slot].identity.promised.store);

	if (!d || co_inflight_owes_repair(sh, slot))
		return;
	/* Its recovery may have dropped writes and repairs, but it serves this epoch no more. */
	if (erratic_has_struck(d) &&
	    d->boot != XBD_BOOT_COUNT(sh->replica[slot].identity.promised.boot))
		return;
	for (uint32_t b = 0; b < s->opt.blocks; b++) {
		uint32_t block = s->first_block + b - s->shard_base[k];
		uint64_t version;

		if ((b >= s->chk.boundary) != k || block >= sh->blocks)
			continue;
		version = co_version_is_forgotten(sh, block)
				  ? invariants_last_write(s, k, block, sh->epoch)
				  : co_version_of(sh, block);
		if (!version || invariants_holds(d, k, block, version) || may_lack(sh, slot, block))
			continue;
		sim_fail(h->sim,
			 "invariant 13: node %u is taken for synced, and lacks %u.%lu of block %u",
			 d->host, XBD_VER_EPOCH(version), (unsigned long)XBD_VER_SEQ(version), b);
	}
}

/* Data on its way to a store, against its window: one write always may be. */
static void check_window(const struct host *h, const struct co_shard *sh, uint8_t slot)
{
	const struct co_flow *f = &sh->replica[slot].flow;
	uint64_t wire = 0, most = h->opt.window;

	FOR_WRITES (sh, op)
		if ((co_inflight_missing(op) & op->write.begun) >> slot & 1)
			wire += co_op_bytes(op);
	if (wire != f->wire_bytes || wire > (most > CO_CHUNK ? most : CO_CHUNK))
		sim_fail(h->sim,
			 "co %u: %lu bytes on their way to slot %u, counted %lu, window %lu",
			 h->inst, (unsigned long)wire, slot, (unsigned long)f->wire_bytes,
			 (unsigned long)most);
}

static uint32_t chain_length(const struct co *co, const struct co_req *req)
{
	uint32_t n = 0;

	for (; req; req = req->next)
		n += is_of_client(co, req);
	return n;
}

static bool is_unfinished(const struct co_op *op)
{
	return op->phase != OP_FREE && op->phase != OP_COMPLETE;
}

/* A split request has several unfinished operations, and counts once. */
static bool is_last_of_request(const struct co *co, uint32_t index)
{
	const struct co_op *all = co->operations.all;
	uint32_t before = 0;

	if (!is_unfinished(&all[index]))
		return false;
	for (uint32_t i = 0; all[index].req->splits && i < index; i++)
		before += is_unfinished(&all[i]) && all[i].req == all[index].req;
	return before == all[index].req->splits;
}

/* Each request of the clients is in one place, and nothing else is. */
static void check_requests(const struct host *h)
{
	const struct co *co = h->co;
	uint32_t n = chain_length(co, co->waiting.first) + chain_length(co, co->done.first) +
		     chain_length(co, co->base.held.first),
		 used = 0;

	for (uint32_t i = 0; i < co->cfg.ops_max; i++) {
		used += co->operations.all[i].phase != OP_FREE;
		n += is_last_of_request(co, i) && is_of_client(co, co->operations.all[i].req);
	}
	if (used != co->operations.used)
		sim_fail(h->sim, "co %u: %u operations in use, counted %u", h->inst, used,
			 co->operations.used);
	if (n != h->front->blk.in_flight)
		sim_fail(h->sim, "co %u: %u requests are under way, the block layer sent %u",
			 h->inst, n, h->front->blk.in_flight);
}

/* No shard has something to do before the coordinator looks at it, nor while it sleeps. */
static void check_deadlines(const struct host *h)
{
	for (unsigned k = 0; k < h->sim->opt.shards; k++) {
		const struct co_shard *sh = &h->co->shards[k];
		uint64_t at = min_u64(co_recovery_deadline(sh), co_scan_deadline(sh));
		bool awake = list_is_linked(&sh->awake);

		at = min_u64(at, min_u64(co_write_deadline(sh), co_resync_deadline(sh)));
		at = min_u64(at, co_trim_deadline(sh));
		/* otherwise it waits for the book, or for a replica */
		if (h->co->taking.knows_cuts &&
		    (!sh->history.waiting || sh->history.waiting & co_slots_usable(sh)))
			at = min_u64(at, co_history_deadline(sh));
		if (sh->phase != CO_DEAD && at < (awake ? sh->due_at : UINT64_MAX))
			sim_fail(h->sim, "co %u: shard %u has something to do earlier than it %s",
				 h->inst, sh->id, awake ? "is looked at" : "wakes");
	}
}

static void check_coordinator(const struct host *h)
{
	check_requests(h);
	check_deadlines(h);
	for (unsigned k = 0; k < h->sim->opt.shards; k++) {
		const struct co_shard *sh = &h->co->shards[k];

		for (uint8_t i = 0; i < XBD_REPLICAS_MAX && sh->phase == CO_SERVING; i++) {
			if (sh->replica[i].node == XBD_SLOT_NONE)
				continue;
			check_window(h, sh, i);
			if (co_is_synced(&sh->replica[i]))
				check_holdings(h, k, i);
		}
	}
}

static bool counts_lease_of(const struct host *h, unsigned k, const struct xbd_state *store)
{
	const struct co_shard *sh = &h->co->shards[k];

	if (sh->phase != CO_SERVING || sh->epoch >= store->prom)
		return false;
	FOR_SLOTS (sh, i) {
		const struct co_replica *r = &sh->replica[i];

		if (r->leased_at && r->leased_at + r->grant_ns > host_now(h) &&
		    uuid_equal(&r->identity.promised.store, &store->store))
			return true;
	}
	return false;
}

void coordinators_check_promise(const struct host *node, const struct xbd_send *promised)
{
	struct sim *s = node->sim;
	unsigned k = (unsigned)sim_shard_index(s, promised->shard);

	/* an old copy of a disk may not know that it ever had an owner */
	if (s->blind || k >= SHARDS_MAX || !atlas_whole(node->disk))
		return;
	for (unsigned i = HOST_CO0; i < HOSTS_MAX; i++)
		if (s->host[i].alive && s->host[i].co &&
		    counts_lease_of(&s->host[i], k, promised->body))
			sim_fail(s,
				 "invariant 11: node %u promises a newer epoch while co %u counts "
				 "its lease",
				 node->id, s->host[i].inst);
}

void coordinators_check(struct sim *s)
{
	for (unsigned i = HOST_CO0; i < HOSTS_MAX; i++) {
		if (s->host[i].alive && !s->blind)
			check_coordinator(&s->host[i]);
		if (s->host[i].alive && s->lanes)
			lanes_check(&s->host[i]);
	}
}
