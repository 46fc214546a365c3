/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Reports to the stores of the first shard that this host uses the volume, or has closed it. Unlike
 * RELEASE, the report is acknowledged, and is valid after a fence.
 */
#include "engine/coordinator/use.h"

#include "base/guard.h"
#include "base/minmax.h"
#include "base/time.h"
#include "engine/core/record.h"
#include "sys/config/host_name.h"
#include "volume/plan.h"
#include "volume/private.h"

#define RETRY_NS  (20 * NS_MS)
#define REPORT_NS (300 * NS_MS)
#define DONE_NS	  (10 * NS_S) /* it has no reply, and the owner may be restarting */

void volume_init_use(struct volume *vol)
{
	const struct volume_config *cfg = vol->cfg;
	char host[HOST_NAME_BYTES];

	vol->use.has_client = false;
	if (cfg->takes_use)
		co_use_take(vol->co);
	if (cfg->opener != OPEN_MAINTENANCE && !cfg->receives)
		co_use_set_user(vol->co, use_make_user(host_name_find(cfg->conf, host),
						       cfg->conf->run_dir, cfg->program));
}

static void send_report(struct volume *vol)
{
	struct volume_use *u = &vol->use;
	uint64_t next = volume_now(vol) + (u->reported ? RETRY_NS : DONE_NS / 50);
	struct xbd_send m = co_use_make_done(vol->co);
	struct co_shard_status s;

	u->send_at = next < u->until ? next : 0;
	if (!co_shard_status(vol->co, 0, &s))
		return;
	if (u->reported)
		m = (struct xbd_send){.type = XBD_T_STATE,
				      .sender = XBD_SLOT_NONE,
				      .shard = s.id,
				      .ver = u->reported,
				      .ver2 = u->reported,
				      .commit = rec_volume_tag(&vol->cfg->uuid)};
	for (unsigned k = 0; k < XBD_SLOTS; k++)
		if (s.replica[k].node < vol->nnodes && !(u->confirmed >> s.replica[k].node & 1))
			volume_co_ops.send(vol, 1ull << s.replica[k].node, &m);
}

static void begin_report(struct volume *vol, uint64_t word)
{
	struct volume_use *u = &vol->use;

	u->reported = word;
	u->confirmed = 0;
	u->until = volume_now(vol) + (word ? REPORT_NS : DONE_NS);
	send_report(vol);
}

bool volume_receive_use(struct volume *vol, uint8_t node, const struct xbd_msg *m)
{
	struct volume_use *u = &vol->use;
	struct xbd_state st;
	uint64_t word = 0;

	XBD_ASSERT(m->h.type == XBD_T_STATE_R && node < CO_NODES_MAX);
	if (!u->reported || m->h.ver != u->reported || m->h.shard != vol->cfg->shards->id)
		return false;
	u->confirmed |= 1ull << node;
	if (XBD_STATUS(m->h.stamp) != XBD_S_OK || m->h.block != m->h.shard)
		return true;
	memcpy(&st, m->body, sizeof(st));
	if (u->is_ending && use_load(&st) > u->reported)
		word = GUARD(FORMER_USER_WITHDRAWS, co_use_withdraw(vol->co, use_load(&st)));
	if (word) {
		u->closing = word;
		begin_report(vol, word);
		return true;
	}
	if (2 * __builtin_popcountll(u->confirmed) > st.rec.n + rec_has_witness(&st.rec))
		u->send_at = 0;
	return true;
}

/* A standby cannot close the volume any more, so it lets the owner do that. */
static void follow_clients(struct volume *vol)
{
	struct volume_use *u = &vol->use;
	bool is_attached = blk_count_clients(&vol->blk, 1) || vol->handover.device ||
			   GUARD(PARKED_STANDBY_STAYS, u->clients_stay);

	if (!u->reported && (is_attached || !vol->stands_by))
		u->send_at = 0;
	if (u->was_attached && !is_attached && vol->stands_by && !u->is_ending &&
	    GUARD(STANDBY_GIVES_UP_USE, !vol->cfg->program))
		begin_report(vol, 0);
	if (!u->reported && u->send_at && volume_is_blind(vol))
		u->until = volume_now(vol) + DONE_NS;
	u->was_attached = is_attached;
}

/* The source of a migration has written too, but before it handed the volume over. */
static bool has_writer(const struct volume *vol)
{
	return !GUARD(OLD_WRITE_TAKES_NO_USE, !co_use_has_written(vol->co)) &&
	       blk_has_writer(&vol->blk);
}

/* The clients of another user continue after a reader, so it closes nothing for them. */
static bool has_user(const struct volume *vol)
{
	return (vol->cfg->program || blk_count_clients(&vol->blk, 1)) &&
	       !GUARD(READER_LEAVES_USE, co_use_is_foreign(vol->co) && !has_writer(vol));
}

void volume_run_use(struct volume *vol)
{
	struct volume_use *u = &vol->use;

	follow_clients(vol);
	if (u->send_at && volume_now(vol) >= u->send_at)
		send_report(vol);
	if (u->has_client || u->is_ending || vol->cfg->receives ||
	    !(co_use_is_given_up(vol->co) || has_user(vol)) || !co_is_serving(vol->co))
		return;
	u->has_client = true;
	if (co_use_is_own(vol->co))
		return;
	co_use_take(vol->co);
	begin_report(vol, co_use_word(vol->co, USE_OPEN));
}

void volume_remember_use(struct volume *vol)
{
	vol->use.closing = max_u64(vol->use.closing, co_use_closing_word(vol->co));
}

bool volume_use_is_own(const struct volume *vol)
{
	return co_use_is_own(vol->co);
}

void volume_leave_open(struct volume *vol)
{
	vol->use.clients_stay = true;
}

bool volume_close_use(struct volume *vol)
{
	struct volume_use *u = &vol->use;
	bool has_clients = u->clients_stay || (vol->blk.in_flight && !vol->cfg->program);

	u->is_ending = true;
	co_use_end(vol->co, has_clients);
	if (GUARD(PARKED_READER_STAYS, has_clients))
		co_use_stay_foreign(vol->co);
	volume_remember_use(vol);
	if (GUARD(CLOSE_WITHOUT_CLIENTS, has_clients) || !u->closing || vol->cfg->receives ||
	    vol->cfg->opener == OPEN_MAINTENANCE || !GUARD(CLOSE_IS_ACKNOWLEDGED, true))
		return true;
	if (u->reported != u->closing) /* a resync may have begun another epoch */
		begin_report(vol, u->closing);
	return !u->send_at;
}

bool volume_close_is_lost(const struct volume *vol)
{
	return vol->use.closing && vol->use.reported == vol->use.closing && !vol->use.confirmed;
}
