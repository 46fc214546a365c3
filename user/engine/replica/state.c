/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Changes of a shard's durable state. At most one per shard is being written; a message that
 * arrives meanwhile is dropped, and its sender asks again.
 */
#include <string.h>

#include "engine/core/use.h"
#include "engine/replica/crash.h"
#include "engine/replica/internal.h"

/* Other members may remember the start that wrote the state last, so the state keeps it, too. */
static void remember_start(const struct replica *r, struct xbd_state *state)
{
	XBD_ASSERT(r->boot);
	if (state->boot == r->boot)
		return;
	if (state->boot) {
		memmove(state->starts + 1, state->starts,
			(XBD_STARTS - 1) * sizeof(state->starts[0]));
		state->starts[0] = state->boot;
	}
	state->boot = r->boot;
}

struct replica_request *replica_begin_state(struct replica *r, struct replica_shard *sh,
					    const struct xbd_msg *m)
{
	const struct xbd_state *state = replica_get_state(r, sh->id);
	struct replica_request *req = sh->state_busy ? NULL : replica_get_request(r);

	if (!req)
		return NULL;
	req->shard = sh->id;
	if (m) {
		req->type = m->h.type;
		req->ver = m->h.ver;
		req->stamp = m->h.stamp;
		req->peer = m->from;
	}
	if (state) {
		req->u.state = *state;
		req->u.state.comp = sh->commit_point;
	} else {
		memset(&req->u.state, 0, sizeof(req->u.state));
	}
	req->u.state.store = replica_get_name(r, &req->u.state);
	remember_start(r, &req->u.state);
	replica_note_release(sh, &req->u.state);
	return req;
}

static void handle_written(struct store_op *op)
{
	struct replica_request *req = container_of(op, struct replica_request, op);
	struct replica *r = op->owner;
	struct replica_shard *sh = replica_find_shard(r, req->shard);

	XBD_ASSERT(sh && sh->state_busy);
	sh->state_busy = false;
	if (op->res) {
		r->counters.disk_errors++;
		replica_report(r, REPLICA_EVENT_DISK, req->shard, (uint64_t)-op->res);
	} else {
		sh->state_written_at = r->now;
	}
	req->state_written(r, sh, req);
}

void replica_write_state(struct replica *r, struct replica_shard *sh, struct replica_request *req,
			 void (*written)(struct replica *r, struct replica_shard *sh,
					 struct replica_request *req))
{
	const struct xbd_state *old = replica_get_state(r, sh->id), *new = &req->u.state;

	XBD_ASSERT(!sh->state_busy && req->shard == sh->id);
	XBD_ASSERT(!old || new->prom >= old->prom); /* invariant 1 of proto/replication.md */
	XBD_ASSERT(new->synced <= new->prom);	    /* invariant 2 */
	XBD_ASSERT(new->nlin <= XBD_LINEAGE_MAX);
	XBD_ASSERT(new->nhist <= XBD_HISTORY_MAX);
	/* What was admitted under the old state must not reach the store after the new one. */
	if (req->type || !old || new->prom != old->prom) {
		replica_submit_gathered(r, UINT64_MAX);
		fair_release(&r->fair, r->now);
	}
	if (GUARD(DIRECT_STATE, true))
		replica_stop_direct(r, sh);
	use_save(&req->u.state, GUARD(USE_IS_DURABLE, sh->use.word));
	sh->state_busy = true;
	req->state_written = written;
	req->op.kind = req->type == XBD_T_RETIRE ? STORE_DROP : STORE_STATE;
	req->op.shard = sh->id;
	req->op.state = new;
	req->op.done = handle_written;
	req->op.owner = r;
	store_submit(r->store, &req->op);
}
