/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Every page changed since the last checkpoint is written, one copy, then (after a flush) the other
 * copy. Then the superblock says that the journal is not needed up to the block that was durable at
 * the start. Operations go on meanwhile: a page is copied at the moment it is written, and is
 * written again by the next checkpoint if it changes later.
 *
 * Table pages are written in batches: as many as are in memory or find space there. Shard pages,
 * the page directory and the space map go with the last one. The stamps of all these follow.
 */
#include <string.h>

#include "engine/store/table/pages.h"

#define STOP_PAGES     32768u
#define STOP_SEEK_COST 64u
#define COPY_STAMPS    2u /* checkpoint.copy for their first copy */

/* Fails the refused operations whose records this checkpoint covers (thin.h, rule 2). */
static void end_refused(struct store *st)
{
	struct thin *th = &st->thin;
	struct txn *t;

	if (!th->last || st->checkpoint.lsn < th->last)
		return;
	th->first = th->last = 0;
	while ((t = txn_pop(&th->refused))) {
		XBD_ASSERT(t->refused && !t->ios);
		for (const struct run *run = t->runs; run; run = run->next)
			slots_give(st, run->slot, run->count);
		txn_finish(st, t, -ENOSPC);
	}
}

static void write_more(struct store *st);

bool checkpoint_may_start(const struct store *st)
{
	return !st->checkpoint.running && !st->checkpoint.stopped && !st->step.next &&
	       !st->read_only;
}

bool checkpoint_is_due(const struct store *st)
{
	const struct journal *j = &st->journal;
	const struct checkpoint *c = &st->checkpoint;

	if (!checkpoint_may_start(st))
		return false;
	if (c->wanted || st->rebinding || table_wants_space_back(st))
		return true;
	return j->durable > c->lsn && (table_wants_checkpoint(st) || history_wants_checkpoint(st) ||
				       j->next_lsn + j->blocks - c->lsn > j->ring / 3 * 2);
}

void checkpoint_refresh(struct store *st)
{
	table_refresh_directory(st);
	stamps_refresh(st);
	st->history.cuts_changed |= st->history.shards != 0;
	for (uint32_t i = 0; i < st->shards.end; i++)
		shard_at(st, i)->dirty |= shard_at(st, i)->held;
}

void checkpoint_plan_spread(struct store *st)
{
	table_plan_spread(st);
	history_plan_spread(st);
}

static void end_checkpoint(struct store *st, int err)
{
	struct checkpoint *c = &st->checkpoint;

	XBD_ASSERT(c->running && !c->inflight);
	c->running = false;
	if (err) {
		st_fail(st, err, "checkpoint");
	} else {
		XBD_ASSERT(c->next_lsn >= c->lsn);
		c->lsn = c->next_lsn;
		st->counters.checkpoints++;
		st->unmerged = false;
		table_end_checkpoint(st);
		history_end_checkpoint(st);
		end_refused(st);
		if (st->phase == PHASE_OPEN)
			checkpoint_plan_spread(st);
	}
	if (c->done)
		c->done(st, err);
}

static void start_copy(struct store *st, uint32_t copy)
{
	struct checkpoint *c = &st->checkpoint;

	c->copy = copy;
	c->table = c->batch;
	c->shard = st->stamps.next = 0;
	write_more(st);
}

static void fail_checkpoint(struct store *st)
{
	end_checkpoint(st, st->phase == PHASE_OPENING ? st->fail_error : -XBD_EFAILED);
}

static void handle_prepared(struct store *st, int err)
{
	if (err)
		end_checkpoint(st, err);
	else if (st->failed)
		fail_checkpoint(st);
	else
		start_copy(st, 0);
}

static void handle_history_durable(struct store *st, int err)
{
	if (err || st->failed)
		handle_prepared(st, err);
	else
		spacemap_prepare_batch(st, handle_prepared);
}

static void handle_history_written(struct store *st, int err)
{
	if (!err && st->history.merge.written && st->disk->volatile_cache && STORE_RULE(H1_DURABLE))
		st_start_step(st, DISK_FLUSH, 0, NULL, 0, handle_history_durable);
	else
		handle_history_durable(st, err);
}

/* Begins with the history, then the first copies, when the next table pages are in memory. */
static void start_batch(struct store *st, struct table_wait *w)
{
	struct checkpoint *c = &st->checkpoint;

	XBD_ASSERT(c->running && !c->inflight);
	if (st->failed) {
		fail_checkpoint(st);
		return;
	}
	if (!table_gather_batch(st, &c->end, w))
		return;
	c->last = table_is_end(st, &c->end);
	if (!table_settle_batch(st, &c->batch, &c->end) ||
	    (c->last && !table_start_directory(st))) {
		end_checkpoint(st, -ENOSPC);
		return;
	}
	if (fmt_is_mapped(st->super))
		history_merge(st, &c->batch, &c->end, c->last, handle_history_written);
	else
		start_copy(st, 0);
}

/*
 * A store that is closing writes only as many pages as take a few seconds. But it leaves no
 * REC_VOID behind, which older versions take for damage.
 */
static bool is_too_long(const struct store *st)
{
	uint64_t most = min_u64(st->tables->frames_max / 2, STOP_PAGES);

	return st->checkpoint.may_stop && st_has_spacemap(st) && !(st->unmerged && st->has_voids) &&
	       pace_count_pages_left(st) > most / (st->disk->rotational ? STOP_SEEK_COST : 1);
}

static void start_next_batch(struct store *st)
{
	struct checkpoint *c = &st->checkpoint;

	c->batch = c->end;
	if (!is_too_long(st)) {
		start_batch(st, &c->wait);
		return;
	}
	c->running = false;
	c->stopped = true;
	if (c->done)
		c->done(st, -ECANCELED);
}

static void start_next_copy(struct store *st, int res)
{
	struct checkpoint *c = &st->checkpoint;

	if (res) {
		end_checkpoint(st, res);
		return;
	}
	if (c->copy == 0) {
		start_copy(st, 1);
		return;
	}
	table_end_batch(st);
	if (!table_has_moved_pages(st) || !STORE_RULE(H7_MOVED))
		chain_give_slots(st, &st->history.retired);
	if (c->last) {
		pace_end(st);
		start_copy(st, COPY_STAMPS);
		return;
	}
	start_next_batch(st);
}

static void write_super(struct store *st)
{
	st->super->ckpt_lsn = st->checkpoint.next_lsn;
	st->super->recovered = st->super->boot;
	st->super->doubt = (struct fmt_doubt){0};
	spacemap_end_checkpoint(st);
	stamps_end_checkpoint(st);
	super_write(st, end_checkpoint);
}

/* The flush after the last batch is for the second copies of all. A batch that frees history has
 * its own. */
static void flush_copy(struct store *st)
{
	bool needed = st->checkpoint.last || st->history.retired.count;
	bool rule =
		st->checkpoint.copy ? STORE_RULE(CKPT_PAGES) && needed : STORE_RULE(CKPT_COPIES);

	XBD_ASSERT(!st->checkpoint.inflight && st->checkpoint.copy < 2);
	if (st->disk->volatile_cache && rule)
		st_start_step(st, DISK_FLUSH, 0, NULL, 0, start_next_copy);
	else
		start_next_copy(st, 0);
}

static void handle_written(struct disk_op *io)
{
	struct store *st = io->owner;
	struct checkpoint_buf *b = container_of(io, struct checkpoint_buf, io);

	if (b->optional && is_no_space(io->res)) {
		st->spacemap.saving = false;
		io->res = 0;
	}
	if (thin_stall_write(st, io))
		return;
	XBD_ASSERT(b->busy && st->checkpoint.inflight && st->ios);
	st->ios--;
	b->busy = false;
	st->checkpoint.inflight--;
	if (io->res)
		st_fail(st, io->res, "page write");
	pace_step(st, io->len / FMT_PAGE);
	write_more(st);
	st_deliver(st);
}

static void submit_pages(struct store *st, struct checkpoint_buf *b, uint64_t offset, uint32_t n)
{
	XBD_ASSERT(n && n <= CHECKPOINT_PAGES && !b->busy);
	b->busy = true;
	b->io = (struct disk_op){
		.kind = DISK_WRITE,
		.flags = st->checkpoint.copy >= COPY_STAMPS ? DISK_FUA : 0,
		.offset = offset,
		.len = (uint64_t)n * FMT_PAGE,
		.buf = b->buf,
		.done = handle_written,
		.owner = st,
	};
	st->checkpoint.inflight++;
	st_submit_io(st, &b->io);
}

/* Extents whose record is not durable yet are left out (format.h, invariant 10). */
static void copy_shard(struct store *st, const struct shard *sh, struct fmt_shard *to)
{
	XBD_ASSERT(sh->held || !sh->known);
	memcpy(to, &sh->page, FMT_PAGE);
	for (uint32_t i = 0; i < FMT_SHARD_EXTS; i++) {
		if (to->ext[i] && !extent_is_live(st, to->ext[i] - 1) && STORE_RULE(EXTENT_LIVE))
			to->ext[i] = 0;
		else if (to->ext[i] && extent_is_mapped(st, to->ext[i] - 1))
			to->ext[i] = FMT_EXT_MAPPED;
	}
	to->lsn = st->journal.durable;
	page_seal(st->super, to, FMT_SHARD_MAGIC);
	if (st->checkpoint.copy == 1)
		stamps_renew(st, stamps_of_shard(sh->index), to);
}

/* Copies the next shard page that is to be written. False = there is none left in this copy. */
static bool copy_next_shard(struct store *st, uint8_t *buf, uint64_t *offset)
{
	struct checkpoint *c = &st->checkpoint;

	while (c->shard < st->shards.end && c->last) {
		const struct shard *sh = shard_at(st, c->shard++);
		bool second = c->copy ^ (STORE_RULE(CKPT_ONLY_COPY) && sh->second_first);

		if (!sh->checkpoint)
			continue;
		copy_shard(st, sh, (struct fmt_shard *)buf);
		*offset = st->super->shards_at +
			  (sh->index + (second ? (uint64_t)st->super->shards_max : 0)) * FMT_PAGE;
		return true;
	}
	return false;
}

/* Fills the buffer and submits it. False = all pages of this copy are on their way. */
static bool write_next(struct store *st, struct checkpoint_buf *b)
{
	struct checkpoint *c = &st->checkpoint;
	uint64_t offset;
	uint32_t n = table_copy_changed(st, c->copy, &c->table, &c->end, b->buf, &offset);

	if (!n)
		n = copy_next_shard(st, b->buf, &offset);
	if (!n && c->last && c->copy == 1)
		n = table_copy_directory(st, b->buf, &offset);
	b->optional = !n;
	if (!n && c->last && c->copy == 1)
		n = spacemap_copy_changed(st, b->buf, CHECKPOINT_PAGES, &offset);
	if (n)
		submit_pages(st, b, offset, n);
	return n;
}

static bool write_next_stamps(struct store *st, struct checkpoint_buf *b)
{
	uint64_t offset;
	uint32_t n = stamps_copy_changed(st, st->checkpoint.copy - COPY_STAMPS, b->buf,
					 CHECKPOINT_PAGES, &offset);

	b->optional = false;
	if (n)
		submit_pages(st, b, offset, n);
	return n;
}

static void write_more(struct store *st)
{
	struct checkpoint *c = &st->checkpoint;
	bool more = !st->failed;

	for (unsigned i = 0; i < CHECKPOINT_BUFS && more; i++) {
		if (!c->bufs[i].busy)
			more = (c->copy < COPY_STAMPS ? write_next
						      : write_next_stamps)(st, &c->bufs[i]);
	}
	if (c->inflight)
		return;
	if (st->failed)
		fail_checkpoint(st);
	else if (c->copy < COPY_STAMPS)
		flush_copy(st);
	else if (c->copy == COPY_STAMPS)
		start_copy(st, COPY_STAMPS + 1);
	else
		write_super(st);
}

void checkpoint_start(struct store *st, void (*done)(struct store *st, int err))
{
	struct checkpoint *c = &st->checkpoint;

	XBD_ASSERT(!c->running && !c->inflight && !st->read_only);
	c->running = true;
	c->wanted = false;
	c->done = done;
	c->next_lsn = st->journal.durable;
	if (!STORE_RULE(CKPT_RING))
		c->lsn = c->next_lsn;
	c->end = (struct table_cursor){0, 0};
	c->wait.go = start_batch;
	history_start_checkpoint(st);
	spacemap_start_checkpoint(st);
	pace_start(st, table_start_checkpoint(st), table_count_changes(st));
	for (uint32_t i = 0; i < st->shards.end; i++) {
		struct shard *sh = shard_at(st, i);

		sh->checkpoint = sh->dirty && (sh->held || !sh->known);
		if (sh->checkpoint)
			sh->dirty = false;
	}
	start_next_batch(st);
}
