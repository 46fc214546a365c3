/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * WRITE, ZERO, REPAIR and KEEP, the first half: take slots, table extents and space in the journal
 * (all or none), log the records, submit the data. commit.c goes on when these are written.
 */
#include <string.h>

#include "engine/store/internal.h"
#include "engine/store/repair_run.h"

/* Does every block hold this version or a newer one, durably? As far as that is known. */
static bool is_superseded(const struct store *st, const struct shard *sh, const struct store_op *op)
{
	for (uint32_t i = 0; i < op->count; i++) {
		struct entry e;

		if (!table_find_run(st, sh, op->block + i, 1, &e) || e.ver < op->ver)
			return false;
		if (cuts_separate(sh, op->block + i, op->ver, e.ver) && STORE_RULE(K3_SIDES))
			return false;
	}
	return true;
}

/* Journal bytes of an operation, at most: its runs of slots, and new extents. */
static uint32_t max_log_len(const struct store *st, const struct shard *sh,
			    const struct store_op *op)
{
	uint32_t guards = op_has_data(op) ? op->count : 0;
	uint32_t records =
		(guards ? guards : 1) + table_count_missing(st, sh, op->block, op->count);

	/* A record for each block of a large write would leave no room for the echo. */
	if (guards > XBD_OP_BLOCKS / 2 && op->kind == STORE_WRITE && STORE_RULE(REDIRECT) &&
	    slots_have_run(st, guards))
		records -= guards - 1 - journal_record_len(guards) / sizeof(struct fmt_record);
	if (op_is_repair(op)) /* the longer record of a KEEP or placeholder, and a CUT_UNSEAL */
		records += 2;
	return records * (uint32_t)sizeof(struct fmt_record) +
	       guards * (uint32_t)(sizeof(struct fmt_guard) + FMT_GUARD_MIN);
}

static void log_extents(struct store *st, struct txn *t)
{
	const struct store_op *op = t->op;
	uint32_t per = fmt_ext_blocks(st->super), last = (op->block + op->count - 1) / per;

	for (uint32_t i = op->block / per; i <= last; i++) {
		struct fmt_record *r;
		uint32_t ext;

		if (table_exists(st, t->sh, i * per))
			continue;
		r = journal_add_record(st, REC_EXTENT, op->shard, sizeof(*r));
		r->block = i;
		ext = extent_take(st, t->sh, i);
		r->slot = extent_is_mapped(st, ext) ? FMT_EXT_MAPPED : ext;
		XBD_ASSERT(t->nextents < sizeof(t->extents) / sizeof(t->extents[0]));
		t->extents[t->nextents++] = ext;
	}
}

/* Inlined for the sake of small writes. */
static inline __attribute__((always_inline)) void
log_run(struct store *st, const struct store_op *op, const struct run *run)
{
	uint32_t len = journal_record_len(run->count), n = run->count;
	const uint32_t *crc = op->crc + run->first;
	struct fmt_record *r = journal_add_record(
		st, op->kind == STORE_WRITE ? REC_WRITE : REC_REPAIR, op->shard, len);

	XBD_ASSERT(n && run->first + n <= op->count);
	r->count = run->count;
	r->block = op->block + run->first;
	record_set_slot(r, run->slot);
	r->ver = op->ver;
	memcpy(r->crc, crc, min_u64(n, 2) * sizeof(*crc));
	if (n > 2)
		memcpy(r->more, crc + 2, (n - 2) * sizeof(*crc));
	journal_add_guards(st, op->buf + (size_t)run->first * FMT_PAGE, run->count);
}

/* A record has one version, so each block of a REPAIR gets its own. */
static __attribute__((noinline)) void log_repair(struct store *st, const struct txn *t)
{
	for (const struct run *run = t->runs; run; run = run->next) {
		for (uint32_t i = 0; i < run->count; i++) {
			struct store_op one = store_op_of_block(t->op, run->first + i);

			log_run(st, &one, &(struct run){.slot = run->slot + i, .count = 1});
		}
	}
}

/* A placeholder has a length that older versions refuse: they would replay it as zeroes. */
static void log_zeroes(struct store *st, const struct store_op *op)
{
	bool repair = op->kind == STORE_REPAIR, is_bad = op->flags & STORE_F_BAD;
	struct fmt_record *r = journal_add_record(st, repair ? REC_REPAIR : REC_ZERO, op->shard,
						  is_bad ? FMT_KEEP_LEN : sizeof(*r));

	r->crc[1] = is_bad ? FMT_KEEP_BAD : 0;
	r->flags = (op->flags & ~STORE_F_BAD) | (repair ? STORE_F_ZERO : 0);
	r->count = op->count;
	r->block = op->block;
	r->ver = op->ver;
}

static void log_keep(struct store *st, const struct txn *t)
{
	const struct store_op *op = t->op;
	struct fmt_record *r = journal_add_record(st, REC_KEEP, op->shard, FMT_KEEP_LEN);

	r->count = 1;
	r->block = op->block;
	r->ver = op->ver;
	memcpy(r->more, &op->cut, sizeof(op->cut));
	if (!t->runs) {
		r->flags = op->flags & STORE_F_TRIM;
		r->crc[1] = op->flags & STORE_F_BAD ? FMT_KEEP_BAD : 0;
		return;
	}
	record_set_slot(r, t->runs->slot);
	r->crc[0] = op->crc[0];
	journal_add_guards(st, op->buf, 1);
}

/* Only with the rule switched off: the slot that the block has already. */
static bool find_same_slot(const struct store *st, const struct txn *t, uint32_t at, uint64_t *slot)
{
	struct entry e;

	if (STORE_RULE(REDIRECT) || !table_find(st, t->sh, t->op->block + at, &e) ||
	    !slot_is_real(e.slot) || e.ver >= t->op->ver)
		return false;
	*slot = e.slot & ~SLOT_BAD;
	return true;
}

/* The slot that a move asks for, unless another operation has taken it. */
static bool take_wanted_slot(struct store *st, const struct store_op *op, uint64_t *slot)
{
	*slot = op->slot;
	return op->flags & STORE_F_DEFRAG && slots_take_if_free(st, op->slot);
}

/* Slots for all blocks, in as few runs as the free space allows. */
static void take_slots(struct store *st, struct txn *t)
{
	XBD_ASSERT(op_has_data(t->op));
	for (uint32_t at = 0; at < t->op->count;) {
		struct run *run = run_get(st, t);
		uint32_t n = 1;

		XBD_ASSERT(run);
		if (!find_same_slot(st, t, at, &run->slot) &&
		    !take_wanted_slot(st, t->op, &run->slot))
			n = slots_take(st, t->op->count - at, &run->slot);
		run->first = at;
		run->count = (uint16_t)n;
		at += n;
	}
}

static void add_tags(const struct store *st, const struct store_op *op)
{
	struct tag_key k = {st->super->seed, op->shard, op->block, op->ver};
	uint8_t *data = op->buf, *end = data + (size_t)op->count * FMT_PAGE;

	XBD_ASSERT(fmt_is_tagged(st->super) || !STORE_RULE(TAG_FORMAT));
	if (!store_op_is_run(op)) {
		for (; data != end; data += FMT_PAGE, k.block++)
			tag_toggle(k, data);
		return;
	}
	for (const struct store_versions *v = op->run; data != end; data += FMT_PAGE, k.block++) {
		k.ver = v++->ver;
		tag_toggle(k, data);
	}
}

static void submit_runs(struct store *st, struct txn *t)
{
	XBD_ASSERT(t->logged && !t->ios);
	for (struct run *run = t->runs; run; run = run->next)
		t->ios++;
	for (struct run *run = t->runs; run; run = run->next) {
		run->io = (struct disk_op){
			.kind = DISK_WRITE,
			.offset = slot_offset(st, run->slot),
			.len = (uint64_t)run->count * FMT_PAGE,
			.buf = t->op->buf + (size_t)run->first * FMT_PAGE,
			.done = commit_data_written,
			.owner = st,
		};
		st_submit_io(st, &run->io);
	}
}

/* There is space for all that the operation needs. */
static void log_and_submit(struct store *st, struct txn *t)
{
	XBD_ASSERT(!t->runs && !t->logged);
	log_extents(st, t);
	table_pin(st, t->sh, t->op, true);
	t->history = t->sh->cuts ? history_count_slots(st, t->sh, t->op) : 0;
	st->history.owed_open += t->history;
	if (t->history)
		table_prefetch_history(st, t->sh, t->op->block);
	cut_log_unseal(st, t);
	if (op_has_data(t->op)) {
		take_slots(st, t);
		add_tags(st, t->op);
	}
	if (t->op->kind == STORE_WRITE)
		for (struct run *run = t->runs; run; run = run->next)
			log_run(st, t->op, run);
	else if (t->op->kind == STORE_KEEP)
		log_keep(st, t);
	else if (!t->runs)
		log_zeroes(st, t->op);
	else
		log_repair(st, t);
	journal_add_txn(st, t);
	submit_runs(st, t);
}

static struct txn *find_repair(const struct shard *sh, const struct store_op *op)
{
	LIST_FOR_EACH (struct txn, r, &sh->repairs, in_repairs)
		if (ops_overlap(r->op, op))
			return r;
	return NULL;
}

/* Replay keeps the first of two writes of one version, so the second must not end before it. */
static struct txn *find_same_write(struct shard *sh, const struct store_op *op)
{
	if (op->ver > sh->newest) {
		sh->newest = op->ver;
		return NULL;
	}
	LIST_FOR_EACH (struct txn, t, &sh->changes, in_shard)
		if (t->op->ver == op->ver && t->runs && ops_overlap(t->op, op))
			return t;
	return NULL;
}

static int check_args(const struct store_op *op)
{
	uint32_t max = op->kind == STORE_ZERO ? XBD_RANGE_BLOCKS : XBD_OP_BLOCKS;

	if (!op->count || op->count > max || op->block >= XBD_BLOCKS_END ||
	    op->count > XBD_BLOCKS_END - op->block)
		return -EINVAL;
	if (!op->ver && !op_is_repair(op))
		return -EINVAL;
	if (op->kind == STORE_KEEP && (op->ver > op->cut || op->block >= XBD_BOOK_AT))
		return -EINVAL;
	return 0;
}

/* What all three have in common. True = dealt with: refused, or parked until another has ended. */
static bool refuse_or_park(struct store *st, struct store_op *op, struct shard **out)
{
	struct shard *sh = shard_find(st, op->shard);
	struct txn *before;
	int err = check_args(op);

	if (!err && (!sh || (!sh->held && !sh->drop)))
		err = -XBD_ENOTFOUND;
	if (err) {
		st_finish_op(st, op, err);
		return true;
	}
	before = sh->drop ? sh->drop : find_repair(sh, op);
	if (before) {
		txn_park_op(before, op);
		return true;
	}
	*out = sh;
	return false;
}

bool write_start(struct store *st, struct store_op *op)
{
	struct shard *sh;
	enum space space;
	uint32_t deltas;
	struct txn *t;

	if (refuse_or_park(st, op, &sh))
		return true;
	if (is_superseded(st, sh, op)) {
		st->counters.superseded += op->count;
		st_finish_op(st, op, 0);
		return true;
	}
	t = find_same_write(sh, op);
	if (t) {
		txn_park_op(t, op);
		return true;
	}
	space = write_find_space(st, sh, op);
	if (space == SPACE_NONE) {
		st_finish_op(st, op, -ENOSPC);
		return true;
	}
	if (space == SPACE_WAIT || st->txns.busy == TXN_MAX ||
	    !runs_are_free(st, op_has_data(op) ? op->count : 0) ||
	    !journal_make_space(st, max_log_len(st, sh, op)))
		return false;
	deltas = table_reserve(st, op);
	if (!deltas)
		return false;
	t = txn_get(st, op, sh);
	t->deltas = deltas;
	log_and_submit(st, t);
	return true;
}

static bool is_valid_run(const struct store_op *op)
{
	if (op->count > XBD_OP_BLOCKS || op->flags || !op->run || !op->ver)
		return false;
	for (uint32_t i = 0; i < op->count; i++)
		if (op->run[i].ver < op->ver || op->run[i].ver <= op->run[i].expect)
			return false;
	return true;
}

bool repair_start(struct store *st, struct store_op *op)
{
	struct shard *sh;
	struct txn *t;

	if (op->kind == STORE_KEEP)
		op->count = 1;
	if (store_op_is_run(op) && !is_valid_run(op)) {
		st_finish_op(st, op, -EINVAL);
		return true;
	}
	if (refuse_or_park(st, op, &sh))
		return true;
	if (op->kind == STORE_KEEP && !cuts_find(sh, op->cut)) {
		st_finish_op(st, op, -ENODATA);
		return true;
	}
	t = txn_get(st, op, sh);
	if (!t)
		return false;
	LIST_FOR_EACH (struct txn, w, &sh->changes, in_shard) {
		if ((w->op->kind == STORE_WRITE || w->op->kind == STORE_ZERO) &&
		    ops_overlap(op, w->op))
			t->waits++;
	}
	list_prepend(&sh->repairs, &t->in_repairs);
	if (!t->waits)
		list_append(&st->txns.startable, &t->step);
	return true;
}

static void go_on(struct store *st, struct table_wait *w);

/* False = it waits for the table page. */
static bool find_entry(struct store *st, struct txn *t, uint32_t block, struct entry *e)
{
	if (table_find(st, t->sh, block, e))
		return true;
	t->ios++;
	t->wait.go = go_on;
	table_wait(st, t->sh, block, &t->wait);
	return false;
}

/* A run only raises versions, so it changes the views of all cuts from its lowest one on. */
static bool find_run_expected(struct store *st, struct txn *t)
{
	const struct store_op *op = t->op;

	for (struct entry e; t->looked_up < op->count; t->looked_up++) {
		if (!find_entry(st, t, op->block + t->looked_up, &e))
			return false;
		if (e.ver != op->run[t->looked_up].expect) {
			txn_finish(st, t, -ESTALE);
			return false;
		}
	}
	t->is_expected = true;
	return cut_find_changed(st, t, 0);
}

/* Has the block the version that the REPAIR names? Once it has, nothing else changes it until the
 * REPAIR has ended. False = the operation has ended, or waits for the block's table page or
 * history. */
static bool find_expected(struct store *st, struct txn *t)
{
	struct store_op *op = t->op;
	struct entry e;

	if (t->is_expected)
		return true;
	if (store_op_is_run(op))
		return find_run_expected(st, t);
	if (!find_entry(st, t, op->block, &e))
		return false;
	if (op->kind == STORE_KEEP)
		t->is_expected = e.ver > op->cut;
	else
		t->is_expected = e.ver == op->expect ||
				 (op->flags & STORE_F_DEFRAG && !STORE_RULE(DEFRAG_EXPECT));
	if (t->is_expected)
		return cut_find_changed(st, t, e.ver);
	op->expect = e.ver;
	txn_finish(st, t, op->kind == STORE_KEEP && e.ver == op->ver ? 0 : -ESTALE);
	return false;
}

static void go_on(struct store *st, struct table_wait *w)
{
	struct txn *t = container_of(w, struct txn, wait);

	t->ios--;
	if (st->failed)
		txn_finish(st, t, -XBD_EFAILED);
	else if (find_expected(st, t))
		list_append(&st->txns.startable, &t->step);
	history_run(st);
}

bool repair_continue(struct store *st, struct txn *t)
{
	struct store_op *op = t->op;
	enum space space;

	XBD_ASSERT(op_is_repair(op) && !t->waits);
	if (!find_expected(st, t))
		return true;
	space = write_find_space(st, t->sh, op);
	if (space == SPACE_NONE) {
		txn_finish(st, t, -ENOSPC);
		return true;
	}
	if (space == SPACE_WAIT || !runs_are_free(st, op->count) ||
	    !journal_make_space(st, max_log_len(st, t->sh, op)))
		return false;
	if (!t->deltas)
		t->deltas = table_reserve(st, op);
	if (!t->deltas)
		return false;
	log_and_submit(st, t);
	return true;
}
