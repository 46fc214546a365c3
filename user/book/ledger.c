/* SPDX-License-Identifier: BSD-2-Clause */
#include "book/ledger.h"

#include <stdlib.h>

#include "base/error.h"
#include "book/private.h"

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
	l->taking = TAKE_NONE;
	l->needs_sweep = l->has_book;
}

static void end_hopeless(struct ledger *l)
{
	int err = co_is_fenced(l->co) ? -XBD_EFENCED : l->load_err;

	LIST_FOR_EACH_SAFE (struct ledger_change, c, &l->queued, link)
		if (c != l->running && (err || l->now >= c->since_ns + LEDGER_WAIT_NS))
			end_change(l, c, err ?: -ETIMEDOUT);
}

static void end_write(struct ledger *l)
{
	int err = ledger_end_write(l);

	if (err && l->running)
		end_change(l, l->running, err);
	else if (err)
		l->retry_at = co_is_fenced(l->co) ? UINT64_MAX : l->now + LEDGER_RETRY_NS;
}

/* After a failure it pauses, so that changes that free space get their turn. */
static void clean_up(struct ledger *l)
{
	int err;

	if (!l->needs_sweep || l->now < l->retry_at)
		return;
	err = ledger_undo(l) ?: ledger_drop_base(l) ?: ledger_sweep(l);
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
			co_cuts_changed(l->co, l->now);
		}
		clean_up(l);
		l->running = l->io ? NULL : LIST_FIRST(struct ledger_change, &l->queued, link);
	}
	if (!l->running)
		return false;
	res = l->running->kind->step(l, l->running);
	if (res != -EINPROGRESS)
		end_change(l, l->running, res);
	return res != -EINPROGRESS;
}

bool ledger_is_idle(const struct ledger *l)
{
	return l->load == LOAD_DONE && !l->nqueued && !l->needs_sweep && !l->cuts_changed;
}

bool ledger_tick(struct ledger *l, uint64_t now_ns)
{
	l->is_due = l->has_called = false;
	l->now = now_ns;
	if (ledger_is_idle(l)) {
		ledger_follow_base(l);
		return l->has_called;
	}
	if (l->load != LOAD_DONE)
		ledger_load(l);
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
