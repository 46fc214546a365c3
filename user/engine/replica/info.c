/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * INFO: what the store is, how full, and who has a shard of it. STATE: which shards it holds.
 * REVISION: the newest metadata that it has seen.
 */
#include <string.h>

#include "engine/core/record.h"
#include "engine/replica/crash.h"
#include "engine/replica/internal.h"

#define WATCHED_NS (5 * NS_S) /* a standby polls at least every 2 s */

/* In one pass, as status sends an INFO for each shard. Returns the highest shard number. */
static uint32_t count_shards(const struct replica *r, struct xbd_info *info)
{
	uint32_t highest = store_forgotten(r->store).shard;

	info->ended = store_forgotten(r->store).epoch;
	for (uint32_t i = 0; i < r->nshards; i++) {
		const struct xbd_state *state = replica_get_state(r, r->shards[i].id);

		highest = max_u64(r->shards[i].id, highest);
		if (state && state->retired)
			info->ended = max_u64(state->prom, info->ended);
		else if (state)
			info->shards++;
	}
	return highest;
}

static bool is_joining(const struct xbd_state *state)
{
	bool is_member = false, was_member = false;

	for (unsigned i = 0; i < XBD_REPLICAS_MAX; i++) {
		is_member |= uuid_equal(&state->rec.member[i], &state->store);
		was_member |= uuid_equal(&state->rec.base[i], &state->store);
	}
	return state->slot != XBD_SLOT_WITNESS && !(is_member && was_member);
}

/* How the shard is that was asked for: so an administrator learns whether any host has it open, and
 * which stores lack something of it, without taking it from anybody. */
static void describe_shard(struct replica *r, uint32_t id, struct xbd_info *info,
			   struct xbd_send *s)
{
	const struct replica_shard *sh = replica_find_shard(r, id);
	const struct xbd_state *state = sh ? replica_get_state(r, id) : NULL;
	uint64_t since = sh && sh->heard_at ? sh->heard_at : r->start_ns;
	uint64_t quiet_ms = (r->now - since) / NS_MS;

	XBD_ASSERT(r->now >= since);
	info->flags |= XBD_INFO_SHARD | XBD_INFO_RELAYS;
	if (!state || state->retired)
		return;
	info->flags |= XBD_INFO_HELD | (is_joining(state) ? XBD_INFO_JOINING : 0);
	info->flags |= rec_has_book(&state->rec) ? XBD_INFO_BOOK : 0;
	info->flags |= replica_wants_comparison(r, sh) ? XBD_INFO_COMPARE : 0;
	info->flags |= replica_has_crashed(r, sh) ? XBD_INFO_CRASHED : 0;
	info->flags |= replica_holds_wanted_space(r, sh) ? XBD_INFO_HOLDS_SPACE : 0;
	if (replica_is_in_use(r, sh) || sh->promise.phase != PROMISE_NONE)
		info->flags |= XBD_INFO_OWNED;
	else if (sh->closed)
		info->flags |= XBD_INFO_CLOSED;
	info->promised = state->prom;
	info->quiet_ms = quiet_ms < UINT32_MAX ? (uint32_t)quiet_ms : UINT32_MAX;
	s->ver2 |= XBD_VER(state->synced, 0);
	s->commit = sh->commit_point;
}

static void describe_owner(struct replica *r, const struct replica_shard *sh, struct xbd_info *info)
{
	if (!r->ops.address || sh->owner_peer == NO_PEER)
		return;
	memset(info->name, 0, sizeof(info->name));
	info->name[0] = (char)r->ops.address(r->ctx, sh->owner_peer, (uint8_t *)info->name + 1);
	info->flags |= XBD_INFO_OWNER;
}

static uint32_t check_writes(const struct replica *r, const struct xbd_hdr *h)
{
	const struct xbd_record *rec = &replica_get_state(r, h->shard)->rec;
	/* Maintenance may flatten a clone, which writes blocks but changes no content. */
	bool had_clients = rec->idle_epoch != rec->epoch || rec->idle_since > XBD_VER_EPOCH(h->ver);

	if (h->commit == rec_volume_tag(&rec->volume) && had_clients &&
	    store_holds_above(r->store, h->shard, h->ver))
		return XBD_INFO_CHECKED | XBD_INFO_WRITTEN;
	return XBD_INFO_CHECKED;
}

/* Standbys poll with a bare INFO. Commands that poll set flags in `ver2`. */
static void note_standby(struct replica *r, const struct xbd_hdr *h)
{
	struct replica_shard *sh = replica_find_shard(r, h->shard);

	if (sh && !h->block && !h->ver && !h->ver2)
		sh->watched_until = r->now + WATCHED_NS;
}

void replica_handle_info(struct replica *r, const struct xbd_msg *m)
{
	struct xbd_info info = {.boot = r->info.boot};
	struct store_info now;
	struct xbd_send s = {
		.type = XBD_T_INFO_R,
		.sender = XBD_SLOT_NONE,
		.shard = m->h.shard,
		.block = count_shards(r, &info),
		.ver2 = r->cfg.start_id,
		.ver = m->h.ver,
		.stamp = m->h.stamp,
		.body = &info,
		.body_len = sizeof(info),
	};

	store_info(r->store, &now);
	info.store = now.uuid;
	info.cluster = now.cluster;
	info.blocks = now.slots;
	info.blocks_free = now.slots_free;
	info.flags = XBD_INFO_REUSES | XBD_INFO_STATES | (r->cfg.witness ? XBD_INFO_WITNESS : 0) |
		     (now.failed ? XBD_INFO_FAILED : 0) | (now.no_space ? XBD_INFO_NOSPACE : 0);
	info.flags |= XBD_INFO_BOOKS | XBD_INFO_REVISES | (r->disk.hung ? XBD_INFO_HUNG : 0);
	info.machine = r->cfg.machine;
	info.alive_ms = (r->now - r->start_ns) / NS_MS;
	info_set_name(&info, r->cfg.name);
	if (m->h.block == XBD_INFO_STOP_WAITING)
		replica_stop_waiting(r, &m->h);
	describe_shard(r, m->h.shard, &info, &s);
	note_standby(r, &m->h);
	if (host_is_notice(m->h.block))
		replica_note_shutdown(r, m);
	if (!m->h.block && m->h.ver2 & XBD_INFO_OWNER && info.flags & XBD_INFO_OWNED)
		describe_owner(r, replica_find_shard(r, m->h.shard), &info);
	if (!m->h.block && m->h.ver2 & XBD_INFO_CHECKED && info.flags & XBD_INFO_HELD)
		info.flags |= check_writes(r, &m->h);
	if (!m->h.shard && r->ops.find_room && !r->cfg.witness && !(info.flags & XBD_INFO_HELD)) {
		info.flags |= XBD_INFO_RESERVE;
		s.commit = now.slots_free - store_free_space(r->store) / XBD_BLOCK_SIZE +
			   replica_count_reserve(r);
	}
	if (r->ops.administer)
		r->ops.administer(r->ctx, &m->h, &info);
	replica_send(r, m->from, &s);
}

void replica_handle_state(struct replica *r, const struct xbd_msg *m)
{
	struct xbd_send s = {
		.type = XBD_T_STATE_R,
		.status = XBD_S_NOSHARD,
		.sender = XBD_SLOT_NONE,
		.shard = m->h.shard,
		.ver = m->h.ver,
		.stamp = m->h.stamp,
	};

	for (uint32_t id = m->h.shard; id < XBD_SHARDS_MAX; id++) {
		const struct xbd_state *state = r->index[id] ? replica_get_state(r, id) : NULL;
		struct replica_shard *sh = replica_find_shard(r, id);

		if (!state)
			continue;
		if (m->h.ver2 && m->h.ver2 == m->h.ver && id == m->h.shard &&
		    m->h.commit == rec_volume_tag(&state->rec.volume)) {
			replica_note_use(r, sh, m);
			if (!replica_save_use(r, sh, m))
				return;
		}
		replica_send_state(r, sh, m->from, s);
		return;
	}
	replica_send(r, m->from, &s);
}

/* What the store kept for another cluster counts as no revision. */
void replica_handle_revision(struct replica *r, const struct xbd_msg *m)
{
	bool is_durable;
	struct xbd_revision offer, kept = *store_revision(r->store, &is_durable);
	struct store_info now;
	struct xbd_send s = {
		.type = XBD_T_REVISION_R,
		.status = is_durable ? XBD_S_OK : XBD_S_BUSY,
		.sender = XBD_SLOT_NONE,
		.shard = m->h.shard,
		.ver = m->h.ver,
		.stamp = m->h.stamp,
		.body = &kept,
		.body_len = sizeof(kept),
	};

	XBD_ASSERT(m->h.type == XBD_T_REVISION && m->body_len == sizeof(offer));
	memcpy(&offer, m->body, sizeof(offer));
	store_info(r->store, &now);
	if (!uuid_equal(&kept.cluster, uuid_zero(&offer.cluster) ? &now.cluster : &offer.cluster))
		memset(&kept, 0, sizeof(kept));
	if (now.failed) {
		s.status = XBD_S_IO;
	} else if (!uuid_zero(&now.cluster) && !uuid_equal(&now.cluster, &offer.cluster)) {
		s.status = XBD_S_INVALID;
	} else if (offer.number > kept.number && xbd_revision_includes(&offer, &kept)) {
		store_set_revision(r->store, &offer);
		kept = offer;
		s.status = XBD_S_BUSY;
	}
	replica_send(r, m->from, &s);
}
