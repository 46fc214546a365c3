/* SPDX-License-Identifier: BSD-2-Clause */
/* The public calls: create and free, submit, kick, close. */
#include "engine/store/store.h"

#include <stdlib.h>

#include "engine/store/internal.h"

#define TABLE_CACHE_BYTES (256ull << 20)
#define SWEEP_PAGES	  16u /* table pages of dropped shards that one kick works on */

/* False = no space now, ask again. */
static bool start_op(struct store *st, struct store_op *op)
{
	if (op_is_change(op) && thin_holds_changes(st))
		return false;
	switch (op->kind) {
	case STORE_WRITE:
	case STORE_ZERO:
		return write_start(st, op);
	case STORE_REPAIR:
	case STORE_KEEP:
		return repair_start(st, op);
	case STORE_CUT:
		return cut_start(st, op);
	case STORE_STATE:
		return shard_start_state(st, op);
	case STORE_DROP:
		return shard_start_drop(st, op);
	case STORE_READ:
		return read_start(st, op);
	case STORE_LIST:
		return list_start(st, op);
	case STORE_REGIONS:
		st_finish_op(st, op, query_regions(st, op));
		return true;
	}
	st_finish_op(st, op, -EINVAL);
	return true;
}

/* Errors that come before the store has a copy of the operation's state. */
static int check_submit(struct store *st, struct store_op *op)
{
	if (st->read_only && op_is_change(op))
		return -EROFS;
	op->more = 0;
	return op_has_state(op) ? st_copy_state(st, op) : 0;
}

void store_submit(struct store *st, struct store_op *op)
{
	struct op_queue *q = op->kind == STORE_READ ? &st->reads : &st->changes;
	bool in_order = op->kind != STORE_LIST && op->kind != STORE_REGIONS;
	int err = check_submit(st, op);

	XBD_ASSERT(st->phase == PHASE_OPEN && op->done);
	st->submitted++;
	if (err) {
		op->res = err;
		QUEUE_PUSH(&st->finished, op);
	} else if (st->failed) {
		st_finish_op(st, op, -XBD_EFAILED);
	} else if (op->cut && (op->kind == STORE_READ || op->kind == STORE_LIST)) {
		view_op_submit(st, op);
	} else if ((in_order && (q->first || !list_is_empty(&st->txns.startable))) ||
		   !start_op(st, op)) {
		QUEUE_PUSH(q, op);
	}
}

static void start_queued(struct store *st, struct op_queue *q)
{
	struct op_queue first = {0};

	while (q->first && !st->failed) {
		/* starting may park the operation, which uses op->next: take it off before */
		struct store_op *op = QUEUE_POP(q);

		if (start_op(st, op))
			continue;
		QUEUE_PUSH(&first, op);
		QUEUE_PREPEND_ALL(q, &first);
		return;
	}
}

static bool continue_txn(struct store *st, struct txn *t)
{
	if (t->op->kind == STORE_CUT)
		return cut_log(st, t);
	return t->op->kind == STORE_DROP ? shard_log_drop(st, t) : repair_continue(st, t);
}

/* REPAIRs and DROPs that need not wait for other operations any more. */
static void start_waiting(struct store *st)
{
	struct txn *t;

	while (!st->failed && !thin_holds_changes(st) && (t = txn_pop(&st->txns.startable))) {
		if (!continue_txn(st, t)) {
			list_prepend(&st->txns.startable,
				     &t->step); /* no space: it stays the first */
			return;
		}
		history_run(st);
	}
}

static bool has_queued(const struct store *st)
{
	return st->changes.first || st->reads.first || st->history.waiting.first ||
	       !list_is_empty(&st->txns.startable);
}

static void start_all(struct store *st)
{
	bool all_started;

	do {
		st_deliver(st);
		if (!has_queued(st) && !st->finished.first)
			return;
		view_kick(st);
		start_waiting(st);
		all_started = list_is_empty(&st->txns.startable);
		if (all_started)
			start_queued(st, &st->changes);
		start_queued(st, &st->reads);
		/* REPAIRs from the queue are startable now, and would hold up all other changes */
	} while (st->finished.first || (all_started && !list_is_empty(&st->txns.startable)));
}

static void end_close(struct store *st, int err)
{
	XBD_ASSERT(st->phase == PHASE_CLOSING);
	XBD_ASSERT(!st->ios); /* the owner takes memory and disk away */
	st_end_call(st, PHASE_CLOSED, err);
}

static void mark_clean(struct store *st, int err)
{
	if (err) {
		end_close(st, err);
		return;
	}
	st->super->clean = !st->checkpoint.stopped;
	st->super->spacemap.stopped = st->checkpoint.stopped;
	st->super->spacemap.crashes = 0;
	if (st->is_inconsistent)
		st->super->spacemap.boot = 0;
	super_write(st, end_close);
}

static void save_summary(struct store *st, int err)
{
	if (st->checkpoint.stopped) {
		mark_clean(st, 0);
		return;
	}
	if (err) {
		end_close(st, err);
		return;
	}
	table_end_close(st);
	summary_save(st, mark_clean);
}

static bool has_operations(const struct store *st)
{
	return st->txns.busy || st->changes.first || st->reads.first || st->history.waiting.first ||
	       st->history.seals.first;
}

static bool is_quiet(const struct store *st)
{
	return !st->ios && !has_operations(st) && !st->checkpoint.running && !journal_is_busy(st) &&
	       st->journal.flushed == st->journal.written && !st->history.lookups;
}

static void continue_close(struct store *st)
{
	if (st->call.ended || st->closing)
		return;
	if (st->failed) {
		if (!st->ios && !st->history.lookups)
			st_end_call(st, PHASE_CLOSED, -XBD_EFAILED);
		return;
	}
	st->checkpoint.may_stop = !has_operations(st);
	if (!is_quiet(st))
		return;
	st->closing = true;
	if (st->checkpoint.stopped)
		mark_clean(st, 0);
	else
		checkpoint_start(st, save_summary);
}

/*
 * What always holds between two events. The contents of the tables are checked in the tests
 * (tests/unit/engine/store/audit.c).
 */
static void check_store(const struct store *st)
{
	const struct journal *j = &st->journal;
	const struct commit *c = &st->commit;

	/* numbers of journal blocks, in the order in which a block gets there */
	XBD_ASSERT(j->durable <= j->flushed && j->flushed <= j->written);
	XBD_ASSERT(j->written < j->next_lsn && j->durable_on_disk <= j->durable);
	XBD_ASSERT(j->next_lsn + j->blocks - st->checkpoint.lsn <= j->ring);
	/* each of these operations is one of those before it */
	XBD_ASSERT(c->unwritten <= c->logged && c->logged <= st->txns.writers);
	XBD_ASSERT(st->txns.writers <= st->txns.busy && st->txns.busy <= st->txns.used);
	XBD_ASSERT(st->slots.nfree + st->slots.held <= st->slots.count);
}

static void kick_history(struct store *st)
{
	struct history *h = &st->history;

	if (!fmt_is_mapped(st->super) && !st->unverified)
		return;
	if (h->no_memory)
		st_fail(st, -ENOMEM, "keeping an overwritten version");
	if (!list_is_empty(&h->starved))
		history_post_all(st, &h->starved);
	if (!st_paces_freeing(st))
		history_walk_kick(st);
	if (h->unfolded || h->folding)
		table_fold_history(st);
	if (!st_paces_freeing(st))
		reclaim_kick(st);
	history_run(st);
}

/* The next opening reads all tables, and finds the free space from them. */
static void fail_inconsistent(struct store *st)
{
	st_add_finding(st, &(struct store_finding){.kind = FINDING_TABLE_SPACE});
	st_fail(st, -XBD_ECORRUPT, "block table check");
}

static void handle_revision_written(struct store *st, int err)
{
	if (err)
		st_fail(st, err, "superblock write");
}

void store_kick(struct store *st)
{
	if (st->delivering || (st->phase != PHASE_OPEN && st->phase != PHASE_CLOSING))
		return;
	if (st->is_inconsistent && !st->failed && !st->closing)
		fail_inconsistent(st);
	table_kick(st);
	kick_history(st);
	start_all(st);
	if (!st->failed) {
		check_store(st);
		thin_kick(st);
		journal_kick(st);
		if (st->disk->volatile_cache)
			commit_flush(st);
		table_count_kick(st);
		/* operations may wait for it even while the store is being closed */
		if (!st->closing && checkpoint_is_due(st))
			checkpoint_start(st, NULL);
		if (st->phase == PHASE_OPEN) {
			if ((st->revising || st->progress_wanted) && checkpoint_may_start(st))
				super_write(st, handle_revision_written);
			if (!st_paces_freeing(st))
				extents_sweep(st, SWEEP_PAGES);
			history_run(st);
			if (!st->paced)
				discard_start(st);
		}
	}
	if (st->phase == PHASE_CLOSING)
		continue_close(st);
	st_deliver(st);
}

void store_hold_journal(struct store *st, uint32_t writes)
{
	st->journal.held_for = writes;
}

bool store_wants_kicks(const struct store *st)
{
	return st->phase == PHASE_OPEN && !st->failed &&
	       (st->is_inconsistent || thin_wants_kicks(st) || extents_are_dropped(st) ||
		table_wants_kicks(st) || history_is_walking(st) || reclaim_is_pending(st) ||
		st->history.unfolded || st->history.folding || st->history.seals.first ||
		!list_is_empty(&st->history.ready) || discard_is_pending(st) ||
		((st->checkpoint.wanted || st->revising || st->progress_wanted) &&
		 checkpoint_may_start(st)) ||
		(!journal_is_busy(st) && journal_is_unsealed(st)));
}

void store_fail(struct store *st, int err, const char *what)
{
	st_fail(st, err, what);
}

void store_close(struct store *st, void (*done)(void *ctx, int err), void *ctx)
{
	XBD_ASSERT(st->phase == PHASE_OPEN);
	st->journal.held_for = 0;
	st_start_call(st, PHASE_CLOSING, done, ctx);
}

/* What formatting needs; the rest depends on the size of the disk. */
static int alloc_fixed(struct store *st)
{
	st->super = st_alloc_pages(st, FMT_PAGE);
	st->scratch[0] = st_alloc_pages(st, SCRATCH_BYTES);
	st->scratch[1] = st_alloc_pages(st, SCRATCH_BYTES);
	st->verify = st_alloc_pages(st, XBD_OP_BLOCKS * FMT_PAGE);
	st->recover = st_alloc(st, sizeof(*st->recover));
	st->states.all = st_alloc(st, STATES_MAX * sizeof(struct state_copy));
	if (txn_alloc(st) || !st->super || !st->scratch[0] || !st->scratch[1] || !st->verify ||
	    !st->recover || !st->states.all)
		return -ENOMEM;
	return 0;
}

struct store *store_new(struct disk *disk)
{
	struct store *st = calloc(1, sizeof(*st));

	XBD_ASSERT(disk->block_size && FMT_PAGE % disk->block_size == 0);
	if (!st)
		return NULL;
	st->disk = disk;
	st->mem_bytes = sizeof(*st);
	st->table_cache.bytes = TABLE_CACHE_BYTES;
	history_init(st);
	if (alloc_fixed(st)) {
		store_free(st);
		return NULL;
	}
	for (uint8_t i = 0; i < FMT_SUPER_COPIES; i++)
		st->super_copies.order[i] = i;
	for (unsigned i = 0; i < CHECKPOINT_BUFS; i++)
		st->checkpoint.bufs[i].buf =
			st->scratch[0] + (size_t)i * CHECKPOINT_PAGES * FMT_PAGE;
	return st;
}

void store_set_table_cache(struct store *st, uint64_t bytes, uint32_t deltas)
{
	XBD_ASSERT(st->phase == PHASE_NEW && bytes);
	st->table_cache = (struct table_cache){bytes, deltas};
}

void store_force_spacemap(struct store *st)
{
	XBD_ASSERT(st->phase == PHASE_NEW);
	st->spacemap.forced = true;
}

void store_check_tables(struct store *st)
{
	XBD_ASSERT(st->phase == PHASE_NEW);
	st->check_tables = true;
}

void store_free(struct store *st)
{
	if (!st)
		return;
	txn_free_all(st);
	open_free_memory(st);
	free(st->super);
	free(st->scratch[0]);
	free(st->scratch[1]);
	free(st->verify);
	free(st->recover);
	free(st->states.all);
	free(st);
}
