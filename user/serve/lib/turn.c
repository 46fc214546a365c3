/* SPDX-License-Identifier: BSD-2-Clause */
/* xbd_run: all that happens to a volume, in order. */
#include <errno.h>

#include "base/error.h"
#include "base/time.h"
#include "serve/lib/private.h"

/* Something is ready to be done, so that the turn must not wait for an event. */
static bool has_work(const struct xbd_volume *v)
{
	return volume_has_work(&v->vol) || !list_is_empty(&v->completed);
}

/* Returns how many requests have ended, or an error. */
static inline __attribute__((always_inline)) int run_steps(struct xbd_volume *v)
{
	uint64_t size = v->channel.size;
	int n, err;

	/* Step: what the nodes have answered ends requests, and gives buffers to those that wait.
	 */
	volume_step(&v->vol);
	err = v->vol.snapshot ? 0 : volume_run_standby(&v->vol);
	if (!volume_is_open(&v->vol))
		return lib_fail(v, -XBD_EFENCED, "cannot reopen the volume: %s", v->vol.why);
	if (err == -XBD_ESTALE)
		return lib_fail(v, -XBD_ESTALE, VOLUME_WHY_OUTDATED ": close and reopen it");
	if (blk_channel_resize(&v->channel) != size && v->resized)
		v->resized(v->resize_arg, v->channel.size);
	/* Callbacks may submit new requests. */
	n = lib_requests_complete(v);
	if (n || v->channel.size != size || v->vol.has_input)
		volume_step(&v->vol);
	return n;
}

void lib_run_task(struct loop_task *t)
{
	struct xbd_volume *v = container_of(t, struct xbd_volume, task);
	int n;

	v->running = true;
	n = run_steps(v);
	v->running = false;
	if (n < 0) {
		v->group->err = n;
		return;
	}
	v->group->completed += n;
	loop_task_wake_at(t, volume_send(&v->vol));
	if (has_work(v))
		loop_task_wake(t);
}

/* As run_steps. */
static int run_turn(struct xbd_volume *v, bool may_sleep)
{
	/* Receive: messages of nodes go to the coordinator. */
	int n = loop_receive(&v->loop, may_sleep && !has_work(v));
	uint64_t deadline;

	if (n)
		return lib_fail(v, n, "event loop: %s", xbd_strerror(n));
	volume_receive(&v->vol);
	n = run_steps(v);
	if (n < 0)
		return n;
	/* Send what all of these have for the nodes. */
	deadline = volume_send(&v->vol);
	if (deadline == UINT64_MAX)
		loop_timer_cancel(&v->loop, &v->wake_timer);
	else
		loop_timer_set(&v->loop, &v->wake_timer, deadline);
	return n;
}

/* Turns until a request has ended, or time is up. */
static int run_until_end(struct xbd_volume *v, int timeout_ms)
{
	uint64_t until = UINT64_MAX;
	/* The first turn must not sleep: what the user has started has to leave. */
	int n = run_turn(v, false);

	if (n || !timeout_ms)
		return n;
	if (timeout_ms > 0) {
		until = loop_now(&v->loop) + (uint64_t)timeout_ms * NS_MS;
		loop_timer_set(&v->loop, &v->timeout_timer, until);
	}
	while (!n && loop_now(&v->loop) < until && (timeout_ms > 0 || v->used))
		n = run_turn(v, true);
	loop_timer_cancel(&v->loop, &v->timeout_timer);
	return n;
}

int xbd_run(struct xbd_volume *v, int timeout_ms)
{
	int n, err = lib_check_caller(v);

	if (err)
		return err;
	if (v->running)
		return lib_fail(v, -EDEADLK, "xbd_run must not be called from a callback");
	if (!volume_is_open(&v->vol))
		return lib_fail(v, -XBD_EFENCED, "cannot reopen the volume: %s", v->vol.why);
	lib_poll_pause(v);
	v->running = true;
	n = run_until_end(v, timeout_ms);
	v->running = false;
	if (n >= 0)
		err = lib_poll_resume(v, loop_deadline(&v->loop));
	if (volume_is_open(&v->vol) && has_work(v))
		lib_poll_signal(v);
	return err ? err : n;
}
