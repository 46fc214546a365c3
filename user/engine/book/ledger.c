/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/book/ledger.h"

#include <stdlib.h>

#include "base/error.h"
#include "engine/book/private.h"

struct ledger *ledger_new(struct co *co, const struct xbd_uuid *volume)
{
	struct ledger *l = calloc(1, sizeof(*l));

	if (!l)
		return NULL;
	l->co = co;
	l->volume = *volume;
	list_init(&l->ios);
	list_init(&l->doubts);
	list_init(&l->queued);
	list_init(&l->ended);
	return l;
}

void ledger_free(struct ledger *l)
{
	if (!l)
		return;
	LIST_FOR_EACH_SAFE (struct ledger_change, c, &l->queued, link)
		free(c);
	LIST_FOR_EACH_SAFE (struct ledger_change, c, &l->ended, link)
		free(c);
	ledger_free_blocks(l);
	free(l);
}

static void end_change(struct ledger *l, struct ledger_change *c, int res)
{
	c->res = res;
	list_remove(&c->link);
	list_append(&l->ended, &c->link);
	l->nqueued--;
	l->nended++;
	if (c != l->running)
		return;
	l->running = NULL;
	l->has_written = false;
	l->taking = TAKE_NONE;
	l->needs_sweep = l->has_book;
}

static void end_hopeless(struct ledger *l)
{
	int err = co_is_fenced(l->co) ? -XBD_EFENCED : l->load_err;

	LIST_FOR_EACH_SAFE (struct ledger_change, c, &l->queued, link) {
		if (err == -XBD_ECORRUPT)
			(void)SET_WHY(c->why, err,
				      "the record of what it inherits is lost: see \"xbd status\"");
		if (c != l->running && (err || l->now >= c->since_ns + LEDGER_WAIT_NS))
			end_change(l, c, err ?: -ETIMEDOUT);
	}
}

static void end_write(struct ledger *l)
{
	int err = ledger_end_write(l);

	l->has_written = l->running;
	if (err && l->running)
		end_change(l, l->running, err);
	else if (err)
		l->retry_at = co_is_fenced(l->co) ? UINT64_MAX : l->now + LEDGER_RETRY_NS;
}

/*
 * An owner that has lost the volume without knowing it has an old copy of the book. So a result
 * that comes from the copy alone waits for a read, which needs valid leases.
 */
static int confirm_result(struct ledger *l, int res)
{
	bool is_from_copy =
		!res || res == -XBD_ENOTFOUND || res == -XBD_EEXISTS || res == -XBD_ESTALE;

	if (!is_from_copy || l->has_written || !l->has_book)
		return res;
	l->verdict = res;
	res = ledger_start_read(l, CO_READ, XBD_BOOK_HEAD, 1);
	l->confirms = res == -EINPROGRESS;
	return res;
}

static void end_confirmation(struct ledger *l)
{
	int res = l->io->req.res == -XBD_EFENCED ? -XBD_EFENCED : l->verdict;

	ledger_end_io(l);
	l->confirms = false;
	end_change(l, l->running, res);
}

/* After a failure it pauses, so that changes that free space get their turn. */
static void clean_up(struct ledger *l)
{
	int err;

	if (!l->needs_sweep || l->now < l->retry_at)
		return;
	err = ledger_undo(l) ?: ledger_write_lost(l) ?: ledger_undo_replacement(l);
	err = err ?: ledger_drop_base(l) ?: ledger_sweep(l);
	l->needs_sweep = err;
	if (err && err != -EINPROGRESS)
		l->retry_at = l->now + LEDGER_RETRY_NS;
}

/* True: a change has ended, so there may be more to do. */
static bool advance(struct ledger *l)
{
	int res;

	if (!l->running) {
		if (l->cuts_changed) {
			l->cuts_changed = false;
			l->has_called = true;
			co_keep_stray_cuts(l->co,
					   ledger_find_lost(l, XBD_BOOK_SNAPSHOTS, XBD_BOOK_BASES));
			co_cuts_changed(l->co, l->now);
		}
		clean_up(l);
		if (!l->io && !l->live.awaits_shards)
			l->running = LIST_FIRST(struct ledger_change, &l->queued, link);
	}
	if (!l->running)
		return false;
	res = confirm_result(l, l->running->kind->step(l, l->running));
	if (res != -EINPROGRESS)
		end_change(l, l->running, res);
	return res != -EINPROGRESS;
}

bool ledger_is_idle(const struct ledger *l)
{
	return l->load == LOAD_DONE && !l->nqueued && !l->needs_sweep && !l->cuts_changed;
}

/* The volume has no base, and its book has not changed. */
static bool is_base_idle(const struct ledger *l)
{
	const struct live_base *b = &l->live;

	return !b->block && b->generation == l->generation && !b->retry_at && !b->rollback;
}

bool ledger_tick(struct ledger *l, uint64_t now_ns)
{
	l->is_due = l->has_called = false;
	l->now = now_ns;
	if (ledger_is_idle(l)) {
		if (!is_base_idle(l))
			ledger_follow_base(l);
		return l->has_called;
	}
	if (l->load != LOAD_DONE)
		ledger_load(l);
	else if (l->confirms && l->io->is_done)
		end_confirmation(l);
	else if (l->io && l->io->is_done)
		end_write(l);
	end_hopeless(l);
	do
		ledger_follow_base(l);
	while (l->load == LOAD_DONE && !l->io && advance(l));
	return l->has_called;
}

uint64_t ledger_deadline(const struct ledger *l)
{
	uint64_t at = UINT64_MAX;

	if (l->is_due || (l->io && l->io->is_done))
		return 0;
	if (!l->io && !l->running && (l->needs_sweep || l->load_err))
		at = l->retry_at;
	if (l->live.retry_at && !co_is_fenced(l->co))
		at = min_u64(at, l->live.retry_at);
	LIST_FOR_EACH (struct ledger_change, c, &l->queued, link)
		if (c->since_ns + LEDGER_WAIT_NS > l->now)
			return min_u64(at, c->since_ns + LEDGER_WAIT_NS);
	return at;
}
