/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A shard that has lost metadata may have forgotten promises and acknowledged writes, so it must
 * not count in any quorum as the replica that it was. It is demoted and renamed, and continues like
 * a blank replica with useful contents. A replica's name is the store's UUID XOR the shard's alias.
 *
 * If a whole shard may be missing, the UUID changes too: only a store that is no member accepts a
 * shard again. The other shards then get aliases that preserve their names.
 *
 * The checkpoint repairs the evidence, so the superblock records the decision before it begins.
 */
#include <string.h>

#include "base/uuid.h"
#include "engine/core/record.h"
#include "engine/store/internal.h"

/* The first half stays: it marks the pages of this store, and identifies the disk to its peers. */
static void change_second_half(const struct store *st, struct xbd_uuid *uuid)
{
	const struct replay *r = &st->recover->replay;
	uint64_t h;

	memcpy(&h, uuid->b + 8, 8);
	/* A stale superblock repeats the boot counter, but the journal has advanced. */
	h += max_u64(r->last, r->beyond) << 24;
	h = (h ^ st->super->boot) * 0x9e3779b97f4a7c15ull;
	h = (h ^ h >> 29 ^ st->super->seed) * 0xbf58476d1ce4e5b9ull;
	h ^= h >> 32;
	memcpy(uuid->b + 8, &h, 8);
}

void doubt_shard(struct store *st, uint32_t index)
{
	bitmap_set(st->super->doubt.shards, index % FMT_DOUBT_BITS);
}

void doubt_all(struct store *st)
{
	memset(st->super->doubt.shards, 0xff, sizeof(st->super->doubt.shards));
	st->super->doubt.lacks_shards = true;
}

bool doubt_is_pending(const struct store *st)
{
	static const struct fmt_doubt none;

	return memcmp(&st->super->doubt, &none, sizeof(none)) != 0;
}

void doubt_clear_marks(struct store *st, struct shard *sh, uint32_t page, struct fmt_table *t)
{
	const struct xbd_record *rec = &sh->page.state.rec;
	uint32_t per = fmt_entries(st->super), first = page * per;
	uint32_t from = max_u64(first, rec->used), end = min_u64(first + per, XBD_BOOK_AT);
	const struct entry none = {0};

	/* The volume may have grown since a stale shard page was written. */
	if (sh->salvaged || !rec_knows_extent(rec) || from >= end)
		return;
	for (uint32_t block = from; block < end; block++) {
		const struct entry e = entry_get(st->super, t, block - first);

		if (e.ver || e.slot != SLOT_BAD)
			return;
	}
	table_change(st, sh, from, end - from, &none, TABLE_ALWAYS);
	for (uint32_t block = from; block < end; block++)
		entry_set(st->super, t, block - first, &none);
}

static void demote(struct store *st, struct shard *sh)
{
	struct store_finding f = {.kind = FINDING_SHARD_DEMOTED, .shard = sh->page.shard};
	struct xbd_state *s = &sh->page.state;

	shard_demote(st, sh);
	/* A resync compares only the tables, and the disk may have dropped data too. */
	st->super->progress.scrub =
		(struct fmt_scrub){.ended_ns = st->super->progress.scrub.ended_ns};
	if (!s->retired)
		st_add_finding(st, &f);
	if (st->read_only)
		return;
	s->store = uuid_xor(&st->super->uuid, &s->alias);
	change_second_half(st, &s->store);
	s->alias = uuid_xor(&st->super->uuid, &s->store);
}

static void keep_name(struct store *st, struct shard *sh)
{
	struct xbd_state *s = &sh->page.state;
	struct xbd_uuid store = uuid_xor(&s->store, &s->alias);

	if (uuid_zero(&store) || !uuid_equal(&store, &st->super->doubt.former))
		return;
	s->alias = uuid_xor(&s->store, &st->super->uuid);
	sh->dirty = true;
}

void doubt_apply(struct store *st)
{
	struct fmt_doubt *d = &st->super->doubt;
	/* If the superblock is stale, the store has served under the UUID of that recovery. */
	bool is_new_loss = uuid_zero(&d->former) || st->recover->replay.beyond;

	if (d->lacks_shards && is_new_loss && !st->read_only) {
		d->former = st->super->uuid;
		change_second_half(st, &st->super->uuid);
	}
	for (uint32_t i = 0; i < st->shards.end; i++) {
		struct shard *sh = shard_at(st, i);

		if (sh->damaged)
			doubt_shard(st, i);
		if (sh->salvaged && sh->known)
			salvage_promise(st, sh);
		sh->damaged = sh->salvaged = false;
		if (sh->known && bitmap_test(d->shards, i % FMT_DOUBT_BITS))
			demote(st, sh);
		else if (sh->known)
			keep_name(st, sh);
	}
}
