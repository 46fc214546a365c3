/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * VIEW and PEEK: any host reads a snapshot, outside of any epoch. Replies are larger than requests,
 * so the ticket keeps a recorded request from having them sent to another address.
 */
#include <string.h>

#include "engine/replica/internal.h"

static uint64_t make_ticket(const struct replica *r, const struct xbd_state *state,
			    const struct xbd_msg *m, uint64_t cut)
{
	__u64 words[7] = {m->h.shard, rec_volume_tag(&state->rec.volume), cut, r->boot};

	if (r->ops.address)
		words[4] = r->ops.address(r->ctx, m->from, (uint8_t *)&words[5]);
	else
		words[5] = m->from;
	return xbd_siphash56(&r->cfg.secret, words);
}

static const struct xbd_state *find_state(const struct replica *r, uint32_t shard)
{
	const struct xbd_state *state = replica_get_state(r, shard);

	return state && !state->retired ? state : NULL;
}

void replica_handle_view(struct replica *r, const struct xbd_msg *m)
{
	const struct xbd_state *state = find_state(r, m->h.shard);
	struct xbd_send s = {.type = XBD_T_VIEW_R,
			     .sender = XBD_SLOT_NONE,
			     .shard = m->h.shard,
			     .ver = m->h.ver,
			     .ver2 = m->h.ver2,
			     .stamp = m->h.stamp};

	if (!state || m->h.commit != rec_volume_tag(&state->rec.volume))
		s.status = XBD_S_NOSHARD;
	else if (m->h.ver2 && !replica_answers_for(r, m->h.shard, m->h.ver2))
		s.status = XBD_S_NOTWHOLE;
	else
		s.commit = make_ticket(r, state, m, m->h.ver2);
	if (s.status == XBD_S_OK && m->h.ver2)
		replica_note_reader(r, m->from);
	replica_send(r, m->from, &s);
}

static uint8_t check_peek(const struct replica *r, const struct xbd_msg *m, uint64_t cut)
{
	const struct xbd_state *state = find_state(r, m->h.shard);

	if (!state)
		return XBD_S_NOSHARD;
	if (m->h.commit != make_ticket(r, state, m, cut))
		return XBD_S_INVALID;
	if (!cut) /* the live blocks can be listed, to find damage, but only their owner reads them
		   */
		return m->h.type != XBD_T_PEEK && m->h.block < XBD_BLOCKS_END ? XBD_S_OK
									      : XBD_S_INVALID;
	if ((uint64_t)m->h.block + m->h.count > XBD_BOOK_AT || m->h.block == XBD_BOOK_AT)
		return XBD_S_INVALID;
	return replica_answers_for(r, m->h.shard, cut) ? XBD_S_OK : XBD_S_NOTWHOLE;
}

void replica_handle_peek(struct replica *r, const struct xbd_msg *m)
{
	struct replica_shard *sh = replica_find_shard(r, m->h.shard);
	bool is_regions = m->h.type == XBD_T_PEEK_REGIONS;
	uint64_t cut = is_regions ? m->h.ver : m->h.ver2;
	uint8_t status = sh ? check_peek(r, m, cut) : XBD_S_NOSHARD;
	uint8_t reply = is_regions		  ? XBD_T_REGIONS_R
			: m->h.type == XBD_T_PEEK ? XBD_T_DATA
						  : XBD_T_LIST_R;
	struct xbd_msg asked = *m;

	/* With epoch 0, no owner can take the reply for one to its own request. */
	asked.h.ver = XBD_VER_SEQ(is_regions ? m->h.stamp : m->h.ver);
	if (status != XBD_S_OK)
		replica_answer(r, &asked, m->from, reply, status);
	else if (is_regions)
		replica_start_regions(r, sh, &asked, cut);
	else if (reply == XBD_T_DATA)
		replica_start_read(r, sh, &asked);
	else
		replica_start_list(r, sh, &asked);
}
