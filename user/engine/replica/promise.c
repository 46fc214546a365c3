/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Promises. A promise is answered when (1) every operation accepted before it has ended, so that
 * the listing contains it, (2) it is durable, (3) XDP's fence is up, (4) the read lease of the
 * former owner has run out. From the moment it is asked for, messages of older epochs change
 * nothing.
 *
 *   NONE -> DRAIN -> WRITE -> LEASE -> answered, NONE
 */
#include <string.h>

#include "engine/core/use.h"
#include "engine/replica/crash.h"
#include "engine/replica/internal.h"

static uint64_t encode_write_age(const struct replica *r, const struct replica_shard *sh)
{
	uint64_t age =
		sh->written_at ? min_u64(1 + (r->now - sh->written_at) / NS_MS, UINT32_MAX) : 0;

	return age << XBD_PROMISED_AGE_SHIFT;
}

static void answer_promise(struct replica *r, struct replica_shard *sh, uint32_t peer, uint64_t ver,
			   uint64_t stamp, uint8_t status)
{
	struct xbd_state state = *replica_get_state(r, sh->id);
	struct xbd_send s = {
		.type = XBD_T_PROMISED,
		.status = status,
		.sender = state.slot,
		.shard = sh->id,
		.ver = ver,
		.ver2 = XBD_PROMISED_FEATURES | XBD_LEVEL << XBD_LEVEL_SHIFT |
			disk_report_encode(r->disk) | encode_write_age(r, sh) |
			(replica_has_crashed(r, sh) ? XBD_PROMISED_CRASHED : 0),
		.commit = r->cfg.lease_ms,
		.stamp = stamp,
		.body = &state,
		.body_len = sizeof(state),
	};

	state.store = replica_get_name(r, &state);
	state.comp = sh->commit_point;
	use_save(&state, sh->use.word);
	replica_send(r, peer, &s);
}

static void finish_write(struct replica *r, struct replica_shard *sh, struct replica_request *req)
{
	struct promise *p = &sh->promise;

	XBD_ASSERT(p->phase == PROMISE_WRITE);
	if (req->op.res) {
		p->phase = PROMISE_NONE; /* not given */
	} else {
		XBD_ASSERT(replica_get_state(r, sh->id)->prom == p->epoch);
		r->ops.fence(r->ctx, sh->id, p->epoch);
		replica_report(r, REPLICA_EVENT_PROMISED, sh->id,
			       (uint64_t)p->peer << 32 | p->epoch);
		replica_drop_assembly(r, sh->id);
		p->phase = PROMISE_LEASE;
		replica_continue_promise(r, sh);
	}
	replica_end_state_change(r, sh, req);
}

static void write_promise(struct replica *r, struct replica_shard *sh)
{
	struct promise *p = &sh->promise;
	struct replica_request *req = replica_begin_state(r, sh, NULL);

	if (!req) { /* its sender may never retransmit it */
		r->promises_at = min_u64(r->promises_at, r->now + NS_MS);
		return;
	}
	XBD_ASSERT(p->phase == PROMISE_DRAIN);
	req->type = XBD_T_PROMISE;
	req->u.state.prom = p->epoch;
	req->u.state.owner = p->owner;
	req->u.state.slot = p->slot;
	p->phase = PROMISE_WRITE;
	replica_write_state(r, sh, req, finish_write);
}

void replica_continue_promise(struct replica *r, struct replica_shard *sh)
{
	struct promise *p = &sh->promise;

	if (p->phase == PROMISE_DRAIN && (sh->writing == 0 || !XBD_RULE(A8_DRAIN)) &&
	    !sh->state_busy)
		write_promise(r, sh);
	if (p->phase == PROMISE_LEASE &&
	    (r->now >= sh->lease_until || sh->lease_epoch == p->epoch || !XBD_RULE(A9_WAIT))) {
		p->phase = PROMISE_NONE;
		if (!replica_was_released_since(sh, p->ver)) {
			sh->heard_at = r->now;
			sh->closed = false;
		}
		if (sh->lease_epoch != p->epoch) /* whoever rested in an older epoch is fenced */
			sh->rests_until = 0;
		(void)replica_set_owner_peer(sh, p->ver, p->peer);
		answer_promise(r, sh, p->peer, p->ver, p->stamp, XBD_S_OK);
	}
	if (p->phase == PROMISE_LEASE && sh->lease_until < r->promises_at)
		r->promises_at = sh->lease_until;
}

void replica_tick_promises(struct replica *r)
{
	if (r->now < r->promises_at)
		return;
	r->promises_at = UINT64_MAX;
	for (uint32_t i = 0; i < r->nshards; i++)
		if (r->shards[i].promise.phase != PROMISE_NONE)
			replica_continue_promise(r, &r->shards[i]);
}

void replica_end_state_change(struct replica *r, struct replica_shard *sh,
			      struct replica_request *req)
{
	XBD_ASSERT(!sh->state_busy);
	replica_put_request(r, req);
	replica_continue_promise(r, sh);
}

static void refuse_promise(struct replica *r, const struct xbd_msg *m, uint32_t promised)
{
	XBD_ASSERT(promised >= XBD_VER_EPOCH(m->h.ver));
	r->counters.stale++;
	replica_answer_stale(r, m, promised);
}

static struct promise make_promise(const struct xbd_msg *m, const struct xbd_promise *body,
				   enum promise_phase phase)
{
	return (struct promise){
		.phase = phase,
		.epoch = XBD_VER_EPOCH(m->h.ver),
		.peer = m->from,
		.owner = body->owner,
		.slot = body->slot,
		.stamp = m->h.stamp,
		.ver = m->h.ver,
	};
}

static void start_promise(struct replica *r, struct replica_shard *sh, const struct xbd_msg *m,
			  const struct xbd_promise *body)
{
	const struct xbd_state *state = replica_get_state(r, sh->id);

	XBD_ASSERT(XBD_VER_EPOCH(m->h.ver) > state->prom && !state->retired);
	if (sh->promise.phase == PROMISE_WRITE)
		return; /* it is asked for again soon */
	/* An owner need not wait for its own lease. The lease of an older epoch is another owner's:
	 * it still runs, though the promise has changed hands since. */
	if (sh->lease_epoch == state->prom && uuid_equal(&state->owner, &body->owner))
		sh->lease_until = 0;
	sh->promise = make_promise(m, body, PROMISE_DRAIN);
	if (GUARD(DIRECT_PROMISE, true))
		replica_stop_direct(r, sh);
	replica_drop_assembly(r, sh->id); /* older operations cannot be completed any more */
	replica_continue_promise(r, sh);
}

/*
 * The owner of this epoch means the store as it was before it started. By now it may have been
 * replaced by an older copy of itself, so nothing that was meant for the other is taken. The owner
 * learns of it, and asks for a promise in a new epoch.
 */
void replica_refuse_unpromised(struct replica *r, struct replica_shard *sh, const struct xbd_msg *m)
{
	r->counters.unpromised++;
	if (m->h.type == XBD_T_LEASE && XBD_VER_EPOCH(m->h.ver) == sh->promised_before &&
	    !replica_was_released_since(sh, m->h.ver))
		replica_extend_lease(r, sh, m); /* granted before the start, and renewed */
	if (replica_may_refuse(r, sh, m))
		replica_answer(r, m, m->from, XBD_T_LEASED, XBD_S_INVALID);
}

/*
 * Is the message for the volume that has the shard? Its number may have been another volume's
 * before. And other clusters have the same numbers: a disk of theirs may be put in here by mistake.
 * A tag of 0 is from an older version, which does not know that numbers are used again.
 */
static bool is_for_volume(const struct xbd_state *state, uint64_t tag)
{
	uint64_t own = rec_volume_tag(&state->rec.volume);

	return tag == own || (!state->since && (!tag || !own)) || !XBD_RULE(A19_VOLUME);
}

/* The epoch for which the promise is refused, because another owner has it; 0 = none. */
static uint32_t find_conflict(const struct replica_shard *sh, const struct xbd_state *state,
			      uint32_t epoch, const struct xbd_uuid *owner)
{
	const struct promise *p = &sh->promise;

	if (epoch < state->prom ||
	    (epoch == state->prom && !uuid_equal(&state->owner, owner) && XBD_RULE(A10_OWNER)))
		return state->prom;
	if (p->phase != PROMISE_NONE &&
	    (epoch < p->epoch || (epoch == p->epoch && !uuid_equal(&p->owner, owner))))
		return p->epoch;
	return 0;
}

void replica_handle_promise(struct replica *r, const struct xbd_msg *m)
{
	struct replica_shard *sh = replica_find_shard(r, m->h.shard);
	const struct xbd_state *state = sh ? replica_get_state(r, m->h.shard) : NULL;
	uint32_t epoch = XBD_VER_EPOCH(m->h.ver), conflict;
	struct xbd_promise body;

	XBD_ASSERT(m->h.type == XBD_T_PROMISE && m->body_len == sizeof(body));
	memcpy(&body, m->body, sizeof(body));
	if (!state || !is_for_volume(state, m->h.ver2)) {
		r->counters.no_shard++;
		replica_answer(r, m, m->from, XBD_T_PROMISED, XBD_S_NOSHARD);
		return;
	}
	if (state->retired) {
		answer_promise(r, sh, m->from, m->h.ver, m->h.stamp, XBD_S_MOVED);
		return;
	}
	if (rec_has_book(&state->rec) && !(m->h.commit & XBD_KNOWS_BOOKS) && XBD_RULE(K14_MARK)) {
		replica_answer(r, m, m->from, XBD_T_PROMISED, XBD_S_INVALID);
		return;
	}
	conflict = find_conflict(sh, state, epoch, &body.owner);
	if (conflict) {
		refuse_promise(r, m, conflict);
	} else if (epoch > state->prom &&
		   (sh->promise.phase == PROMISE_NONE || epoch > sh->promise.epoch)) {
		start_promise(r, sh, m, &body);
	} else if (sh->promise.phase == PROMISE_DRAIN) {
		replica_continue_promise(r, sh); /* there was no memory to write it before */
	} else if (epoch <= sh->promised_before && XBD_RULE(A17_START)) {
		replica_refuse_unpromised(r, sh, m);
	} else if (sh->promise.phase == PROMISE_NONE) {
		sh->promise = make_promise(m, &body, PROMISE_LEASE);
		replica_continue_promise(r, sh);
	}
}
