/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Replies to REPAIR. A reply for each block would put 3 % of a refill on the owner's link, so the
 * REPAIRs of a run, which have the flag MORE, share one. A failure is always reported alone.
 */
#include "base/bits.h"
#include "engine/replica/internal.h"

/* A reply waits at most so long for the rest of its run. */
#define HOLD_NS (5 * NS_MS - GATHER_REPAIRS_NS)

uint16_t replica_get_held_us(const struct replica *r, uint64_t since)
{
	uint64_t us = ((r->ops.now ? r->ops.now(r->ctx) : r->now) - since) / 1000;

	return (uint16_t)min_u64(us, XBD_HELD_MAX_US);
}

static struct repair_group *find_group(struct replica *r, const struct replica_request *req)
{
	for (uint32_t i = 0; i < r->ngroups; i++) {
		struct repair_group *g = &r->groups[i];

		if (g->ver == req->ver && g->shard == req->shard &&
		    g->region == req->block / XBD_REGION_BLOCKS)
			return g;
	}
	return NULL;
}

struct repair_group *replica_group_repair(struct replica *r, struct replica_request *req, bool more)
{
	struct repair_group *g = find_group(r, req);

	if (!g && more && r->ngroups < REPAIR_GROUPS) {
		g = &r->groups[r->ngroups++];
		*g = (struct repair_group){.ver = req->ver,
					   .first_at = r->now,
					   .shard = req->shard,
					   .region = req->block / XBD_REGION_BLOCKS};
	}
	if (!g)
		return NULL;
	req->grouped = true;
	g->writing++;
	g->more = more;
	return g;
}

void replica_answer_repair(struct replica *r, const struct replica_request *req, uint8_t status)
{
	struct repair_group *g = req->grouped ? find_group(r, req) : NULL;
	struct xbd_send s = {
		.type = XBD_T_REPAIRED,
		.sender = replica_get_slot(r, req->shard),
		.status = status,
		.count = replica_get_held_us(r, req->active_at),
		.shard = req->shard,
		.block = req->block,
		.ver = req->ver,
		.ver2 = req->op.expect,
		.stamp = req->stamp,
	};

	if (g)
		g->writing--;
	if (!g || status != XBD_S_OK) {
		replica_send(r, req->peer, &s);
		return;
	}
	if (!g->done)
		g->due_at = r->now + HOLD_NS;
	g->done |= bit64(req->block % XBD_REGION_BLOCKS);
	g->peer = req->peer;
	g->stamp = req->stamp;
}

static void answer_group(struct replica *r, struct repair_group *g)
{
	struct xbd_send s = {
		.type = XBD_T_REPAIRED,
		.sender = replica_get_slot(r, g->shard),
		.count = replica_get_held_us(r, g->first_at),
		.shard = g->shard,
		.block = g->region * XBD_REGION_BLOCKS,
		.ver = g->ver,
		.commit = g->done,
		.stamp = g->stamp,
	};

	g->done = 0;
	replica_send(r, g->peer, &s);
}

void replica_flush_repaired(struct replica *r)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < r->ngroups; i++) {
		struct repair_group *g = &r->groups[i];

		if (g->done && (r->now >= g->due_at || (!g->more && !g->writing)))
			answer_group(r, g);
		if (g->done || g->writing)
			r->groups[kept++] = *g;
	}
	r->ngroups = kept;
}

uint64_t replica_get_repaired_deadline(const struct replica *r)
{
	uint64_t at = UINT64_MAX;

	for (uint32_t i = 0; i < r->ngroups; i++) {
		const struct repair_group *g = &r->groups[i];

		if (g->done)
			at = min_u64(at, g->due_at);
		if (g->gather.count)
			at = min_u64(at, g->gather.due_at);
	}
	return at;
}
