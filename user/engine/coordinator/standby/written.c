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

static void query_store(struct co_shard *sh, uint8_t slot)
{
	const struct xbd_send s = {.type = XBD_T_INFO,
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
		query_store(sh, i);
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

bool co_written_receive(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m)
{
	struct co_standby *w = &sh->co->standby;
	struct xbd_info info;

	if (m->h.type != XBD_T_INFO_R || sh->index >= w->cfg.nepochs ||
	    m->h.ver != last_own_version(sh))
		return false;
	memcpy(&info, m->body, sizeof(info));
	w->overwritten |= (info.flags & XBD_INFO_WRITTEN) != 0;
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
