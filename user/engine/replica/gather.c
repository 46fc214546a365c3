/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A resync sends a run as one REPAIR per block, all but the last with MORE. Adjacent blocks wait
 * for each other here, and go to the store as one operation. Each keeps its own request, for its
 * reply and in case the store refuses the run.
 */
#include <string.h>

#include "engine/replica/internal.h"

static void submit_each(struct replica *r, struct replica_request *first)
{
	struct replica_shard *sh = replica_find_shard(r, first->shard);

	for (struct replica_request *req = first; req; req = req->next_in_run)
		replica_submit_shared(r, sh, req);
}

static void handle_written(struct store_op *op)
{
	struct replica_request *run = container_of(op, struct replica_request, op);
	struct replica_request *req = run->next_in_run, *next;
	struct replica *r = op->owner;
	int res = op->res;

	replica_put_request(r, run);
	/* One block may be at fault. But none may follow a change of state that it preceded. */
	if (res && !replica_find_shard(r, req->shard)->state_busy) {
		submit_each(r, req);
		return;
	}
	for (; req; req = next) {
		next = req->next_in_run;
		req->op.res = res;
		if (!res)
			req->op.expect = req->op.ver;
		req->op.done(&req->op);
	}
}

/* NULL = no memory is free. */
static struct replica_request *make_run(struct replica *r, const struct repair_gather *g)
{
	struct replica_request *run = replica_get_request(r);
	struct store_op *op;

	if (!run)
		return NULL;
	if (!replica_get_buffer(r, run, g->count)) {
		replica_put_request(r, run);
		return NULL;
	}
	run->count = g->count;
	run->next_in_run = g->first;
	op = &run->op;
	*op = (struct store_op){.kind = STORE_REPAIR,
				.shard = g->first->shard,
				.block = g->first->block,
				.ver = UINT64_MAX,
				.run = run->u.versions,
				.buf = op->buf,
				.crc = run->crc,
				.done = handle_written,
				.owner = r};
	for (const struct replica_request *req = g->first; req; req = req->next_in_run) {
		uint32_t i = op->count++;

		run->u.versions[i] = (struct store_versions){req->op.ver, req->op.expect};
		run->crc[i] = req->crc[0];
		op->ver = min_u64(op->ver, req->op.ver);
		memcpy(op->buf + (size_t)i * XBD_BLOCK_SIZE, req->op.buf, XBD_BLOCK_SIZE);
	}
	return run;
}

static void submit_gathered(struct replica *r, struct repair_gather *g)
{
	struct replica_request *run = g->count > 1 ? make_run(r, g) : NULL;

	if (run)
		replica_submit_shared(r, replica_find_shard(r, g->first->shard), run);
	else if (g->count)
		submit_each(r, g->first);
	*g = (struct repair_gather){0};
}

void replica_submit_repair(struct replica *r, struct replica_shard *sh, struct replica_request *req,
			   bool more)
{
	struct repair_group *group = replica_group_repair(r, req, more);
	struct repair_gather *g = group ? &group->gather : NULL;
	bool fits_run = !req->op.flags && req->op.ver > req->op.expect;

	if (g && g->count && (!fits_run || req->block != g->last->block + 1))
		submit_gathered(r, g);
	req->next_in_run = NULL;
	if (!g || !fits_run) {
		replica_submit_shared(r, sh, req);
		return;
	}
	*(g->count++ ? &g->last->next_in_run : &g->first) = req;
	g->last = req;
	g->due_at = r->now + GATHER_REPAIRS_NS;
	if (!more || g->count == XBD_OP_BLOCKS)
		submit_gathered(r, g);
}

void replica_submit_gathered(struct replica *r, uint64_t due_by)
{
	for (uint32_t i = 0; i < r->ngroups; i++)
		if (r->groups[i].gather.count && r->groups[i].gather.due_at <= due_by)
			submit_gathered(r, &r->groups[i].gather);
}
