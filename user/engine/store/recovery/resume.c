/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The last part of an opening by the space map (table/spacemap.h): the journal continues where it
 * has ended, and the first checkpoint runs while the store serves.
 */
#include <string.h>

#include "engine/store/table/pages.h"

#define VOIDS_PER_BLOCK                                                                            \
	((FMT_JOURNAL_BODY - sizeof(struct fmt_echo)) / 2 / sizeof(struct fmt_record))
#define ROOM_PART 128u /* of the journal must remain for new records */

static uint64_t find_filled_lsn(const struct store *st)
{
	return st->recover->replay.counted +
	       (STORE_RULE(M6_FILL) ? spacemap_count_unflushed(st) : 1);
}

static bool is_intact(const struct store *st)
{
	const struct recover *r = st->recover;

	for (uint32_t i = 0; i < st->shards.end; i++) {
		const struct shard *sh = shard_at(st, i);

		for (uint32_t k = 0; sh->known && k < FMT_SHARD_EXTS; k++) {
			uint32_t ext = sh->page.ext[k];
			const struct extent *x = &st->tables->extents[ext ? ext - 1 : 0];

			if (ext && (x->shard != i + 1 || x->index != k || x->unread))
				return false;
		}
		if (sh->damaged)
			return false;
	}
	for (uint32_t ext = spacemap_first_extent(st); ext < st->super->extents; ext++)
		if (st->tables->extents[ext].shard)
			return false;
	return !r->lost_blocks && !doubt_is_pending(st) && !r->is_offline && !r->no_memory &&
	       !st->tables->deltas.no_memory && !st->history.no_memory;
}

/* Until the first checkpoint has ended, neither journal blocks nor slots become free. */
static bool has_room(const struct store *st)
{
	const struct replay *r = &st->recover->replay;
	uint64_t ring = st->super->journal_blocks, filled = find_filled_lsn(st);
	/* The first block and the last one may hold only an echo. */
	uint64_t void_blocks = max_u64(filled - r->counted, 3) - 2;

	return (r->last <= filled || !STORE_RULE(M6_FILL)) &&
	       filled + ring / ROOM_PART + 2 < st->super->ckpt_lsn + ring &&
	       r->tail.nvoids - r->tail.old_voids <= void_blocks * VOIDS_PER_BLOCK &&
	       journal_echo_len(st) <= FMT_JOURNAL_BODY &&
	       st->slots.nfree > st->super->spare + history_count_owed(st) +
					 history_count_list(&st->history) +
					 pool_count_missing(st, 0, 0);
}

static void start_serving(struct store *st)
{
	const struct replay *r = &st->recover->replay;
	uint64_t chain = st->journal.chain;

	journal_start(st, r->lsn - 1);
	st->journal.chain = chain;
	st->journal.durable_on_disk = r->durable;
	st->checkpoint.lsn = st->super->ckpt_lsn;
	st->checkpoint.wanted = st->history.leaked = true;
	st->recovery.spacemap = true;
	st->has_voids = r->tail.nvoids || store_count_findings(st, FINDING_JOURNAL_REBUILT);
	for (uint32_t i = 0; i < st->shards.end; i++) {
		struct cuts *c = shard_at(st, i)->cuts;

		if (c && c->damaged) /* the journal may have repaired it */
			cuts_want_walk(st, c, 0);
	}
	st->recover->next(st, 0);
}

/* It calls nothing durable, so a recovery that sees only some of these verifies the tail again. */
static void make_block(struct store *st, struct fmt_journal *b)
{
	struct replay *r = &st->recover->replay;
	struct fmt_record *rec = (struct fmt_record *)b->body;
	uint64_t room =
		min_u64((FMT_JOURNAL_BODY - journal_echo_len(st)) / sizeof(*rec), VOIDS_PER_BLOCK);

	memset(b, 0, FMT_PAGE);
	for (; b->records < room && r->tail.old_voids < r->tail.nvoids; b->records++) {
		const struct tail_void *v = &r->tail.voids[r->tail.old_voids++];

		*rec++ = (struct fmt_record){.type = REC_VOID,
					     .len = sizeof(*rec),
					     .block = v->offset,
					     .slot = v->torn.all,
					     .ver = v->lsn,
					     .crc = {STORE_RULE(W7_VOID) ? v->torn.damaged : 0}};
	}
	b->used = (uint16_t)(b->records * sizeof(*rec));
	journal_seal_block(st, b, r->lsn++, r->durable, NULL, 0);
	journal_set_previous(st, b, 0);
}

static void fill_journal(struct store *st, int err)
{
	const struct replay *r = &st->recover->replay;
	uint64_t ring = st->super->journal_blocks, at = r->lsn % ring;
	uint64_t n = min_u64(min_u64(find_filled_lsn(st) + 1 - r->lsn, ring - at),
			     SCRATCH_BYTES / FMT_PAGE);

	if (err) {
		st->recover->next(st, err);
		return;
	}
	if (!n) {
		start_serving(st);
		return;
	}
	for (uint64_t i = 0; i < n; i++)
		make_block(st, (struct fmt_journal *)st->scratch[0] + i);
	st_start_step(st, DISK_WRITE, st->super->journal_at + at * FMT_PAGE, st->scratch[0],
		      n * FMT_PAGE, fill_journal);
}

static void handle_provisioned(struct store *st, int err)
{
	st->recover->replay.lsn = st->recover->replay.counted + 1;
	fill_journal(st, err ?: st->recover->probe.failures ? -ENOSPC : 0);
}

static void handle_repaired(struct store *st, int err)
{
	if (err)
		st->recover->next(st, err);
	else
		recover_provision_pool(st, handle_provisioned);
}

void resume_store(struct store *st, void (*next)(struct store *st, int err))
{
	st->recover->next = next;
	if (!is_intact(st) || !has_room(st)) {
		next(st, -XBD_ECORRUPT);
		return;
	}
	(void)extents_find_free(st);
	parity_repair_slots(st, handle_repaired);
}
