/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/state/acked.h"

#include "engine/coordinator/state/dirty.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/slots.h"

enum { HIGHEST, LAST };

void co_acked_note_complete(const struct co_op *op)
{
	struct co_acked_write *w = op->sh->acked.write;

	w[LAST] = (struct co_acked_write){.version = op->version, .block = op->block};
	if (op->version > w[HIGHEST].version)
		w[HIGHEST] = w[LAST];
}

static bool check(struct co_shard *sh, bool held)
{
	if (held || !XBD_RULE(A17_ACKED))
		return true;
	if (!sh->acked.missing)
		co_report(sh, CO_EVENT_WRITES_MISSING, XBD_SLOT_NONE, sh->recovery.served_epoch);
	sh->acked.missing = true;
	return false;
}

bool co_acked_check_epoch(struct co_shard *sh, uint32_t epoch)
{
	return check(sh, epoch >= sh->recovery.served_epoch);
}

void co_acked_mark_regions(struct co_shard *sh, uint8_t voters)
{
	for (unsigned k = HIGHEST; k <= LAST; k++) {
		const struct co_acked_write *w = &sh->acked.write[k];

		FOR_SLOTS (sh, i)
			if ((voters >> i & 1) && w->version > sh->recovery.commit_point)
				co_dirty_mark(sh, i, w->block, 1);
	}
}

bool co_acked_check_block(struct co_shard *sh, uint32_t block, uint64_t version)
{
	bool held = true;

	for (unsigned k = HIGHEST; k <= LAST; k++) {
		const struct co_acked_write *w = &sh->acked.write[k];

		held &= w->block != block || w->version <= version ||
			w->version <= sh->recovery.commit_point;
	}
	return check(sh, held);
}

void co_acked_end_epoch(struct co_shard *sh)
{
	uint8_t current = 0;

	if (sh->phase != CO_SERVING)
		return;
	FOR_BITS (i, co_slots_synced(sh))
		current |= sh->replica[i].dirty.count ? 0 : bit8(i);
	FOR_WRITES (sh, op)
		if (op->phase == OP_COMPLETE)
			current &= op->write.acked;
	sh->acked.behind = (uint8_t)~current;
}

bool co_acked_covers(const struct co_shard *sh, uint64_t version)
{
	return version <= sh->acked.write[HIGHEST].version;
}

void co_acked_note_served(struct co_shard *sh)
{
	sh->acked.missing = false;
}

uint64_t co_acked_find_commit_point_among(const struct co_shard *sh, uint8_t slots, uint32_t epoch)
{
	const struct xbd_record *from = &sh->recovery.from;
	uint64_t point = 0;

	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++) {
		const struct xbd_state *st = &sh->replica[i].identity.promised;

		if (!(slots >> i & 1) || !co_is_member(sh, from->member, &from->witness, i))
			continue;
		if (st->synced == epoch)
			point = max_u64(point, st->comp);
		for (unsigned k = 0; k < st->nhist; k++)
			if (st->hist[k].epoch == epoch)
				point = max_u64(point, st->hist[k].comp);
	}
	return point;
}

uint64_t co_acked_find_commit_point(const struct co_shard *sh, uint32_t epoch)
{
	return co_acked_find_commit_point_among(sh, UINT8_MAX, epoch);
}
