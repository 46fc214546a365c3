/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Journal blocks that are missing. One is rebuilt from the echo in its successor. After a longer
 * gap, a later block tells which shards had records in it. If the end of the journal is lost, any
 * shard may have had some.
 *
 * The last block alone has no successor and looks like a write that never ended, so its loss
 * demotes nothing. It holds no promise (rule J2), and an idle store soon adds an empty block.
 */
#include <string.h>

#include "engine/core/torn.h"
#include "engine/store/internal.h"

const struct fmt_echo *gap_find_echo(const struct fmt_journal *b)
{
	const struct fmt_echo *e;

	if (b->echo < offsetof(struct fmt_journal, body) + b->used || b->echo % 8 ||
	    b->echo + sizeof(*e) > FMT_JOURNAL_END)
		return NULL;
	e = (const struct fmt_echo *)((const uint8_t *)b + b->echo);
	if (e->used % 8 || !e->unflushed || e->unflushed > b->lsn - b->durable ||
	    b->echo + sizeof(*e) + e->used + e->buckets * sizeof(uint16_t) > FMT_JOURNAL_END)
		return NULL;
	return e;
}

bool gap_rebuild_block(struct fmt_journal *b, const struct fmt_journal *next)
{
	const struct fmt_echo *e = gap_find_echo(next);
	const uint8_t *sums;

	if (!e || !STORE_RULE(J1_ECHO))
		return false;
	*b = (struct fmt_journal){.chain = e->chain, .used = e->used, .records = e->records};
	memcpy(b->body, e->body, e->used);
	sums = e->body + e->used + e->buckets * sizeof(uint16_t);
	memcpy(b->body + b->used, sums, (size_t)(next->parity - sums));
	return true;
}

void gap_note_loss(struct store *st, uint64_t lsn)
{
	struct store_finding f = {.kind = FINDING_JOURNAL_LOST, .at = lsn};
	struct replay *r = &st->recover->replay;

	if (!r->gap) /* a long gap would displace all other findings */
		st_add_finding(st, &f);
	st->recover->lost_blocks++;
	r->gap = r->gap ?: lsn;
}

/* Had the bucket a record from block `first` on? A wrapped number can only give a false yes. */
static bool was_changed(const struct fmt_journal *b, const struct fmt_echo *e, uint32_t bucket,
			uint64_t first)
{
	const uint16_t *last = (const uint16_t *)(e->body + e->used);

	return bucket < e->buckets && (uint16_t)(last[bucket] - first) < b->lsn + GROUP_MAX - first;
}

void gap_close(struct store *st, const struct fmt_journal *b)
{
	const struct fmt_echo *e = gap_find_echo(b);
	struct replay *r = &st->recover->replay;

	if (!r->gap || !e || !e->buckets)
		return;
	st->super->doubt.lacks_shards |= was_changed(b, e, 0, r->gap);
	for (uint32_t i = 0; i < st->super->shards_max && STORE_RULE(J3_BUCKETS); i++)
		if (was_changed(b, e, fmt_bucket_of(i), r->gap))
			doubt_shard(st, i);
	r->gap = 0;
}

static bool is_damaged(const struct store *st, uint64_t lsn)
{
	const struct slot_vec *damaged = &st->recover->replay.damaged;

	for (uint64_t i = 0; i < damaged->count && !st->recovery.clean; i++)
		if (damaged->at[i] == lsn % st->super->journal_blocks)
			return STORE_RULE(J4_END);
	return false;
}

/* The owners report it if that costs a write (core/torn.h). */
static void note_torn_end(struct store *st, uint64_t lsn)
{
	st_add_finding(st, &(struct store_finding){.kind = FINDING_JOURNAL_END, .at = lsn});
	for (uint32_t i = 0; i < st->shards.end; i++) {
		struct shard *sh = shard_at(st, i);
		struct xbd_state *s = &sh->page.state;

		if (!sh->known || !s->synced || s->retired)
			continue;
		torn_add(s,
			 (struct torn_note){.version = max_u64(s->comp, XBD_VER(s->synced, 0)) + 1,
					    .last = XBD_BLOCKS_END - 1});
		sh->dirty = true;
	}
}

void gap_check_end(struct store *st)
{
	struct replay *r = &st->recover->replay;
	uint64_t next = r->counted + 1;
	uint64_t proven =
		STORE_RULE(J5_AHEAD) ? max_u64(st->recover->proven_lsn, st->super->flushed_lsn) : 0;

	st->recover->no_memory |= r->damaged.failed;
	if (proven > next || (is_damaged(st, next) && is_damaged(st, next + 1)))
		gap_note_loss(st, next);
	else if (proven == next || is_damaged(st, next) || max_u64(r->torn, r->last) >= next)
		note_torn_end(st, next);
	if (r->gap)
		doubt_all(st);
	if (r->beyond && STORE_RULE(J6_SUPER)) {
		st_add_finding(st, &(struct store_finding){.kind = FINDING_SUPER_STALE});
		doubt_all(st);
	}
}
