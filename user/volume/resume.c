/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A repair or a snapshot opens a volume whose owner is silent, and so fences that owner. An owner
 * that is no standby therefore holds its requests when it is fenced, and reads the stores' records:
 *
 *	ARMED -> CHECKING	it is fenced
 *	CHECKING -> REOPENING	no record shows another user: it stands by until the volume is free
 *	REOPENING -> ARMED	it serves again
 *	any -> OFF		an export, a program, a rollback or a receive has had the volume
 *
 * The records only keep it from disturbing a successor. Safety comes from the promises of its new
 * epoch, which name the last epoch with clients, and from the rules of every standby
 * (engine/block/hold.c).
 */
#include <string.h>

#include "base/time.h"
#include "engine/core/record.h"
#include "engine/core/rules.h"
#include "volume/private.h"

#define QUERY_NS      (20 * NS_MS)
#define SLOW_QUERY_NS NS_S
#define RECORD_NS     (3 * NS_S) /* a successor that lives has stored its record by then */

void volume_query_stores(struct volume *vol)
{
	struct volume_resume *r = &vol->resume;
	uint64_t now = volume_now(vol);
	struct co_shard_status s;

	if (now < r->query_at)
		return;
	r->query_at = now + (r->state == RESUME_CHECKING ? QUERY_NS : SLOW_QUERY_NS);
	if (!co_shard_status(vol->co, 0, &s) || s.phase == CO_SERVING) {
		r->retired = 0;
		return;
	}
	for (unsigned k = 0; k < XBD_REPLICAS_MAX; k++)
		if (s.replica[k].node < vol->nnodes)
			volume_co_ops.send(vol, 1ull << s.replica[k].node,
					   &(struct xbd_send){.type = XBD_T_STATE,
							      .sender = XBD_SLOT_NONE,
							      .shard = s.id});
}

void volume_receive_state(struct volume *vol, const struct xbd_msg *m)
{
	const struct co_shard_config *first = vol->cfg->shards;
	struct volume_resume *r = &vol->resume;
	struct xbd_state st = {0};
	bool is_known;

	if (m->h.shard != first->id)
		return;
	if (XBD_STATUS(m->h.stamp) == XBD_S_OK && m->h.block == first->id)
		memcpy(&st, m->body, sizeof(st));
	is_known = uuid_equal(&st.rec.volume, &vol->cfg->uuid);
	vol->standby.is_dropped |= !is_known || st.retired;
	if (is_known && st.retired && m->from < NET_PEERS_MAX) { /* a deletion takes no new epoch */
		r->retired |= 1ull << vol->node_of_peer[m->from] % 64;
		r->has_moved |= __builtin_popcountll(r->retired) > st.rec.n / 2;
	}
	if (!is_known || st.rec.epoch <= r->epoch || rec_gen_is_older(st.rec.gen, first->rec.gen))
		return;
	r->has_moved |= st.retired != 0;
	if (st.rec.idle_epoch != st.rec.epoch || st.rec.idle_since > r->epoch)
		r->was_used = true;
	else
		r->was_maintained |= st.prom == st.rec.epoch;
}

void volume_arm_resume(struct volume *vol)
{
	bool is_standby = vol->blk.holds_when_fenced && !vol->resume.state;

	vol->resume = (struct volume_resume){.epoch = vol->resume.epoch};
	if (is_standby || !XBD_RULE(O5_KEEP_OWNER))
		return;
	vol->resume.state = RESUME_ARMED;
	vol->blk.holds_when_fenced = true;
}

void volume_stay_fenced(struct volume *vol)
{
	vol->resume.state = RESUME_OFF;
	vol->blk.holds_when_fenced = false;
	if (!co_is_fenced(vol->co))
		co_abandon(vol->co);
	handover_give_up(&vol->handover);
	vol->phase_changed = true;
	volume_wake(vol);
	volume_log_fenced(vol);
}

bool volume_run_resume(struct volume *vol)
{
	struct volume_resume *r = &vol->resume;
	bool owns = vol->handover.role == HANDOVER_SERVING && vol->blk.holds_when_fenced;
	uint64_t waited_ns;

	if (owns && r->has_moved && !co_is_fenced(vol->co))
		co_abandon(vol->co); /* stores that have left the shard fence nobody */
	if (r->state == RESUME_ARMED && co_is_fenced(vol->co)) {
		r->state = RESUME_CHECKING;
		r->fenced_ns = r->query_at = volume_now(vol);
	}
	if (owns || volume_is_resuming(vol))
		volume_query_stores(vol);
	if (!volume_is_resuming(vol))
		return true;
	waited_ns = volume_now(vol) - r->fenced_ns;
	if (r->was_used || (vol->has_queue && blk_waiters(&vol->blk).any &&
			    waited_ns > 2 * RECORD_NS + vol->queue.patience_ns)) {
		volume_stay_fenced(vol);
		return false;
	}
	r->may_reopen |= r->was_maintained || waited_ns > RECORD_NS;
	return r->may_reopen;
}
