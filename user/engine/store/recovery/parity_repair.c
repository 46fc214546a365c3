/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Repair by parity of the last journal blocks and their data (format.h, invariant 3). Nothing says
 * that these were ever complete, so what does not verify would count as torn by the crash. If only
 * one sector is wrong, parity makes it right. Then it does not matter whether the sector was
 * damaged later or never written.
 *
 * A slot is corrected only after the whole journal was replayed, and if the table still names it.
 * Before that, the slot may hold what a later record put there.
 */
#include <string.h>

#include "engine/store/internal.h"

struct repair {
	uint32_t shard, block;
	uint64_t slot, ver;
	uint64_t sum;	  /* of the corrected block */
	uint16_t at, len; /* the damaged piece, bytes */
	uint8_t diff[FMT_GUARD_MAX] __attribute__((aligned(8)));
};
#define REPAIRS_MAX (SCRATCH_BYTES / sizeof(struct repair))

static struct repair *repair_at(const struct store *st, uint32_t i)
{
	XBD_ASSERT(i < REPAIRS_MAX);
	return (struct repair *)st->scratch[1] + i;
}

struct journal_try {
	const struct store *st;
	const struct fmt_journal *b;
};

static bool is_journal_right(void *ctx)
{
	const struct journal_try *t = ctx;

	return page_is_valid(t->st->super, t->b, FMT_JOURNAL_MAGIC) &&
	       t->b->sum == parity_sum(0, t->b->body, sizeof(t->b->body));
}

bool parity_repair_journal(const struct store *st, struct fmt_journal *b)
{
	uint8_t diff[FMT_SECTOR] __attribute__((aligned(8))) = {0};
	struct journal_try t = {st, b};

	parity_add(diff, FMT_SECTOR, b, FMT_PAGE);
	return parity_find((uint8_t *)b, FMT_JOURNAL_END, diff, FMT_SECTOR, is_journal_right, &t) >=
	       0;
}

struct data_try {
	const struct fmt_record *rec;
	const uint8_t *data;
	const struct fmt_guard *guard;
	uint32_t i;
	uint64_t seed;
};

/* An older format may have logged the record. The sum tells whether the data must have tags. */
static bool is_crc_right(const struct data_try *t)
{
	const struct fmt_record *rec = t->rec;

	return tag_verify((struct tag_key){t->seed, rec->shard, rec->block + t->i, rec->ver},
			  UINT64_MAX, t->i < 2 ? rec->crc[t->i] : rec->more[t->i - 2], t->data);
}

/* All blocks that end in their own CRC32C have the same one, whatever the seed. */
static bool is_data_right(void *ctx)
{
	const struct data_try *t = ctx;

	return is_crc_right(t) &&
	       (parity_sum(0, t->data, FMT_PAGE) == t->guard->sum || !STORE_RULE(W1_SUM));
}

uint32_t parity_count_guards(const struct fmt_journal *b, uint32_t n)
{
	if (b->guard < FMT_GUARD_MIN || b->guard > FMT_GUARD_MAX || b->guard & (b->guard - 1u) ||
	    b->used % 8)
		return 0;
	return min_u64(n, (FMT_JOURNAL_BODY - b->used) / (sizeof(struct fmt_guard) + b->guard));
}

/* NULL = the block has no guard `n`. */
static const struct fmt_guard *find_guard(const struct fmt_journal *b, uint32_t n)
{
	if (parity_count_guards(b, n + 1) <= n)
		return NULL;
	return (const struct fmt_guard *)(b->body + b->used +
					  n * (sizeof(struct fmt_guard) + b->guard));
}

/* For a rebuilt journal block. No data matches the zeroes in the echo of an older version. */
static bool has_echo_sum(const struct fmt_journal *b, uint32_t n, const uint8_t *data)
{
	size_t at = b->used + n * sizeof(uint32_t);
	uint32_t sum = 0;

	if (!b->guard && at + sizeof(sum) <= FMT_JOURNAL_BODY)
		memcpy(&sum, b->body + at, sizeof(sum));
	return sum == fmt_echo_sum(parity_sum(0, data, FMT_PAGE)) || !STORE_RULE(W2_REBUILT);
}

/* No record says that a checkpoint has taken the slot. Its page may differ from a sparse block of
 * data in only one piece. */
static bool is_own_page(const struct store *st, const void *data)
{
	const struct fmt_page *p = data;

	return page_is_valid(st->super, p, p->magic) && STORE_RULE(W8_OWN_PAGE);
}

/* A later record names the slot, whose new data may differ from the old in only one piece. */
static void forget_repairs(struct store *st, uint64_t slot)
{
	for (uint32_t i = st->recover->nrepairs; i-- > 0;)
		if (repair_at(st, i)->slot == slot)
			*repair_at(st, i) = *repair_at(st, --st->recover->nrepairs);
}

bool parity_repair_data(struct store *st, const struct fmt_journal *b, const struct fmt_record *rec,
			uint32_t i)
{
	uint8_t *data = st->verify + (size_t)i * FMT_PAGE;
	static const uint8_t none[FMT_GUARD_MAX];
	uint8_t diff[FMT_GUARD_MAX] __attribute__((aligned(8))) = {0};
	uint32_t n = st->recover->replay.guard + i;
	struct data_try t = {rec, data, find_guard(b, n), i, st->super->seed};
	struct store_finding f = {FINDING_TAIL_REPAIRED, rec->shard, rec->block + i, rec->ver};
	struct repair *r;
	int piece;

	XBD_ASSERT(i < rec->count && i < XBD_OP_BLOCKS);
	forget_repairs(st, record_slot(rec) + i);
	if (!t.guard)
		return is_crc_right(&t) && has_echo_sum(b, n, data);
	memcpy(diff, t.guard->parity, b->guard);
	parity_add(diff, b->guard, data, FMT_PAGE);
	if (memcmp(diff, none, sizeof(diff)) == 0)
		return is_data_right(&t);
	if (st->recover->nrepairs == REPAIRS_MAX || is_own_page(st, data) ||
	    st->recover->skips_repairs)
		return false;
	piece = parity_find(data, FMT_PAGE, diff, b->guard, is_data_right, &t);
	if (piece < 0)
		return false;
	r = repair_at(st, st->recover->nrepairs++);
	*r = (struct repair){.shard = rec->shard,
			     .block = rec->block + i,
			     .sum = t.guard->sum,
			     .slot = record_slot(rec) + i,
			     .at = (uint16_t)(piece * b->guard),
			     .len = b->guard,
			     .ver = rec->ver};
	memcpy(r->diff, diff, sizeof(diff));
	st_add_finding(st, &f);
	return true;
}

/* --- the slots, when all is replayed --- */

static void repair_next(struct store *st);

/* Does the table still name what is to be corrected? Its entry is `e`. */
static bool is_current(const struct repair *r, const struct entry *e)
{
	return e->slot == r->slot && e->ver == r->ver;
}

static void handle_slot_written(struct store *st, int res)
{
	if (res) {
		st->recover->was_repair_refused = is_no_space(res) && STORE_RULE(W12_FULL);
		st->recover->slots_repaired(st, res);
		return;
	}
	st->recover->repair++;
	repair_next(st);
}

static void handle_slot_read(struct store *st)
{
	const struct repair *r = repair_at(st, st->recover->repair);

	XBD_ASSERT(r->at + r->len <= FMT_PAGE && r->len <= FMT_GUARD_MAX);
	parity_add(st->verify + r->at, r->len, r->diff, r->len);
	/* The disk gives something else than before. Its CRC would not keep reads from the slot. */
	if (st->recover->read.unread[0] || parity_sum(0, st->verify, FMT_PAGE) != r->sum) {
		handle_slot_written(st, STORE_RULE(W9_REREAD) ? -EIO : 0);
		return;
	}
	st_start_step(st, DISK_WRITE, slot_offset(st, r->slot), st->verify, FMT_PAGE,
		      handle_slot_written);
}

static void go_on(struct store *st, struct table_wait *w)
{
	XBD_ASSERT(w == &st->recover->wait);
	if (st->failed)
		st->recover->slots_repaired(st, st->fail_error);
	else
		repair_next(st);
}

static void repair_next(struct store *st)
{
	struct recover *all = st->recover;

	for (; all->repair < all->nrepairs; all->repair++) {
		const struct repair *r = repair_at(st, all->repair);
		const struct shard *sh = shard_find(st, r->shard);
		struct entry e = {.slot = r->slot, .ver = r->ver};

		if (sh && !st->unmerged && !table_find(st, sh, r->block, &e)) {
			all->wait.go = go_on;
			table_wait(st, sh, r->block, &all->wait);
			return;
		}
		/* history may name the slot */
		if (!sh || !(is_current(r, &e) || (sh->cuts && !slots_is_free(st, r->slot))))
			continue;
		recover_read(st, slot_offset(st, r->slot), FMT_PAGE, st->verify, handle_slot_read);
		return;
	}
	all->slots_repaired(st, 0);
}

void parity_repair_slots(struct store *st, void (*next)(struct store *st, int err))
{
	if (st->read_only) {
		next(st, 0);
		return;
	}
	st->recover->slots_repaired = next;
	st->recover->repair = 0;
	repair_next(st);
}

void parity_repair_read(const struct store *st, uint64_t slot, uint64_t ver, uint8_t *data)
{
	XBD_ASSERT(st->read_only);
	for (uint32_t i = 0; i < st->recover->nrepairs && STORE_RULE(W10_READ_ONLY); i++) {
		const struct repair *r = repair_at(st, i);

		if (r->slot == slot && r->ver == ver)
			parity_add(data + r->at, r->len, r->diff, r->len);
	}
}
