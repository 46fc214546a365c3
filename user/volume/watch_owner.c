/* SPDX-License-Identifier: BSD-2-Clause */
/* Waits until a volume is free, without opening it. */
#include <errno.h>
#include <stdlib.h>

#include "base/time.h"
#include "volume/private.h"

#define WATCH_NS (30 * NS_S) /* then the caller reads the metadata again */

static void discard_log(void *ctx, bool warning, const struct log_subject *about, const char *text)
{
}

static void wake_loop(struct loop_timer *t)
{
}

static void watch_owner(struct volume *vol, uint32_t silence_ms)
{
	const struct co_standby_config cfg = {.silence_ms = silence_ms, .only_watches = true};
	enum co_standby_state state = CO_STANDBY_BLIND;
	struct loop_timer timer = {.fn = wake_loop};
	uint64_t since_ns = volume_now(vol);

	co_stand_by(vol->co, since_ns, &cfg);
	while (state != CO_STANDBY_TAKING &&
	       volume_now(vol) - since_ns <
		       (state == CO_STANDBY_BLIND ? FIRST_REPLIES_NS : WATCH_NS)) {
		loop_timer_set(vol->loop, &timer, volume_send(vol));
		if (loop_receive(vol->loop, !volume_has_work(vol)))
			break;
		volume_receive(vol);
		volume_step(vol);
		state = co_standby_state(vol->co);
	}
	loop_timer_cancel(vol->loop, &timer);
}

int volume_watch_owner(const struct volume_config *config, uint32_t silence_ms)
{
	static const struct volume_ops ops = {.log = discard_log};
	struct volume *vol = calloc(1, sizeof(*vol));
	struct volume_config cfg = *config;
	struct loop loop;
	int err = vol ? loop_init_daemon(&loop, 64, 16) : -ENOMEM;

	if (err) {
		free(vol);
		return err;
	}
	cfg.only_watches = true;
	err = volume_open(vol, &loop, &cfg, &ops, NULL);
	if (!err)
		watch_owner(vol, silence_ms);
	volume_halt(vol, false);
	volume_close(vol);
	loop_free(&loop);
	free(vol);
	return err;
}
