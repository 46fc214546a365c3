/* SPDX-License-Identifier: BSD-2-Clause */
/* Each owner runs the real ledger beside its coordinator, as user/volume does. */
#include "base/assert.h"
#include "snapshots.h"
#include "startup.h"

void books_start(struct host *h)
{
	if (!h->sim->history)
		return;
	h->ledger = ledger_new(h->co, &h->sim->rec.volume);
	XBD_ASSERT(h->ledger);
	h->started_at = h->sim->now;
	h->ledger_seen = 0;
}

void books_stop(struct host *h)
{
	if (!h->ledger)
		return;
	ledger_free(h->ledger);
	h->ledger = NULL;
}

void books_turn(struct host *h)
{
	if (!h->ledger || h->dies)
		return;
	if (ledger_tick(h->ledger, host_now(h)))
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
	return h->ledger ? ledger_deadline(h->ledger) : UINT64_MAX;
}

uint64_t books_next_cut(void *ctx, uint32_t index, uint64_t after)
{
	const struct host *h = ctx;

	return h->ledger ? ledger_next_cut(h->ledger, index, after) : 0;
}
