/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/block/path.h"

#include <string.h>

#include "base/minmax.h"
#include "engine/block/private.h"
#include "engine/core/rules.h"

void blk_path_open(struct blk_path *p, struct blk *b, const struct blk_channel_ops *ops,
		   struct blk_stats *stats, void *ctx, uint64_t expires_at)
{
	XBD_ASSERT(ops->wake && *p->client);
	blk_channel_open(&p->channel, b, ops, stats, ctx);
	blk_channel_close(&p->channel); /* a standby is no client */
	p->state = BLK_PATH_STANDBY;
	p->cause = NULL;
	p->is_ready = p->has_expired = false;
	list_append(&b->paths, &p->link);
	blk_path_set_expiry(p, expires_at);
}

void blk_path_set_ready(struct blk_path *p, uint64_t expires_at)
{
	p->is_ready = true;
	blk_path_set_expiry(p, expires_at);
}

void blk_path_close(struct blk_path *p)
{
	XBD_ASSERT(p->state == BLK_PATH_DEAD);
	blk_channel_close(&p->channel);
	if (list_is_linked(&p->link))
		list_remove(&p->link);
}

bool blk_has_path(const struct blk *b, enum blk_path_state state)
{
	FOR_BLK_PATHS (p, b)
		if (p->state == state && p->is_ready)
			return true;
	return false;
}

static bool has_predecessor(const struct blk_path *p)
{
	FOR_BLK_PATHS (other, p->channel.blk)
		if ((other->state == BLK_PATH_ACTIVE || other->channel.outstanding) &&
		    (!p->is_shared || !strcmp(other->client, p->client)))
			return XBD_RULE(N2_DRAINED);
	return false;
}

static void watch_quorum(struct blk *b, bool has_quorum)
{
	if (has_quorum || !blk_has_path(b, BLK_PATH_ACTIVE)) {
		b->paths_fail_at = 0;
		return;
	}
	b->paths_fail_at = b->paths_fail_at ?: blk_now(b) + BLK_PATH_NO_QUORUM_MS * NS_MS;
	if (blk_now(b) >= b->paths_fail_at)
		blk_end_active_paths(b, "this host reaches too few nodes");
	else
		b->retry_at = min_u64(b->retry_at, b->paths_fail_at);
}

void blk_step_paths(struct blk *b, bool serves)
{
	bool may_activate = (serves && !b->holds && !b->fences_new) || !XBD_RULE(N1_ONCE);

	watch_quorum(b, serves);
	FOR_BLK_PATHS (p, b) {
		struct blk_channel *ch = &p->channel;

		if (p->state != BLK_PATH_STANDBY || !p->is_ready || !may_activate ||
		    has_predecessor(p))
			continue;
		blk_channel_open(ch, b, ch->ops, ch->stats, ch->ctx);
		p->state = BLK_PATH_ACTIVE;
		ch->ops->wake(ch);
	}
}
