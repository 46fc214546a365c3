/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/standby/written.h"

#include <string.h>

#include "engine/coordinator/state/slots.h"
#include "engine/core/record.h"

#define SHARDS_PER_POLL 16u /* a store scans all regions of a shard for its reply */

static uint64_t last_own_version(const struct co_shard *sh)
{
	return XBD_VER(sh->co->standby.cfg.epochs[sh->index], XBD_SEQ_MAX);
}

static void query_store(struct co_shard *sh, uint8_t slot, uint8_t type)
{
	const struct xbd_send s = {.type = type,
				   .sender = XBD_SLOT_NONE,
				   .shard = sh->id,
				   .ver = last_own_version(sh),
				   .ver2 = XBD_INFO_CHECKED,
				   .commit = rec_volume_tag(&sh->catalogue.volume)};

	sh->co->effects.send(sh->co->ctx, 1ull << sh->replica[slot].node, &s);
}

/* False: no store was left to query. */
static bool query_shard(struct co_shard *sh, uint64_t nodes, uint8_t skipped)
{
	bool sent = false;

	FOR_SLOTS (sh, i) {
		if (skipped >> i & 1 || !(nodes >> sh->replica[i].node & 1))
			continue;
		query_store(sh, i, XBD_T_INFO);
		sent = true;
	}
	return sent;
}

void co_written_query(struct co *co, uint64_t nodes)
{
	struct co_standby *w = &co->standby;
	uint32_t nshards = (uint32_t)min_u64(w->cfg.nepochs, co->cfg.nshards), pending = 0;

	if (!w->cfg.wrote_in || !nshards)
		return;
	if (!w->checked) {
		for (uint32_t i = 0; i < nshards && pending < SHARDS_PER_POLL; i++)
			pending += query_shard(&co->shards[i], nodes, co->shards[i].checked);
		w->checked = !pending && w->able;
	} else if (co->now >= w->check_at) { /* an owner that keeps the volume may write later */
		query_shard(&co->shards[w->next_shard++ % nshards], nodes, 0);
		w->check_at = co->now + co->lease_ns / 3;
	}
}

/* For older nodes. Without a book, only the writes of clients advance a commit point. */
static bool has_newer_commit_point(const struct co_shard *sh, const struct xbd_msg *m)
{
	struct xbd_state st;

	if (XBD_STATUS(m->h.stamp) != XBD_S_OK || m->h.block != sh->id)
		return false;
	memcpy(&st, m->body, sizeof(st));
	if (st.rec.marks & XBD_MARK_BOOK || !uuid_equal(&st.rec.volume, &sh->catalogue.volume))
		return false;
	for (unsigned i = 0; i < st.nhist && i < XBD_HISTORY_MAX; i++)
		if (st.hist[i].comp > m->h.ver && XBD_VER_SEQ(st.hist[i].comp))
			return true;
	return st.comp > m->h.ver && XBD_VER_SEQ(st.comp);
}

bool co_written_receive(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct co_standby *w = &sh->co->standby;
	struct xbd_info info;

	if (sh->index >= w->cfg.nepochs || m->h.ver != last_own_version(sh))
		return false;
	if (m->h.type == XBD_T_STATE_R) {
		w->overwritten |= has_newer_commit_point(sh, m);
	} else if (m->h.type == XBD_T_INFO_R) {
		memcpy(&info, m->body, sizeof(info));
		if (!(info.flags & XBD_INFO_CHECKED) && info.flags & XBD_INFO_STATES) {
			query_store(sh, slot, XBD_T_STATE);
			return true;
		}
		w->overwritten |= (info.flags & XBD_INFO_WRITTEN) != 0;
	} else {
		return false;
	}
	sh->checked |= bit8(slot);
	return true;
}

void co_written_reset(struct co *co)
{
	co->standby.checked = false;
	for (uint32_t i = 0; i < co->cfg.nshards; i++)
		co->shards[i].checked = 0;
}

void co_standby_check_again(struct co *co)
{
	co_written_reset(co);
	co->standby.overwritten = false;
}

bool co_standby_is_overwritten(const struct co *co)
{
	return co->standby.overwritten && XBD_RULE(S9_CHECKED);
}
