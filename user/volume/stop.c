/* SPDX-License-Identifier: BSD-2-Clause */
/* Runs the event loop until the replicas have caught up, and releases the volume. */
#include "base/bits.h"
#include "base/minmax.h"
#include "engine/coordinator/closing.h"
#include "volume/private.h"

static void wake_loop(struct loop_timer *t)
{
}

/* False: the loop has failed, or the volume's user cannot wait any longer. */
static bool run_turn(struct volume *vol, struct loop_timer *timer)
{
	loop_timer_set(vol->loop, timer,
		       min_u64(volume_send(vol), volume_now(vol) + CO_CLOSING_POLL_NS));
	if (loop_receive(vol->loop, !volume_has_work(vol)))
		return false;
	volume_receive(vol);
	volume_step(vol);
	return !vol->ops->continue_stop || vol->ops->continue_stop(vol->ctx);
}

static void await_replicas(struct volume *vol, unsigned timeout_ms)
{
	static const char *const causes[] = {
		[CO_CLOSING_WAITS] = "the wait was interrupted",
		[CO_CLOSING_STALLED] = "it makes no progress",
		[CO_CLOSING_TOO_SLOW] = "its resync takes too long",
	};
	struct loop_timer timer = {.fn = wake_loop};
	enum co_closing_state state;
	struct co_closing closing;

	blk_hold(&vol->blk);
	loop_update_clock(vol->loop);
	co_closing_begin(&closing, vol->co, volume_now(vol), timeout_ms * NS_MS);
	do
		state = co_closing_step(&closing, vol->co, volume_now(vol),
					!ledger_is_idle(vol->ledger) ||
						volume_now(vol) < vol->poll_due_at);
	while (state == CO_CLOSING_WAITS && run_turn(vol, &timer));
	loop_timer_cancel(vol->loop, &timer);
	FOR_BITS (node, closing.nodes)
		volume_log_warn(vol,
				"closing before node %s is in sync, because %s: the manager or the "
				"next export resyncs it",
				vol->node[node].name, causes[state]);
}

void volume_stop(struct volume *vol, unsigned timeout_ms)
{
	if (vol->co && !volume_is_outdated(vol))
		await_replicas(vol, timeout_ms);
	volume_halt(vol, !vol->blk.in_flight);
}
