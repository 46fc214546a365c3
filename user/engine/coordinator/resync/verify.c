/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/resync/verify.h"

#include <string.h>

#include "engine/coordinator/history/query.h"
#include "engine/coordinator/state/cuts.h"
#include "engine/coordinator/state/slots.h"

#define VALID_NS (60 * NS_S) /* without a request: the next one is of another command */

/* One shard at a time, with one region in flight, so that clients keep most of the disk. */
static void begin_next_shard(struct co *co)
{
	co->verify = (struct co_verify){0};
	for (struct co_shard *sh = co->shards; sh < co->shards + co->cfg.nshards; sh++) {
		if (!sh->verify.slot || sh->verify.is_done || co->now >= sh->verify.valid_until)
			continue;
		co->verify.sh = sh;
		return;
	}
}

bool co_verify_request(struct co_shard *sh, uint8_t slots)
{
	struct co_verify_request *r = &sh->verify;
	struct co *co = sh->co;
	bool is_new = !(r->slot & slots) || co->now >= r->valid_until;

	XBD_ASSERT(slots);
	if (is_new)
		*r = (struct co_verify_request){.slot = slots & (uint8_t)-slots};
	r->valid_until = co->now + VALID_NS;
	if (!r->is_done && (!co->verify.sh || (is_new && co->verify.sh == sh)))
		begin_next_shard(co);
	return r->is_done;
}

static void take_regions(struct co_verify *v, const struct xbd_msg *m)
{
	v->count = m->h.count;
	v->taken = 0;
	if (v->count) {
		memcpy(v->region, m->body, v->count * sizeof(*v->region));
		v->from = v->region[v->count - 1] + 1;
	}
	if (!v->count || !(m->h.flags & XBD_F_MORE))
		v->from = XBD_REGIONS_END;
}

/* The cuts from the highest version of a view on see the same blocks as that view. */
static void take_list(struct co_verify *v, const struct xbd_msg *m)
{
	const struct co_shard *sh = v->sh;
	uint64_t highest = XBD_STATUS(m->h.stamp) == XBD_S_OK ? 0 : v->cut;
	uint32_t rank;

	for (uint32_t at = 0; at < m->body_len; at += sizeof(struct xbd_list_entry)) {
		struct xbd_list_entry e;

		memcpy(&e, m->body + at, sizeof(e));
		highest = max_u64(highest, e.ver);
	}
	rank = co_cuts_rank(sh, min_u64(highest, v->cut ?: UINT64_MAX));
	v->cut = 0;
	if (rank && v->region[v->taken] < XBD_BOOK_AT / XBD_REGION_BLOCKS)
		v->cut = sh->history.cut[rank - 1].version;
	v->taken += !v->cut;
	sh->co->n.compared_regions++;
}

bool co_verify_receive(struct co_shard *sh, const struct xbd_msg *m)
{
	struct co_verify *v = &sh->co->verify;
	uint8_t status = XBD_STATUS(m->h.stamp);

	if (v->sh != sh || m->h.ver != v->query.number ||
	    (m->h.type == XBD_T_LIST_R) != (v->taken < v->count))
		return false;
	if (status != XBD_S_OK && !(status == XBD_S_NOTWHOLE && v->cut))
		return true; /* it is retransmitted */
	v->query = (struct co_query){0};
	if (m->h.type == XBD_T_LIST_R)
		take_list(v, m);
	else
		take_regions(v, m);
	return true;
}

void co_verify_tick(struct co *co)
{
	struct co_verify *v = &co->verify;
	struct co_shard *sh = v->sh;
	struct xbd_send s = {.type = XBD_T_REGIONS, .block = v->from};

	sh->verify.is_done = v->taken == v->count && v->from >= XBD_REGIONS_END;
	if (sh->verify.is_done || co->now >= sh->verify.valid_until) {
		begin_next_shard(co);
		return;
	}
	if (sh->phase != CO_SERVING || !(co_slots_synced(sh) & sh->verify.slot)) {
		v->query = (struct co_query){.at = co->now + CTL_MAX_NS};
		return;
	}
	if (XBD_VER_EPOCH(v->query.number) != sh->epoch)
		v->query.number = 0;
	if (v->taken < v->count)
		s = (struct xbd_send){.type = XBD_T_LIST,
				      .block = v->region[v->taken] * XBD_REGION_BLOCKS,
				      .ver2 = v->cut,
				      .commit = XBD_LIST_VERIFY};
	XBD_ASSERT(sh->verify.slot);
	co_query_send(sh, (uint8_t)first_bit(sh->verify.slot), &v->query, s);
}

uint64_t co_verify_deadline(const struct co *co)
{
	return co->verify.sh ? co->verify.query.at : UINT64_MAX;
}
