/* SPDX-License-Identifier: BSD-2-Clause */
/* Keeps the last use of a volume (engine/core/use.h), and reports it with the shard's state. */
#include "engine/core/use.h"

#include "engine/replica/internal.h"

static void note_address(struct replica *r, struct replica_use *u, uint32_t peer)
{
	uint8_t address[16];
	uint8_t len = r->ops.address ? r->ops.address(r->ctx, peer, address) : 0;

	XBD_ASSERT(len <= sizeof(u->address));
	memset(u->address, 0, sizeof(u->address));
	if (len == 4)
		u->address[10] = u->address[11] = 0xff;
	memcpy(u->address + sizeof(u->address) - len, address, len);
	u->address_user = use_user(u->word);
}

void replica_note_use(struct replica *r, struct replica_shard *sh, const struct xbd_msg *m)
{
	uint32_t epoch = XBD_VER_EPOCH(m->h.ver);
	uint64_t use = m->h.ver2;

	if (use <= sh->use.word)
		return;
	sh->use.word = use;
	/* Maintenance only passes on the word of an earlier epoch. */
	if (use_phase(use) == USE_OPEN && use_user(use) && XBD_VER_EPOCH(use) == epoch)
		note_address(r, &sh->use, m->from);
}

static bool is_durable(const struct replica *r, const struct replica_shard *sh)
{
	const struct xbd_state *state = replica_get_state(r, sh->id);

	return !state || state->retired || use_load(state) == sh->use.word ||
	       !GUARD(USE_IS_DURABLE, true);
}

void replica_send_state(struct replica *r, const struct replica_shard *sh, uint32_t peer,
			struct xbd_send s)
{
	struct xbd_state state = *replica_get_state(r, sh->id);

	use_save(&state, sh->use.word);
	if (use_user(sh->use.word) == sh->use.address_user) {
		memcpy(&s.ver2, sh->use.address, sizeof(s.ver2));
		memcpy(&s.commit, sh->use.address + sizeof(s.ver2), sizeof(s.commit));
	}
	s.status = XBD_S_OK;
	s.block = sh->id;
	s.count = XBD_LEVEL;
	s.body = &state;
	s.body_len = sizeof(state);
	replica_send(r, peer, &s);
}

static void finish_write(struct replica *r, struct replica_shard *sh, struct replica_request *req)
{
	if (!req->op.res && req->ver)
		replica_send_state(r, sh, req->peer,
				   (struct xbd_send){.type = XBD_T_STATE_R,
						     .sender = XBD_SLOT_NONE,
						     .shard = sh->id,
						     .ver = req->ver,
						     .stamp = req->stamp});
	replica_end_state_change(r, sh, req);
}

bool replica_save_use(struct replica *r, struct replica_shard *sh, const struct xbd_msg *m)
{
	struct replica_request *req;

	if (is_durable(r, sh))
		return true;
	req = sh->promise.phase == PROMISE_NONE ? replica_begin_state(r, sh, m) : NULL;
	r->has_unsaved_use |= !req;
	if (req) {
		req->type = XBD_T_STATE;
		req->ver = m ? m->h.ver : 0;
		replica_write_state(r, sh, req, finish_write);
	}
	return false;
}

void replica_save_uses(struct replica *r)
{
	if (!r->has_unsaved_use)
		return;
	r->has_unsaved_use = false;
	for (uint32_t i = 0; i < r->nshards; i++)
		(void)replica_save_use(r, &r->shards[i], NULL);
}
