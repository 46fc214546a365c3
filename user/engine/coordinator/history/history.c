/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/history/history.h"

#include "engine/coordinator/history/fill.h"
#include "engine/coordinator/recovery/salvage.h"
#include "engine/coordinator/history/sync.h"
#include "engine/coordinator/history/take.h"
#include "engine/coordinator/state/awake.h"
#include "engine/coordinator/state/cuts.h"
#include "engine/core/rules.h"
#include "engine/coordinator/state/slots.h"

static bool is_active(const struct co_shard *sh)
{
	return co_has_history(sh) && sh->phase == CO_SERVING && co_cuts_are_known(sh->co);
}

void co_history_tick(struct co_shard *sh)
{
	if (!is_active(sh))
		return;
	co_take_seal(sh);
	if (sh->members.reseal)
		co_cuts_reseal(sh);
	co_salvage_tick(sh);
	co_fill_tick(sh);
	co_cut_sync_tick(sh);
}

uint64_t co_history_deadline(const struct co_shard *sh)
{
	return is_active(sh) ? min_u64(co_cut_sync_deadline(sh), co_fill_deadline(sh)) : UINT64_MAX;
}

static void read_cuts(struct co_shard *sh)
{
	struct co *co = sh->co;
	struct co_history *h = &sh->history;
	uint64_t next = co->effects.next_cut(co->ctx, sh->index, 0);

	for (uint32_t i = 0; next || i < h->ncuts;) {
		uint64_t held = i < h->ncuts ? h->cut[i].version : UINT64_MAX;

		if (next && next <= held) {
			if (!co_cuts_insert(sh, next))
				return;
			for (uint8_t slot = 0; next < held && slot < XBD_REPLICAS_MAX; slot++)
				co_cuts_relist(sh, slot, next);
			next = co->effects.next_cut(co->ctx, sh->index, next);
			i++;
		} else if (co_cuts_is_pending(sh, held)) {
			i++;
		} else {
			co_cuts_remove(sh, &h->cut[i]);
		}
	}
}

void co_cuts_changed(struct co *co, uint64_t now_ns)
{
	XBD_ASSERT(now_ns >= co->now && co->effects.next_cut);
	co->now = now_ns;
	co->taking.knows_cuts = true;
	for (uint32_t i = 0; i < co->cfg.nshards && co->shards[i].history.cut; i++) {
		read_cuts(&co->shards[i]);
		co->shards[i].history.look_at = now_ns;
		co_wake(&co->shards[i]);
	}
}

void co_keep_stray_cuts(struct co *co, bool keeps)
{
	for (uint32_t i = 0; i < co->cfg.nshards && co->taking.keeps_strays && !keeps; i++)
		for (uint8_t slot = 0; slot < XBD_REPLICAS_MAX; slot++)
			co_cuts_relist(&co->shards[i], slot, 0);
	co->taking.keeps_strays = keeps && XBD_RULE(C18_RECORD);
}

bool co_is_syncing_cuts(const struct co *co)
{
	for (const struct co_shard *sh = co->shards; sh < co->shards + co->cfg.nshards; sh++)
		if (is_active(sh) && co_cut_sync_is_busy(sh))
			return true;
	return false;
}

int co_find_book(const struct co *co)
{
	return co->confirmed == CO_CONFIRMED ? co_has_book(co->shards) : -EAGAIN;
}

/* The record keeps its ballot: a mark is never removed, and an opening adopts those of all
 * promises. */
static void mark_shard(struct co_shard *sh)
{
	sh->catalogue.marks |= XBD_MARK_BOOK;
	sh->record.marks |= XBD_MARK_BOOK;
	sh->recovery.accepted = 0;
	sh->recovery.seen_request = sh->request_number;
	co_wake(sh);
}

int co_add_book(struct co *co, uint64_t now_ns)
{
	bool is_done = true;

	XBD_ASSERT(now_ns >= co->now && co->cfg.books);
	co->now = now_ns;
	if (co->fenced)
		return -XBD_EFENCED;
	if (co->confirmed != CO_CONFIRMED || !co_is_serving(co))
		return -EINPROGRESS;
	for (struct co_shard *sh = co->shards; sh < co->shards + co->cfg.nshards; sh++) {
		if (!rec_has_book(&sh->record))
			mark_shard(sh);
		is_done &= co_is_accepted(sh);
	}
	return is_done ? 0 : -EINPROGRESS;
}
