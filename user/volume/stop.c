/* SPDX-License-Identifier: BSD-2-Clause */
/* Waits until the replicas have caught up, and releases the volume. */
#include "base/bits.h"
#include "base/guard.h"
#include "base/minmax.h"
#include "engine/coordinator/closing.h"
#include "volume/private.h"

static bool is_book_busy(const struct volume *vol)
{
	return !ledger_is_idle(vol->ledger) || volume_now(vol) < vol->poll_due_at;
}

bool volume_is_catching_up(const struct volume *vol)
{
	return vol->co && co_has_backlog(vol->co, is_book_busy(vol));
}

void volume_park(struct volume *vol)
{
	vol->is_parked = GUARD(PARKED_VOLUME_STAYS_OPEN, true);
	volume_leave_open(vol);
}

void volume_continue_stop(struct volume *vol, bool may_wait)
{
	static const char *const causes[] = {
		[CO_CLOSING_WAITS] = "the wait was interrupted",
		[CO_CLOSING_STALLED] = "it makes no progress",
		[CO_CLOSING_TOO_SLOW] = "its resync takes too long",
	};
	enum co_closing_state state =
		co_closing_step(&vol->closing, vol->co, volume_now(vol), is_book_busy(vol));
	bool is_reported = volume_close_use(vol);

	if ((state == CO_CLOSING_WAITS || !is_reported) && may_wait)
		return;
	FOR_BITS (node, vol->closing.nodes)
		volume_log_warn(vol,
				"closing before node %s is in sync, because %s: the manager or the "
				"next export resyncs it",
				vol->node[node].name, causes[state]);
	volume_halt(vol, !vol->blk.in_flight);
}

void volume_begin_stop(struct volume *vol, unsigned timeout_ms)
{
	if (!vol->co || volume_is_outdated(vol)) {
		if (vol->co)
			(void)volume_close_use(vol);
		volume_halt(vol, !vol->blk.in_flight);
		return;
	}
	blk_hold(&vol->blk);
	loop_update_clock(vol->loop);
	co_closing_begin(&vol->closing, vol->co, volume_now(vol), timeout_ms * NS_MS);
	volume_continue_stop(vol, true);
}

uint64_t volume_send_stopping(struct volume *vol)
{
	uint64_t deadline = min_u64(volume_send(vol), volume_now(vol) + CO_CLOSING_POLL_NS);

	return volume_has_work(vol) ? volume_now(vol) : deadline;
}

static void wake_loop(struct loop_timer *t)
{
}

/* False: the loop has failed, or the volume's user cannot wait any longer. */
static bool run_turn(struct volume *vol, struct loop_timer *timer)
{
	loop_timer_set(vol->loop, timer, volume_send_stopping(vol));
	if (loop_receive(vol->loop, !volume_has_work(vol)))
		return false;
	volume_receive(vol);
	volume_step(vol);
	return !vol->ops->continue_stop || vol->ops->continue_stop(vol->ctx);
}

void volume_stop(struct volume *vol, unsigned timeout_ms)
{
	struct loop_timer timer = {.fn = wake_loop};

	volume_begin_stop(vol, timeout_ms);
	while (volume_is_open(vol))
		volume_continue_stop(vol, run_turn(vol, &timer));
	loop_timer_cancel(vol->loop, &timer);
}
