/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The journal when a store is opened. After scan.c has found its end, its blocks are applied in
 * order. Records that are not known to be durable count only if their data verifies.
 */
#include <string.h>

#include "engine/core/torn.h"
#include "engine/store/internal.h"

static void replay_next(struct store *st);
static void replay_blocks(struct store *st);

static struct fmt_journal *current_block(const struct store *st)
{
	const struct replay *r = &st->recover->replay;
	uint64_t i = r->lsn % st->super->journal_blocks - r->first;

	XBD_ASSERT(i < r->n);
	return (struct fmt_journal *)st->scratch[0] + i;
}

/* --- records --- */

static void lose_block(struct store *st)
{
	gap_note_loss(st, st->recover->replay.lsn);
	doubt_all(st);
}

/* A record that cannot be right, or that names something which is missing. */
static void drop_record(struct store *st, struct shard *sh)
{
	struct store_finding f = {FINDING_JOURNAL_ORPHAN, 0, st->recover->replay.lsn};

	st_add_finding(st, &f);
	if (sh)
		sh->damaged = true;
	else
		st->super->doubt.lacks_shards = true;
}

static bool is_placeholder(const struct fmt_record *rec)
{
	return !record_slot(rec) && rec->len == FMT_KEEP_LEN && rec->crc[1] == FMT_KEEP_BAD;
}

static void apply_keep(struct store *st, struct shard *sh, const struct fmt_record *rec,
		       const struct entry *e)
{
	uint64_t cut;

	memcpy(&cut, rec->more, sizeof(cut));
	st->recover->replay.has_kept = true;
	if (sh->cuts)
		table_keep(st, sh, rec->block, cut, e);
}

/* Block `i` of the record; one without data stands for `count` blocks of a table page. */
static void apply_blocks(struct store *st, struct shard *sh, const struct fmt_record *rec,
			 uint32_t i, uint32_t count, bool is_damaged)
{
	uint32_t block = rec->block + i;
	struct entry e = {.ver = rec->ver};

	if (!table_exists(st, sh, block)) {
		drop_record(st, sh);
		return;
	}
	if (!table_lacks(st, sh, block, st->recover->replay.lsn))
		return;
	if (is_damaged || is_placeholder(rec)) {
		e.slot = SLOT_BAD;
	} else if (record_slot(rec)) {
		e.slot = record_slot(rec) + i;
		e.crc = i < 2 ? rec->crc[i] : rec->more[i - 2];
		if (st->unmerged && STORE_RULE(M1_RECORDS))
			(void)slots_claim(st, e.slot);
	} else if (rec->flags & STORE_F_TRIM && rec->ver) {
		e.slot = SLOT_TRIM;
	}
	if (rec->type == REC_KEEP)
		apply_keep(st, sh, rec, &e);
	else
		table_change(st, sh, block, count, &e, rec->type == REC_REPAIR ? TABLE_ALWAYS : 0);
	/* On a page that has the repair already it lowers nothing, but must still undo a KEEP. */
	if (rec->type == REC_REPAIR && st->unmerged && st->recover->replay.has_kept)
		table_remove_kept(st, sh, block, e.ver);
}

/* All of the record, but for the blocks that are dropped. */
static void apply_record(struct store *st, struct shard *sh, const struct fmt_record *rec,
			 struct torn_blocks torn)
{
	uint32_t per = fmt_entries(st->super), dropped = torn.all & ~torn.damaged;

	XBD_ASSERT(!torn.all || record_slot(rec));
	for (uint32_t i = 0, n; i < rec->count; i += n) {
		n = record_slot(rec) ? 1 : per - (rec->block + i) % (FMT_EXT_PAGES * per) % per;
		n = min_u64(n, rec->count - i);
		if (!dropped || !(dropped >> i & 1))
			apply_blocks(st, sh, rec, i, n, torn.all && torn.all >> i & 1);
		/* If the disk has dropped the data, a table page may have the write all the same.
		 */
		else if (st->unmerged && STORE_RULE(M1_RECORDS))
			(void)slots_claim(st, record_slot(rec) + i);
	}
	shard_note_torn(sh, rec, dropped);
}

static bool has_valid_blocks(const struct store *st, const struct fmt_record *rec)
{
	if (!rec->count || rec->block >= XBD_BLOCKS_END || rec->count > XBD_BLOCKS_END - rec->block)
		return false;
	if (rec->type == REC_KEEP)
		return rec->count == 1 && rec->len == FMT_KEEP_LEN && rec->block < XBD_BOOK_AT &&
		       (!record_slot(rec) || slots_exists(st, record_slot(rec)));
	if (is_placeholder(rec))
		return rec->type == REC_REPAIR && rec->count == 1;
	if (!record_slot(rec))
		return rec->type != REC_WRITE && rec->len == sizeof(*rec);
	return rec->type != REC_ZERO && rec->count <= XBD_OP_BLOCKS &&
	       rec->len == journal_record_len(rec->count) && slots_exists(st, record_slot(rec)) &&
	       slots_exists(st, record_slot(rec) + rec->count - 1);
}

static void pass_record(struct replay *r, const struct fmt_record *rec)
{
	XBD_ASSERT(rec->len >= sizeof(*rec) && r->offset);
	r->offset += rec->len;
	r->i++;
	if (record_slot(rec) &&
	    (rec->type == REC_WRITE || rec->type == REC_REPAIR || rec->type == REC_KEEP))
		r->guard += rec->count;
}

/* The data of the current record is in st->verify. */
static void verify_data(struct store *st)
{
	struct replay *r = &st->recover->replay;
	const struct fmt_journal *b = current_block(st);
	const struct fmt_record *rec = (const struct fmt_record *)((const uint8_t *)b + r->offset);

	apply_record(st, shard_find(st, rec->shard), rec, tail_verify(st, b, rec));
	pass_record(r, rec);
	replay_blocks(st);
}

/* WRITE, ZERO, REPAIR, KEEP. True = goes on in verify_data. */
static bool replay_change(struct store *st, const struct fmt_record *rec)
{
	struct replay *r = &st->recover->replay;
	struct shard *sh = shard_find(st, rec->shard);

	if (!sh || !has_valid_blocks(st, rec)) {
		drop_record(st, sh);
		return false;
	}
	if (r->lsn <= sh->page.gen)
		return false;
	if (record_slot(rec) && r->lsn > r->durable && STORE_RULE(TAIL_VERIFY)) {
		recover_read(st, slot_offset(st, record_slot(rec)), (uint64_t)rec->count * FMT_PAGE,
			     st->verify, verify_data);
		return true;
	}
	apply_record(st, sh, rec, record_slot(rec) ? tail_find_void(r) : (struct torn_blocks){0});
	return false;
}

static void replay_extent(struct store *st, const struct fmt_record *rec)
{
	struct shard *sh = shard_find(st, rec->shard);
	bool mapped = rec->slot == FMT_EXT_MAPPED && fmt_is_mapped(st->super);
	uint32_t old;

	if (!sh || rec->block >= FMT_SHARD_EXTS || (rec->slot >= st->super->extents && !mapped)) {
		drop_record(st, sh);
		return;
	}
	if (st->recover->replay.lsn <= sh->page.gen)
		return;
	old = sh->page.ext[rec->block];
	if (old && (mapped ? !extent_is_mapped(st, old - 1) : old != rec->slot + 1)) {
		drop_record(st, sh);
		extent_forget(st, sh, rec->block);
	}
	if (mapped) {
		st->recover->no_memory |= !extent_replay_mapped(st, sh, rec->block);
		return;
	}
	extent_assign(st, rec->slot, sh, rec->block);
	extent_set_live(st, rec->slot);
}

static void replay_cut(struct store *st, const struct fmt_record *rec)
{
	struct shard *sh = shard_find(st, rec->shard);
	bool adds = rec->block == CUT_ADD || rec->block == CUT_ADD_LATE;
	uint64_t to;

	if (!sh || rec->block > CUT_UNSEAL || (adds && !cut_is_valid(rec->ver)) ||
	    !fmt_is_mapped(st->super)) {
		drop_record(st, sh);
		return;
	}
	if (st->recover->replay.lsn <= sh->page.gen)
		return;
	memcpy(&to, rec->crc, sizeof(to));
	/* a late cut is gone, but the tables may name what was kept for it */
	if (adds && !cuts_prepare(st, sh))
		st->recover->no_memory = true;
	else if (rec->block == CUT_UNSEAL && sh->cuts)
		cuts_unseal(st, sh->cuts, rec->ver, to);
	else if (rec->block != CUT_ADD_LATE || !STORE_RULE(H3_LATE_CUT))
		cuts_change(st, sh, rec->block, rec->ver, st->recover->replay.lsn);
}

/* If the record makes a new shard that has got the page of a retired one, the old one goes. */
static void forget_former(struct store *st, const struct fmt_record *rec)
{
	struct shard *old = shard_at(st, rec->slot);

	if (old->known && old->page.state.retired && rec->ver &&
	    st->recover->replay.lsn > old->page.lsn) {
		for (uint32_t i = 0; i < FMT_SHARD_EXTS; i++) /* it has none, unless damaged */
			extent_forget(st, old, i);
		shard_forget(st, old);
	}
}

static void replay_state(struct store *st, const struct fmt_record *rec)
{
	struct replay *r = &st->recover->replay;
	struct shard *sh = shard_find(st, rec->shard);
	struct xbd_state state;
	bool valid = rec->len == sizeof(*rec) + sizeof(state) && rec->slot < st->super->shards_max;

	if (valid && !sh)
		forget_former(st, rec);
	if (!valid || (!sh && shard_at(st, rec->slot)->known)) {
		drop_record(st, sh);
		return;
	}
	if (!sh) {
		sh = shard_create_at(st, rec->shard, rec->slot);
		sh->page.gen = r->lsn;
	} else if (r->lsn <= sh->page.lsn) {
		return;
	}
	memcpy(&state, rec->more, sizeof(state));
	torn_merge(&state, &sh->page.state);
	if (rec->type == REC_DROP) {
		for (uint32_t i = 0; i < FMT_SHARD_EXTS; i++)
			extent_forget(st, sh, i);
		cuts_free(st, sh);
		sh->page.gen = r->lsn;
	}
	shard_note_forgotten(st, sh, (uint32_t)rec->ver, (uint32_t)(rec->ver >> 32));
	shard_set_state(st, sh, &state);
}

/* True = goes on in verify_data. */
static bool replay_record(struct store *st, const struct fmt_record *rec)
{
	salvage_record(st, rec);
	switch (rec->type) {
	case REC_WRITE:
	case REC_ZERO:
	case REC_REPAIR:
	case REC_KEEP:
		return replay_change(st, rec);
	case REC_CUT:
		replay_cut(st, rec);
		return false;
	case REC_EXTENT:
		replay_extent(st, rec);
		return false;
	case REC_STATE:
	case REC_DROP:
		replay_state(st, rec);
		return false;
	case REC_VOID:
		return false;
	}
	lose_block(st);
	return false;
}

/* --- blocks --- */

/* An interrupted recovery may have left a valid block behind one that it has replaced. */
static bool follows(const struct replay *r, const struct fmt_journal *b)
{
	return !r->chain || !b->chain || b->chain == r->chain;
}

static void enter_block(struct store *st, const struct fmt_journal *b, uint64_t chain)
{
	struct replay *r = &st->recover->replay;

	XBD_ASSERT(!r->offset && r->lsn <= r->last);
	r->chain = chain;
	r->counted = r->lsn;
	r->offset = offsetof(struct fmt_journal, body);
	r->i = r->guard = 0;
	st->recovery.journal_blocks++;
	st->recovery.records += b->records;
}

/* False = the block is damaged, or is another one. */
static bool try_enter_block(struct store *st, struct fmt_journal *b)
{
	const struct replay *r = &st->recover->replay;
	struct store_finding f = {.kind = FINDING_JOURNAL_REPAIRED, .at = r->lsn};
	bool whole = page_is_valid(st->super, b, FMT_JOURNAL_MAGIC);

	if (!scan_is_block(st, b, r->lsn) || !follows(r, b))
		return false;
	if (!whole)
		st_add_finding(st, &f);
	gap_close(st, b);
	enter_block(st, b, (uint64_t)b->crc << 32 | (uint32_t)b->lsn);
	return true;
}

/* A missing block that was durable is a gap; any other is the end. */
static void handle_successor(struct store *st)
{
	struct fmt_journal *b = current_block(st), *next = (struct fmt_journal *)st->verify;
	struct replay *r = &st->recover->replay;
	struct store_finding f = {.kind = FINDING_JOURNAL_REBUILT, .at = r->lsn};

	if (scan_is_block(st, next, r->lsn + 1) && gap_rebuild_block(b, next) && follows(r, b)) {
		st_add_finding(st, &f);
		enter_block(st, b, next->chain);
	} else if (r->lsn <= r->flushed) {
		gap_note_loss(st, r->lsn++);
		r->chain = 0;
	} else {
		r->lsn = r->last + 1;
	}
	replay_blocks(st);
}

/* Applies the records of the block, from the current one on. False = goes on in verify_data. */
static bool replay_records(struct store *st, const struct fmt_journal *b)
{
	struct replay *r = &st->recover->replay;

	while (r->i < b->records) {
		const struct fmt_record *rec =
			(const struct fmt_record *)((const uint8_t *)b + r->offset);

		if (r->offset % _Alignof(struct fmt_record) ||
		    r->offset + sizeof(*rec) > FMT_JOURNAL_END || rec->len < sizeof(*rec) ||
		    r->offset + rec->len > FMT_JOURNAL_END) {
			lose_block(st);
			return true;
		}
		if (replay_record(st, rec))
			return false;
		pass_record(r, rec);
	}
	return true;
}

/* The blocks in the buffer. */
static void replay_blocks(struct store *st)
{
	struct replay *r = &st->recover->replay;
	uint64_t ring = st->super->journal_blocks;

	while (r->lsn <= r->last && r->lsn % ring >= r->first && r->lsn % ring < r->first + r->n) {
		struct fmt_journal *b = current_block(st);

		if (!r->offset && !try_enter_block(st, b)) {
			recover_read(st, st->super->journal_at + (r->lsn + 1) % ring * FMT_PAGE,
				     FMT_PAGE, st->verify, handle_successor);
			return;
		}
		if (!replay_records(st, b))
			return;
		if (st->unmerged)
			journal_set_previous(st, b, parity_count_guards(b, r->guard));
		r->offset = 0;
		r->lsn++;
	}
	replay_next(st);
}

/* Reads the next blocks; the ring's end is an end of the buffer, too. */
static void replay_next(struct store *st)
{
	struct replay *r = &st->recover->replay;
	uint64_t ring = st->super->journal_blocks, left;

	if (r->lsn > r->last) {
		gap_check_end(st);
		r->next(st);
		return;
	}
	XBD_ASSERT(ring > 0);
	r->first = r->lsn % ring;
	left = r->last - r->lsn + 1;
	r->n = min_u64(ring - r->first, left);
	r->n = min_u64(r->n, SCRATCH_BYTES / FMT_PAGE);
	recover_read(st, st->super->journal_at + r->first * FMT_PAGE, r->n * FMT_PAGE,
		     st->scratch[0], replay_blocks);
}

void replay_journal(struct store *st, void (*next)(struct store *st))
{
	uint64_t ckpt = st->super->ckpt_lsn;

	st->recover->replay = (struct replay){.lsn = ckpt + 1, .counted = ckpt, .next = next};
	scan_journal(st, replay_next);
}
