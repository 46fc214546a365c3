/* SPDX-License-Identifier: BSD-2-Clause */
/* The records say that the volume has grown: the coordinator follows, then the user is told. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "volume/plan.h"
#include "volume/private.h"

static void refuse_growth(struct volume *vol, const char *why)
{
	volume_log_warn(
		vol,
		"the volume has grown, but %s: reopen it or restart the export to use the new size",
		why);
	vol->wanted_size = 0;
	vol->is_outgrown = true;
}

/* The plan numbers nodes in its own way. NULL, or what is wrong. */
static const char *renumber_nodes(struct volume *vol, const struct volume_plan *p,
				  struct co_shard_config *s)
{
	for (unsigned k = 0; k < XBD_SLOTS; k++) {
		const char *why;
		int at;

		if (s->node[k] == XBD_SLOT_NONE)
			continue;
		at = volume_find_or_add(vol, &p->node[s->node[k]], &why);
		if (at < 0)
			return why;
		s->node[k] = (uint8_t)at;
	}
	return NULL;
}

/* Shards that are open keep their members, which only the coordinator knows for sure. */
static const char *merge_shards(struct volume *vol, const struct volume_plan *p,
				struct co_shard_config *shards)
{
	const char *why = NULL;

	for (uint32_t i = 0; i < p->v.nshards && !why; i++) {
		shards[i] = p->shards[i];
		if (i >= vol->cfg->nshards)
			why = renumber_nodes(vol, p, &shards[i]);
		else if (shards[i].id != vol->cfg->shards[i].id)
			why = "its metadata lists different shards";
		else
			memcpy(shards[i].node, vol->cfg->shards[i].node, sizeof(shards[i].node));
	}
	return why;
}

void volume_report_growth(void *ctx, const struct volume_plan *p, bool numbers_reused)
{
	struct volume *vol = ctx;
	struct co_shard_config *shards;
	const char *why;

	if (numbers_reused && p->v.nshards > vol->cfg->nshards) {
		volume_log_warn(vol, "the volume has grown by shards with reused IDs: reopen it or "
				     "restart the export to use the new size");
		vol->is_outgrown = true;
		return;
	}
	shards = calloc(p->v.nshards, sizeof(*shards));
	why = shards ? merge_shards(vol, p, shards) : "memory is exhausted";
	why = why ?: hub_claim_shards(vol, shards, p->v.nshards);
	if (why) {
		free(shards);
		refuse_growth(vol, why);
		return;
	}
	free(vol->grown_shards);
	vol->config.shards = vol->grown_shards = shards;
	vol->config.nshards = p->v.nshards;
	vol->wanted_size = vol->grown_size = p->v.size;
	volume_set_places(vol);
	loop_task_wake(vol->task);
}

void volume_set_size(struct volume *vol, uint64_t size)
{
	vol->config.size = size;
	vol->blk.cfg.size = size - vol->config.padding;
	vol->wanted_size = 0;
}

void volume_continue_growth(struct volume *vol)
{
	int err = co_grow(vol->co, volume_now(vol), vol->wanted_size, vol->cfg->shards,
			  vol->cfg->nshards);
	char size[24];

	if (err == -EINPROGRESS)
		return;
	if (err) {
		refuse_growth(vol, err == -E2BIG ? "by too many shards" : xbd_strerror(err));
		return;
	}
	volume_set_size(vol, vol->wanted_size);
	text_size_human(vol->config.size, size, sizeof(size));
	volume_log_info(
		vol, "the volume has grown to %s; NBD clients see the new size when they connect",
		size);
}
