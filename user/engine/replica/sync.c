/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * JOIN, SYNC and ACCEPT: what a replica's content has in common with the others'. Its epochs are in
 * `lin` (all ancestors of the content), and their commit points in `hist`.
 */
#include <string.h>

#include "engine/core/crash.h"
#include "engine/core/torn.h"
#include "engine/replica/internal.h"

static bool is_in_lineage(const uint32_t *lin, uint32_t n, uint32_t epoch)
{
	for (uint32_t i = 0; i < n && i < XBD_LINEAGE_MAX; i++)
		if (lin[i] == epoch)
			return true;
	return false;
}

/* Forgets what came after `ancestor`: its commit point, newer history, newer ancestors. */
static void roll_back(struct xbd_state *state, uint32_t ancestor)
{
	uint64_t commit_point = 0;
	uint32_t n = 0;

	XBD_ASSERT(ancestor <= state->synced);
	for (uint32_t i = 0; i < state->nhist; i++)
		if (state->hist[i].epoch == ancestor && ancestor)
			commit_point = state->hist[i].comp;
	for (uint32_t i = 0; i < state->nhist; i++)
		if (state->hist[i].epoch < ancestor)
			state->hist[n++] = state->hist[i];
	memset(state->hist + n, 0, (XBD_HISTORY_MAX - n) * sizeof(*state->hist));
	state->nhist = (uint8_t)n;
	for (n = 0; n < state->nlin && state->lin[n] != ancestor; n++)
		;
	memmove(state->lin, state->lin + n, (state->nlin - n) * sizeof(*state->lin));
	state->nlin = (uint8_t)(state->nlin - n);
	state->synced = ancestor;
	state->comp = commit_point;
}

void replica_handle_join(struct replica *r, struct replica_shard *sh, const struct xbd_msg *m)
{
	const struct xbd_state *state = replica_get_state(r, sh->id);
	uint32_t epoch = XBD_VER_EPOCH(m->h.ver);
	struct replica_request *req;
	struct xbd_join j;
	bool foreign, renamed;

	XBD_ASSERT(m->h.type == XBD_T_JOIN && m->body_len == sizeof(j));
	memcpy(&j, m->body, sizeof(j));
	foreign = state->rec.bal < epoch && !is_in_lineage(j.lin, j.nlin, state->rec.epoch);
	renamed = !uuid_zero(&j.alias) && !uuid_equal(&j.alias, &state->alias);
	if (state->synced == epoch ||
	    (state->synced == j.anc && !renamed &&
	     (!foreign || memcmp(&state->rec, &j.rec, sizeof(j.rec)) == 0))) {
		replica_answer(r, m, m->from, XBD_T_JOINED, XBD_S_OK);
		return;
	}
	if (j.anc > state->synced || (renamed && (j.anc || r->cfg.witness))) {
		replica_answer(r, m, m->from, XBD_T_JOINED, XBD_S_INVALID);
		return;
	}
	req = replica_begin_state(r, sh, m);
	if (!req)
		return;
	if (req->u.state.synced != j.anc && XBD_RULE(A6_JOIN))
		roll_back(&req->u.state, j.anc);
	torn_save(&req->u.state, torn_load(state));
	if (foreign && XBD_RULE(A14_JOIN_RECORD)) {
		req->u.state.rec = j.rec;
		crash_set_notes(req->u.state.seen, 0);
	}
	if (renamed) { /* an old copy: from now on a store that is no member, to be filled */
		req->u.state.alias = j.alias;
		req->u.state.store = replica_get_name(r, &req->u.state);
	}
	replica_change_state(r, sh, req);
}

/* Puts the epoch that the content was in sync with, and its commit point, into the history. */
static void push_history(struct xbd_state *state)
{
	uint32_t keep = state->nhist < XBD_HISTORY_MAX ? state->nhist : XBD_HISTORY_MAX - 1;

	XBD_ASSERT(state->nhist <= XBD_HISTORY_MAX);
	if (!state->synced)
		return;
	memmove(state->hist + 1, state->hist, keep * sizeof(*state->hist));
	state->hist[0] = (struct xbd_hist){.epoch = state->synced, .comp = state->comp};
	state->nhist = (uint8_t)(keep + 1);
}

/* Only ancestors of the content are of use; the others must not push them out. */
static void prune_history(struct xbd_state *state, const struct xbd_sync *sync)
{
	uint32_t n = 0;

	XBD_ASSERT(state->nhist <= XBD_HISTORY_MAX);
	for (uint32_t i = 0; i < state->nhist; i++)
		if (is_in_lineage(sync->lin, sync->nlin, state->hist[i].epoch))
			state->hist[n++] = state->hist[i];
	memset(state->hist + n, 0, (XBD_HISTORY_MAX - n) * sizeof(*state->hist));
	state->nhist = (uint8_t)n;
}

/* Can the shard be in sync from now on? Returns a status. */
static uint8_t check_sync(const struct replica *r, const struct xbd_state *state,
			  const struct xbd_sync *sync, uint32_t epoch, uint64_t boot)
{
	struct xbd_uuid name = replica_get_name(r, state);

	/* If metadata was lost, the store has taken a new name since it promised. What it was given
	 * before may be gone, and the owner does not know. */
	if (!uuid_equal(&sync->store, &name) && XBD_RULE(SYNC_UUID))
		return XBD_S_CONFLICT;
	/* An older copy of the store can promise the same epoch again. Older owners send 0. */
	if (boot && boot != r->boot && XBD_RULE(A17_SYNC))
		return XBD_S_CONFLICT;
	if (sync->nlin == 0 || sync->nlin > XBD_LINEAGE_MAX || sync->lin[0] != epoch ||
	    r->cfg.witness)
		return XBD_S_INVALID;
	return XBD_S_OK;
}

void replica_handle_sync(struct replica *r, struct replica_shard *sh, const struct xbd_msg *m)
{
	const struct xbd_state *state = replica_get_state(r, sh->id);
	uint32_t epoch = XBD_VER_EPOCH(m->h.ver);
	struct replica_request *req;
	struct xbd_sync sync;
	uint8_t status;

	XBD_ASSERT(m->h.type == XBD_T_SYNC && m->body_len == sizeof(sync));
	if (state->synced == epoch) {
		replica_answer(r, m, m->from, XBD_T_SYNCED, XBD_S_OK);
		return;
	}
	memcpy(&sync, m->body, sizeof(sync));
	status = check_sync(r, state, &sync, epoch, m->h.ver2);
	if (status != XBD_S_OK) {
		replica_answer(r, m, m->from, XBD_T_SYNCED, status);
		return;
	}
	req = replica_begin_state(r, sh, m);
	if (!req)
		return;
	prune_history(&req->u.state, &sync);
	push_history(&req->u.state);
	torn_save(&req->u.state, torn_load(state));
	req->u.state.synced = epoch;
	req->u.state.comp = XBD_VER(epoch, 0);
	req->u.state.nlin = (uint8_t)sync.nlin;
	memcpy(req->u.state.lin, sync.lin, sizeof(sync.lin));
	replica_change_state(r, sh, req);
}

void replica_handle_accept(struct replica *r, struct replica_shard *sh, const struct xbd_msg *m)
{
	const struct xbd_state *state = replica_get_state(r, sh->id);
	struct replica_request *req;
	struct xbd_accept a;

	XBD_ASSERT(m->h.type == XBD_T_ACCEPT && m->body_len == sizeof(a));
	memcpy(&a, m->body, sizeof(a));
	if (a.rec.bal == state->rec.bal) { /* it may be older than a mark, or a store's return */
		a.rec.marks |= state->rec.marks & XBD_MARKS_FOR_GOOD;
		crash_set_notes(a.seen, crash_get_away(a.seen) & crash_get_away(state->seen));
	}
	if (memcmp(&state->rec, &a.rec, sizeof(a.rec)) == 0 &&
	    memcmp(state->seen, a.seen, sizeof(a.seen)) == 0) {
		replica_answer(r, m, m->from, XBD_T_ACCEPTED, XBD_S_OK);
		return;
	}
	if (a.rec.bal != XBD_VER_EPOCH(m->h.ver)) {
		replica_answer(r, m, m->from, XBD_T_ACCEPTED, XBD_S_INVALID);
		return;
	}
	req = replica_begin_state(r, sh, m);
	if (!req)
		return;
	replica_note_use(r, sh, m);
	req->u.state.rec = a.rec;
	memcpy(req->u.state.seen, a.seen, sizeof(a.seen));
	replica_change_state(r, sh, req);
}
