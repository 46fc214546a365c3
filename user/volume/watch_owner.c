/* SPDX-License-Identifier: BSD-2-Clause */
/* Waits until a volume is free, without opening it. */
#include <stdlib.h>

#include "base/minmax.h"
#include "base/time.h"
#include "volume/private.h"

#define WATCH_NS (30 * NS_S) /* then the caller reads the metadata again */

static void discard_log(void *ctx, bool warning, const struct log_subject *about, const char *text)
{
}

struct volume *volume_begin_watch(struct loop *loop, const struct volume_config *config)
{
	static const struct volume_ops ops = {.log = discard_log};
	struct volume *vol = calloc(1, sizeof(*vol));
	struct volume_config cfg = *config;

	XBD_ASSERT(cfg.hub && cfg.task);
	cfg.opener = OPEN_WATCH;
	if (!vol || volume_open(vol, loop, &cfg, &ops, NULL)) {
		volume_end_watch(vol);
		return NULL;
	}
	vol->standby.since_ns = volume_now(vol);
	co_stand_by(vol->co, volume_now(vol),
		    &(struct co_standby_config){.silence_ms = opener_rules(OPEN_WATCH).silence_ms,
						.only_watches = true});
	volume_wake(vol);
	return vol;
}

bool volume_continue_watch(struct volume *vol)
{
	enum co_standby_state state;
	uint64_t until, deadline;

	volume_step(vol);
	state = co_standby_state(vol->co);
	until = vol->standby.since_ns + (state == CO_STANDBY_BLIND ? FIRST_REPLIES_NS : WATCH_NS);
	if (state == CO_STANDBY_TAKING || volume_now(vol) >= until)
		return false;
	deadline = min_u64(volume_send(vol), until);
	loop_task_wake_at(vol->task, volume_has_work(vol) ? 0 : deadline);
	return true;
}

void volume_end_watch(struct volume *vol)
{
	if (!vol)
		return;
	volume_halt(vol, false);
	volume_close(vol);
	free(vol);
}
