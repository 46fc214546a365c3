/* SPDX-License-Identifier: BSD-2-Clause */
/* The state of an open volume, for its users and its log. */
#include <stdarg.h>
#include <stdio.h>

#include "base/error.h"
#include "engine/book/ledger.h"
#include "engine/coordinator/base.h"
#include "volume/private.h"

void volume_log(const struct volume *vol, bool warning, const char *fmt, ...)
{
	char text[VOLUME_WHY_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	vol->ops->log(vol->ctx, warning, vol->about, text);
}

void hub_log(const struct hub *h, const struct volume *vol, bool warning, const char *fmt, ...)
{
	char text[VOLUME_WHY_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	if (h->log)
		h->log(warning, text);
	else if (vol)
		vol->ops->log(vol->ctx, warning, vol->about, text);
}

int volume_fail(struct volume *vol, int err, const char *what, const char *why)
{
	return text_why(vol->why, sizeof(vol->why), err, "%s: %s", what,
			why && *why ? why : xbd_strerror(err));
}

bool volume_is_fenced(const struct volume *vol)
{
	return vol->co && co_is_fenced(vol->co) && vol->resume.state == RESUME_OFF;
}

bool volume_only_watches(const struct volume *vol)
{
	return vol->co && vol->stands_by && !co_has_begun_opening(vol->co);
}

bool volume_is_blind(const struct volume *vol)
{
	return vol->co && co_standby_state(vol->co) == CO_STANDBY_BLIND;
}

bool volume_knows_size(const struct volume *vol)
{
	if (vol->handover.role == HANDOVER_SERVING)
		return true;
	return !vol->wanted_size && !vol->is_outgrown && !volume_is_blind(vol) &&
	       !record_watch_is_failing(vol->records) &&
	       (!vol->cfg->is_cached || record_watch_digest(vol->records));
}

uint32_t volume_served_epoch(const struct volume *vol, uint32_t index)
{
	struct co_shard_status s;

	return co_shard_status(vol->co, index, &s) ? s.served_epoch : 0;
}

void volume_read_records(struct volume *vol)
{
	record_watch_wake(vol->records);
}

bool volume_is_serving(const struct volume *vol)
{
	struct co_shard_status s;

	if (vol->snapshot)
		return !*reader_why(vol->snapshot);
	/* co_is_serving() ignores the current quorum. */
	for (uint32_t i = 0; i < vol->cfg->nshards; i++)
		if (co_shard_status(vol->co, i, &s) && s.phase != CO_SERVING)
			return false;
	return true;
}

bool volume_holds_clients(const struct volume *vol)
{
	return !vol->snapshot && co_holds_clients(vol->co);
}

bool volume_is_outdated(struct volume *vol)
{
	if (vol->up_to_date || vol->snapshot)
		return false;
	if (co_is_outdated(vol->co))
		return true;
	vol->up_to_date = co_is_serving(vol->co);
	return false;
}

struct volume_replicas volume_count_replicas(const struct volume *vol)
{
	struct volume_replicas n = {0};
	struct co_shard_status s;

	n.suspended_shards = vol->snapshot && !volume_is_serving(vol);
	for (uint32_t i = 0; i < vol->cfg->nshards && co_shard_status(vol->co, i, &s); i++) {
		n.suspended_shards += s.phase == CO_SUSPENDED;
		for (unsigned k = 0; k < XBD_REPLICAS_MAX; k++) {
			enum co_replica_condition state = s.replica[k].state;

			if (state == CO_REPLICA_NONE || state == CO_REPLICA_LEFT)
				continue;
			n.total++;
			n.down += state != CO_REPLICA_SYNCED;
		}
	}
	return n;
}

bool volume_shard_status(const struct volume *vol, uint32_t index, struct co_shard_status *out)
{
	return index < vol->cfg->nshards && co_shard_status(vol->co, index, out);
}

int volume_take_space(struct volume *vol, uint64_t offset, uint64_t bytes)
{
	return co_take_space(vol->co, offset, bytes);
}

void volume_add_user_status(const struct volume *vol, json_t *j)
{
	if (!vol->ops->add_status)
		json_object_update_new(j, json_pack("{s:o*, s:i, s:[], s:[]}", "program",
						    json_string(vol->cfg->program), "clients", 0,
						    "listen", "access"));
	else
		vol->ops->add_status(vol->ctx, j);
}
