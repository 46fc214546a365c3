/* SPDX-License-Identifier: BSD-2-Clause */
/* CREATE and RETIRE: a shard comes to this store, and leaves it. */
#include <string.h>

#include "engine/replica/internal.h"

/*
 * A number is used again: the administrator names an epoch above all that any store has given up.
 * The new shard begins there, so that nothing that was sent for the old one is obeyed. Once the new
 * shard has ended, too, the same message names an epoch that is not above its own, and is refused.
 */
static bool begins_anew(const struct replica *r, const struct xbd_state *state,
			const struct xbd_msg *m)
{
	if (XBD_VER_EPOCH(m->h.ver) > 1 || !m->h.ver2 || m->h.ver2 >= XBD_EPOCH_MAX)
		return false;
	return state ? state->retired && m->h.ver2 > state->prom
		     : m->h.ver2 > store_forgotten(r->store).epoch;
}

/*
 * An administrator gives out numbers upwards. So a number that is not held, and not higher than a
 * forgotten one, is of a volume that was deleted: the message comes late, or again.
 */
static bool was_forgotten(const struct replica *r, const struct xbd_msg *m)
{
	struct store_forgotten gone = store_forgotten(r->store);

	return XBD_VER_EPOCH(m->h.ver) <= 1 && gone.epoch && m->h.shard <= gone.shard &&
	       XBD_RULE(A18_FORGOTTEN);
}

/* Does the owner of a newer epoch want back a store that has left? It starts blank, and under a new
 * name, because older records still count the one it had. */
static bool comes_back(const struct xbd_state *state, const struct xbd_msg *m)
{
	return state->retired && XBD_VER_EPOCH(m->h.ver) > state->prom;
}

static bool is_record_valid(const struct xbd_record *rec)
{
	return rec->n && rec->n <= XBD_REPLICAS_MAX && rec->w && rec->w <= rec->n &&
	       rec->bal == 1 && rec->epoch == 1;
}

/*
 * The answer if the message creates nothing, else XBD_S_OK. `state`: of the shard that this store
 * holds under the number, NULL = none.
 *
 * An owner may give a blank shard to a store that is no member: a disk that replaces a lost one. It
 * is not in sync, so it counts nowhere until it is filled. A member that lost the shard must not be
 * made to believe that it never had it. A store that has left did not lose the shard, and comes
 * back as another store, because an older record may still name it.
 */
static uint8_t check_create(const struct replica *r, const struct xbd_state *state, bool anew,
			    const struct xbd_record *rec, const struct xbd_msg *m)
{
	const struct xbd_state none = {0};
	bool blank = XBD_VER_EPOCH(m->h.ver) > 1;

	if ((state && !comes_back(state, m)) || (!state && !anew && was_forgotten(r, m)))
		return XBD_S_EXISTS;
	if (!is_record_valid(rec) || blank == (!state && replica_is_member(r, &none, rec)))
		return XBD_S_INVALID;
	return XBD_S_OK;
}

/* The answer when the store holds a shard of this number already. */
static uint8_t compare_shard(const struct xbd_state *state, const struct xbd_record *rec,
			     const struct xbd_msg *m)
{
	bool same = uuid_equal(&state->rec.volume, &rec->volume);

	if (!state->retired && !same && XBD_VER_EPOCH(m->h.ver) > 1)
		return XBD_S_CONFLICT; /* the owner must learn that it will never get the shard */
	return !state->retired && same && state->rec.gen == rec->gen ? XBD_S_OK : XBD_S_EXISTS;
}

/* The first state. `old`: of the shard that this store has left and comes back to, or NULL. */
static void fill_state(const struct replica *r, struct xbd_state *state,
		       const struct xbd_state *old, const struct xbd_record *rec,
		       const struct xbd_msg *m)
{
	XBD_ASSERT(!old || old->retired);
	memset(state, 0, sizeof(*state));
	if (old)
		memcpy(state->alias.b, &m->h.ver, sizeof(m->h.ver));
	state->store = replica_get_name(r, state);
	state->boot = r->boot;
	state->slot = XBD_SLOT_NONE;
	state->rec = *rec;
	state->prom = old ? old->prom : 1;
	if (!r->cfg.witness && XBD_VER_EPOCH(m->h.ver) <= 1) {
		state->synced = 1;
		state->comp = XBD_VER(1, 0);
		state->nlin = 1;
		state->lin[0] = 1;
	}
}

void replica_handle_create(struct replica *r, const struct xbd_msg *m)
{
	const struct xbd_state *old = replica_get_state(r, m->h.shard);
	bool anew = begins_anew(r, old, m);
	struct replica_request *req;
	struct replica_shard *sh;
	struct xbd_record rec;
	uint8_t status;

	XBD_ASSERT(m->h.type == XBD_T_CREATE && m->body_len == sizeof(rec));
	memcpy(&rec, m->body, sizeof(rec));
	if (anew)
		old = NULL;
	status = check_create(r, old, anew, &rec, m);
	if (status != XBD_S_OK) {
		if (old && status == XBD_S_EXISTS)
			status = compare_shard(old, &rec, m);
		replica_answer(r, m, m->from, XBD_T_CREATED, status);
		return;
	}
	sh = replica_add_shard(r, m->h.shard);
	if (!sh) {
		replica_answer(r, m, m->from, XBD_T_CREATED, XBD_S_NOSPACE);
		return;
	}
	req = replica_begin_state(r, sh, m);
	if (!req)
		return;
	sh->closed = XBD_VER_EPOCH(m->h.ver) <= 1;
	fill_state(r, &req->u.state, old, &rec, m);
	if (anew) {
		sh->use = (struct replica_use){0};
		req->u.state.prom = req->u.state.since = (uint32_t)m->h.ver2;
		/* as if it were in use: a RETIRE that was meant for the old shard is refused */
		sh->leased_at = r->now - (r->now - r->start_ns) % NS_MS;
	}
	req->op.block = sh->replaces;
	replica_change_state(r, sh, req);
}

/* Does the owner let go a store that its record does not name any more? */
static bool is_let_go(const struct replica *r, const struct xbd_state *state, uint32_t epoch)
{
	return state->prom == epoch && state->rec.epoch == epoch &&
	       !replica_is_member(r, state, &state->rec);
}

/*
 * The message of an administrator says when he asked for the store's INFO. If the shard was in use
 * since, it must stay: his request was refused then, or the volume was kept.
 */
static bool was_used_since(const struct replica *r, const struct replica_shard *sh,
			   const struct xbd_msg *m)
{
	return m->h.ver2 != r->info.boot || r->start_ns + m->h.commit * NS_MS < sh->leased_at;
}

/* The answer if the shard is not retired by this message, else XBD_S_OK. */
static uint8_t check_retire(const struct replica *r, const struct replica_shard *sh,
			    const struct xbd_state *state, const struct xbd_msg *m)
{
	uint32_t epoch = XBD_VER_EPOCH(m->h.ver); /* 0: an administrator, who deletes the volume */

	if (epoch && !is_let_go(r, state, epoch))
		return XBD_S_INVALID;
	if ((!epoch && (replica_is_in_use(r, sh) || was_used_since(r, sh, m))) ||
	    sh->promise.phase != PROMISE_NONE)
		return XBD_S_BUSY;
	return XBD_S_OK;
}

void replica_handle_retire(struct replica *r, const struct xbd_msg *m)
{
	struct replica_shard *sh = replica_find_shard(r, m->h.shard);
	const struct xbd_state *state = sh ? replica_get_state(r, m->h.shard) : NULL;
	struct replica_request *req;
	uint8_t status;

	XBD_ASSERT(m->h.type == XBD_T_RETIRE);
	if (!state || state->retired) {
		replica_answer(r, m, m->from, XBD_T_RETIRED, XBD_S_OK);
		return;
	}
	/* An administrator may name the volume, and must if the number was used before. */
	if (!XBD_VER_EPOCH(m->h.ver) &&
	    (state->since || (m->h.block && !uuid_zero(&state->rec.volume))) &&
	    m->h.block != (uint32_t)rec_volume_tag(&state->rec.volume)) {
		status = m->h.block ? XBD_S_OK : XBD_S_INVALID;
		replica_answer(r, m, m->from, XBD_T_RETIRED, status);
		return;
	}
	status = check_retire(r, sh, state, m);
	if (status != XBD_S_OK) {
		replica_answer(r, m, m->from, XBD_T_RETIRED, status);
		return;
	}
	if (sh->writing)
		return;
	req = replica_begin_state(r, sh, m);
	if (!req)
		return;
	replica_drop_assembly(r, sh->id);
	req->u.state.retired = 1;
	replica_change_state(r, sh, req);
}
