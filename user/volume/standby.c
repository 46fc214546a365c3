/* SPDX-License-Identifier: BSD-2-Clause */
/* A client that stands by, and one that leaves the volume to another host. */
#include <string.h>

#include "base/error.h"
#include "volume/private.h"

void volume_stand_by(struct volume *vol, const struct co_standby_config *cfg)
{
	co_stand_by(vol->co, volume_now(vol), cfg);
	vol->has_input = true;
}

/* Commands find the process that has the volume by the name of its control socket. */
static void set_standby(struct volume *vol, bool stands_by)
{
	if (vol->config.stands_by == stands_by)
		return;
	vol->config.stands_by = stands_by;
	vol->summoned_until = 0;
	vol->admin_at = volume_now(vol);
}

void volume_end_standby(struct volume *vol)
{
	set_standby(vol, false);
}

int volume_leave(struct volume *vol, bool hands_over)
{
	if (hands_over) {
		co_close(vol->co, volume_now(vol));
		net_flush(vol->net);
	}
	co_leave(vol->co);
	co_free(vol->co);
	vol->co = NULL;
	request_queue_free(&vol->queue);
	if (vol->grown_size > vol->config.size) { /* its shards are those of that size already */
		vol->config.size = vol->grown_size;
		vol->wanted_size = 0;
		vol->ops->grown(vol->ctx, vol->config.size);
	}
	vol->fenced = vol->up_to_date = false;
	memset(vol->silence, 0, sizeof(vol->silence));
	set_standby(vol, true);
	volume_set_places(vol);
	return volume_make_coordinator(vol);
}

bool volume_is_summoned(const struct volume *vol)
{
	return volume_now(vol) < vol->summoned_until;
}

/* {"cmd":"take"}: get the volume from the host that has it, whether clients wait or not. */
json_t *volume_handle_take(void *ctx, const json_t *req)
{
	struct volume *vol = ctx;

	if (vol->cfg->stands_by)
		vol->summoned_until = volume_now(vol) + VOLUME_SUMMON_MS * 1000000ull;
	return json_pack("{s:b}", "stands_by", vol->cfg->stands_by);
}

uint32_t volume_record_digest(const struct volume *vol)
{
	return record_watch_digest(vol->records);
}
