/* SPDX-License-Identifier: BSD-2-Clause */
/* Each owner runs the real ledger beside its coordinator, and reads its base, as user/volume does.
 */
#include "base/assert.h"
#include "base/minmax.h"
#include "engine/book/bases.h"
#include "snapshots.h"
#include "startup.h"

static int open_base(void *ctx, const struct xbd_book_base *base)
{
	struct host *h = ctx;
	const struct snapshot *snap = snapshots_find(h->sim, &base->snapshot);

	TRACE(h->sim, "co %u has the base %s, up to %lx %lx", h->inst, snap->name,
	      (unsigned long)base->upto[0], (unsigned long)base->upto[1]);
	viewers_open(h, snap, NULL);
	return 0;
}

static void close_base(void *ctx)
{
	struct host *h = ctx;

	TRACE(h->sim, "co %u closes its base", h->inst);
	if (h->sim->history->is_clone && !h->sim->history->may_be_flat &&
	    !ledger_live_base(h->ledger))
		sim_fail(h->sim, "co %u has flattened a linked clone without a request", h->inst);
	h->sim->total.flattenings += !ledger_live_base(h->ledger);
	viewers_close(h);
}

static void submit_to_base(void *ctx, struct co_req *req)
{
	struct host *h = ctx;

	view_submit(h->view, host_now(h), req);
}

static bool has_clients(void *ctx)
{
	return !((struct host *)ctx)->sim->history->holds_clients;
}

static const struct ledger_base_effects base_effects = {open_base, close_base, submit_to_base,
							has_clients};

void books_start(struct host *h)
{
	const struct history *all = h->sim->history;

	if (!all)
		return;
	h->ledger = ledger_new(h->co, &h->sim->rec.volume);
	XBD_ASSERT(h->ledger);
	ledger_use_bases(h->ledger, &(struct ledger_base_config){.effects = &base_effects,
								 .ctx = h,
								 .is_clone = all->is_clone,
								 .maintenance = all->is_retired});
	h->started_at = h->sim->now;
	h->ledger_seen = 0;
}

void books_stop(struct host *h)
{
	if (!h->ledger)
		return;
	viewers_close(h);
	ledger_free(h->ledger);
	h->ledger = NULL;
}

void books_turn(struct host *h)
{
	bool has_called;

	if (!h->ledger || h->dies)
		return;
	viewers_turn(h);
	startup_begin(); /* a base takes memory */
	has_called = ledger_tick(h->ledger, host_now(h));
	startup_end();
	if (has_called)
		host_touch(h);
	if (h->dies)
		return;
	if (!ledger_state(h->ledger) && ledger_generation(h->ledger) != h->ledger_seen) {
		h->ledger_seen = ledger_generation(h->ledger);
		snapshots_compare(h);
	}
	commands_poll(h);
}

uint64_t books_deadline(const struct host *h)
{
	return h->ledger ? min_u64(ledger_deadline(h->ledger), viewers_deadline(h)) : UINT64_MAX;
}

uint64_t books_next_cut(void *ctx, uint32_t index, uint64_t after)
{
	const struct host *h = ctx;

	return h->ledger ? ledger_next_cut(h->ledger, index, after) : 0;
}
