/* SPDX-License-Identifier: BSD-2-Clause */
/* Reads the whole journal ring before the replay: where does it end, and what is durable? */
#include "engine/store/internal.h"

static bool is_valid(const struct store *st, struct fmt_journal *b)
{
	if (!page_is_valid(st->super, b, FMT_JOURNAL_MAGIC) && !parity_repair_journal(st, b))
		return false;
	return b->durable < b->lsn && b->lsn < FMT_LSN_END && b->used <= FMT_JOURNAL_BODY &&
	       (!b->echo || gap_find_echo(b));
}

bool scan_is_block(const struct store *st, struct fmt_journal *b, uint64_t lsn)
{
	return is_valid(st, b) && b->lsn == lsn;
}

static void scan_block(struct store *st, const struct fmt_journal *b)
{
	const struct fmt_echo *e = gap_find_echo(b);
	struct replay *r = &st->recover->replay;

	if (b->lsn > st->super->ckpt_lsn + st->super->journal_blocks) {
		r->beyond = max_u64(r->beyond, b->lsn);
		return;
	}
	r->last = max_u64(r->last, b->lsn);
	r->durable = max_u64(r->durable, b->durable);
	r->flushed = max_u64(r->flushed, e ? b->lsn - e->unflushed : b->durable);
	tail_scan_records(st, b->lsn, b->body, b->used);
	if (e && b->lsn - 1 > st->super->ckpt_lsn)
		tail_scan_records(st, b->lsn - 1, e->body, e->used);
}

/*
 * A torn block begins like its old or its new content, and a provisioned ring had zeroes. A
 * misplaced write may be a journal block of a store inside a volume.
 */
static bool is_garbage(const struct store *st, const struct fmt_journal *b)
{
	bool is_foreign = b->uuid8 != st->super->uuid8 && STORE_RULE(J7_FOREIGN);

	return st->super->placed && b->magic && (b->magic != FMT_JOURNAL_MAGIC || is_foreign);
}

static void scan_next(struct store *st);

static void scan_blocks(struct store *st)
{
	struct replay *r = &st->recover->replay;

	for (uint64_t i = 0; i < r->n; i++) {
		struct fmt_journal *b = (struct fmt_journal *)st->scratch[0] + i;

		if (!is_valid(st, b)) {
			if (is_garbage(st, b) || bitmap_test(st->recover->read.unread, i))
				slot_vec_add(&r->damaged, r->first + i);
			else if (b->lsn % st->super->journal_blocks == r->first + i &&
				 b->uuid8 == st->super->uuid8)
				r->torn = max_u64(r->torn, b->lsn);
		} else if (b->lsn <= st->super->ckpt_lsn) {
			continue;
		} else if (b->lsn % st->super->journal_blocks == r->first + i) {
			scan_block(st, b);
		} else { /* misplaced */
			slot_vec_add(&r->damaged, r->first + i);
		}
	}
	r->first += r->n;
	scan_next(st);
}

static void scan_next(struct store *st)
{
	struct replay *r = &st->recover->replay;

	r->n = min_u64(st->super->journal_blocks - r->first, SCRATCH_BYTES / FMT_PAGE);
	if (r->n)
		recover_read(st, st->super->journal_at + r->first * FMT_PAGE, r->n * FMT_PAGE,
			     st->scratch[0], scan_blocks);
	else
		r->scanned(st);
}

void scan_journal(struct store *st, void (*next)(struct store *st))
{
	struct replay *r = &st->recover->replay;

	r->last = r->durable = r->flushed = st->super->ckpt_lsn;
	r->tail.void_lsn[0] = UINT64_MAX;
	r->scanned = next;
	scan_next(st);
}
